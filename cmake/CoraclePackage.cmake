# The Debian package: `cpack -G DEB` in the folder of a build, or `make package`. It has the component `program` of what
# is installed, below /usr and /etc. dpkg-shlibdeps finds the libraries, so the package is for the Debian that it is
# built on. That of the static program needs no library, and fits any Debian or Ubuntu. The scripts are in
# packaging/debian/.

set(CPACK_PACKAGE_NAME coracle)
set(CPACK_PACKAGE_VERSION ${PROJECT_VERSION})
set(CPACK_PACKAGE_CONTACT "The Coracle authors <authors@coracle.invalid>" CACHE STRING "The maintainer of the package")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "replicated store of JSON documents, behind plain HTTP")
set(CPACK_PACKAGE_DESCRIPTION "Coracle keeps JSON documents on several hosts, or on one. Each node is one
small process; they agree by Raft, and clients talk plain HTTP to any of them.
Writes go on while more than half of the nodes are there.")
set(CPACK_GENERATOR DEB)
set(CPACK_STRIP_FILES ON)

# Absolute folders are installed below DESTDIR.
set(CPACK_SET_DESTDIR ON)
set(CPACK_INSTALL_PREFIX /usr)
set(CPACK_COMPONENTS_ALL program)
set(CPACK_COMPONENTS_GROUPING ALL_COMPONENTS_IN_ONE)
set(CPACK_DEB_COMPONENT_INSTALL ON)

set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION database)
set(CPACK_DEBIAN_PACKAGE_PRIORITY optional)
# What makes the user. The small one first: systemd has the other, so it is taken only where there is no systemd.
set(CPACK_DEBIAN_PACKAGE_DEPENDS "systemd-standalone-sysusers | systemd-sysusers")
if(CORACLE_STATIC)
  string(APPEND CPACK_DEBIAN_PACKAGE_DEPENDS " | systemd") # older releases have no other name for it
  get_filename_component(CPACK_DEBIAN_PACKAGE_ARCHITECTURE ${CORACLE_STATIC} NAME)
else()
  set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
  # shlibdeps does not see OpenSSL and SQLite, since they are loaded at run time.
  string(REGEX MATCH "^[0-9]+" ssl "${libssl_VERSION}")
  string(APPEND CPACK_DEBIAN_PACKAGE_DEPENDS ", libssl${ssl} | libssl${ssl}t64, libsqlite3-0")
endif()
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA
  ${PROJECT_SOURCE_DIR}/packaging/debian/conffiles
  ${PROJECT_SOURCE_DIR}/packaging/debian/postinst
  ${PROJECT_SOURCE_DIR}/packaging/debian/prerm
  ${PROJECT_SOURCE_DIR}/packaging/debian/postrm)

# Where llhttp is built from sources, the program contains it, so its licence comes along.
set(CPACK_CORACLE_LICENSES ${PROJECT_SOURCE_DIR}/LICENSE)
if(TARGET llhttp AND NOT CORACLE_STATIC)
  list(APPEND CPACK_CORACLE_LICENSES ${Llhttp_LICENSES})
endif()
set(CPACK_PRE_BUILD_SCRIPTS ${PROJECT_SOURCE_DIR}/cmake/DebianFiles.cmake)

# The target package_source packs the whole folder, except for these.
set(CPACK_SOURCE_IGNORE_FILES "/[.]git/" "/build/" "/[.]env$" "[.](key|token)$")

include(CPack)
