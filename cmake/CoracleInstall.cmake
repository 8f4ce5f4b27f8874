# What `cmake --install` puts where: the program, the consensus core as a library with its header, and what to read.
# The library exports only what coracle/raft.h declares.
#
# The component `program` is what a service needs, and what the Debian package has (CoraclePackage.cmake); `library`
# is the rest. Without a word both are installed.
#
# The library is found by pkg-config as coracle-raft and by CMake as CoracleRaft; both packages may be moved.

include(CMakePackageConfigHelpers)

set(config_folder ${CMAKE_INSTALL_LIBDIR}/cmake/CoracleRaft)

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME library)

# After `sudo make install` the manifest belongs to root. The owner of the build folder can remove it, but not write it.
if(PROJECT_IS_TOP_LEVEL)
  install(CODE "file(GLOB manifests \"${PROJECT_BINARY_DIR}/install_manifest*.txt\")
    file(REMOVE \"${PROJECT_BINARY_DIR}/install_manifest.txt\" \${manifests})" ALL_COMPONENTS)
endif()

# Only listed files are installed: the manual's steps leave secrets beside them, such as packaging/containers/.env.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS packaging/docs.txt)
file(STRINGS packaging/docs.txt docs)
# The installed manual has all its files below docs/, wherever the source tree keeps them. Its links are changed to match.
foreach(file README.md CHANGELOG.md LICENSE ${docs})
  string(REGEX REPLACE "^(packaging|src/service/endpoints)/" "docs/" installed ${file})
  get_filename_component(folder ${CMAKE_INSTALL_DOCDIR}/${installed} DIRECTORY)
  install(FILES ${file} DESTINATION ${folder} COMPONENT program)
endforeach()
install(CODE "set(DOCDIR \"${CMAKE_INSTALL_DOCDIR}\")" COMPONENT program)
install(SCRIPT cmake/InstallLinks.cmake COMPONENT program)

if(CORACLE_PROGRAM)
  install(TARGETS coracle RUNTIME COMPONENT program)
  install(DIRECTORY ${PROJECT_BINARY_DIR}/man/ DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT program OPTIONAL)
  install(FILES packaging/from-postgres.sql DESTINATION ${CMAKE_INSTALL_DATADIR}/coracle COMPONENT program)
  # Where the rest goes, and what is written into it, is known when it is installed: see there.
  foreach(name BINDIR DATADIR SYSCONFDIR)
    install(CODE "set(CMAKE_INSTALL_${name} \"${CMAKE_INSTALL_${name}}\")" COMPONENT program)
  endforeach()
  install(CODE "set(PACKAGING \"${PROJECT_SOURCE_DIR}/packaging\")" COMPONENT program)
  install(SCRIPT cmake/InstallService.cmake COMPONENT program)
endif()

install(TARGETS coracle_raft_static coracle_raft_shared EXPORT CoracleRaftTargets)
install(FILES include/coracle/raft.h ${PROJECT_BINARY_DIR}/include/coracle/version.h
  DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/coracle)

# ---- CMake: find_package(CoracleRaft) ----

install(EXPORT CoracleRaftTargets NAMESPACE CoracleRaft:: DESTINATION ${config_folder})
configure_package_config_file(cmake/CoracleRaftConfig.cmake.in CoracleRaftConfig.cmake
  INSTALL_DESTINATION ${config_folder}
  NO_SET_AND_CHECK_MACRO)
write_basic_package_version_file(CoracleRaftConfigVersion.cmake COMPATIBILITY SameMajorVersion)
install(FILES
  ${PROJECT_BINARY_DIR}/CoracleRaftConfig.cmake ${PROJECT_BINARY_DIR}/CoracleRaftConfigVersion.cmake
  DESTINATION ${config_folder})

# ---- pkg-config: coracle-raft ----

# From where the .pc file is found to the prefix, so that it is right wherever the tree was installed.
if(IS_ABSOLUTE ${CMAKE_INSTALL_LIBDIR} OR IS_ABSOLUTE ${CMAKE_INSTALL_INCLUDEDIR})
  set(pc_prefix ${CMAKE_INSTALL_PREFIX})
  set(pc_libdir ${CMAKE_INSTALL_FULL_LIBDIR})
  set(pc_includedir ${CMAKE_INSTALL_FULL_INCLUDEDIR})
else()
  file(RELATIVE_PATH up /${CMAKE_INSTALL_LIBDIR}/pkgconfig /)
  string(REGEX REPLACE "/$" "" up ${up})
  set(pc_prefix "\${pcfiledir}/${up}")
  set(pc_libdir "\${prefix}/${CMAKE_INSTALL_LIBDIR}")
  set(pc_includedir "\${prefix}/${CMAKE_INSTALL_INCLUDEDIR}")
endif()
configure_file(cmake/coracle-raft.pc.in coracle-raft.pc @ONLY)
install(FILES ${PROJECT_BINARY_DIR}/coracle-raft.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
