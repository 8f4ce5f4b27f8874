# Finds an installed llhttp.
#
# A library, with or without a CMake package of its own, becomes the target Llhttp::llhttp. Debian 12 has only the
# generated C sources, in node-llhttp. For these it sets Llhttp_SOURCE_DIR and Llhttp_INCLUDE_DIR.
#
# Llhttp_ROOT or CMAKE_PREFIX_PATH may name another place to look.

find_package(llhttp CONFIG QUIET) # any version: ours is compared below, and it is a minimum
foreach(target llhttp::llhttp llhttp::llhttp_shared llhttp::llhttp_static)
  if(TARGET ${target} AND NOT TARGET Llhttp::llhttp AND
    (NOT llhttp_VERSION OR llhttp_VERSION VERSION_GREATER_EQUAL Llhttp_FIND_VERSION))
    add_library(Llhttp::llhttp ALIAS ${target})
    set(Llhttp_LIBRARY ${target})
    set(Llhttp_VERSION ${llhttp_VERSION})
  endif()
endforeach()

if(NOT TARGET Llhttp::llhttp)
  find_path(Llhttp_INCLUDE_DIR llhttp.h
    PATHS /usr/share/include
    PATH_SUFFIXES llhttp
    DOC "The folder of llhttp.h")
  find_library(Llhttp_LIBRARY llhttp)
  if(NOT Llhttp_LIBRARY)
    find_path(Llhttp_SOURCE_DIR NAMES llhttp.c
      PATHS /usr/share/llhttp
      DOC "The folder of llhttp's generated sources: api.c, http.c and llhttp.c")
  endif()

  if(Llhttp_INCLUDE_DIR AND EXISTS ${Llhttp_INCLUDE_DIR}/llhttp.h)
    set(Llhttp_VERSION "")
    foreach(part MAJOR MINOR PATCH)
      file(STRINGS ${Llhttp_INCLUDE_DIR}/llhttp.h line REGEX "#define LLHTTP_VERSION_${part} +[0-9]+")
      string(REGEX MATCH "[0-9]+$" number "${line}")
      list(APPEND Llhttp_VERSION ${number})
    endforeach()
    list(JOIN Llhttp_VERSION "." Llhttp_VERSION)
  endif()
endif()

include(FindPackageHandleStandardArgs)
if(Llhttp_LIBRARY OR NOT Llhttp_SOURCE_DIR)
  set(required Llhttp_LIBRARY)
else()
  set(required Llhttp_SOURCE_DIR Llhttp_INCLUDE_DIR)
endif()
find_package_handle_standard_args(Llhttp
  REQUIRED_VARS ${required}
  VERSION_VAR Llhttp_VERSION)

if(Llhttp_FOUND AND Llhttp_LIBRARY AND NOT TARGET Llhttp::llhttp)
  add_library(Llhttp::llhttp UNKNOWN IMPORTED)
  set_target_properties(Llhttp::llhttp PROPERTIES
    IMPORTED_LOCATION ${Llhttp_LIBRARY}
    INTERFACE_INCLUDE_DIRECTORIES ${Llhttp_INCLUDE_DIR})
endif()
mark_as_advanced(Llhttp_INCLUDE_DIR Llhttp_LIBRARY Llhttp_SOURCE_DIR)
