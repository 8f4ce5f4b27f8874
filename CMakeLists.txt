cmake_minimum_required(VERSION 3.22)

# A build in a folder of the source would overwrite the Makefile, and files of the console.
if(CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR AND EXISTS "${CMAKE_BINARY_DIR}/CMakeLists.txt")
  message(FATAL_ERROR "Coracle cannot be built in a folder of its source, because that would overwrite source files. "
    "Remove CMake's cache, and use a build folder:\n"
    "  rm -r '${CMAKE_BINARY_DIR}/CMakeCache.txt' '${CMAKE_BINARY_DIR}/CMakeFiles'\n"
    "  cmake -S '${CMAKE_SOURCE_DIR}' -B '${CMAKE_SOURCE_DIR}/build'\n")
endif()

project(Coracle VERSION 0.12.0 LANGUAGES C
  DESCRIPTION "A small replicated store of JSON documents")

# Inside another project (FetchContent, add_subdirectory) this is the library alone, docs/reference/library.md.
option(CORACLE_PROGRAM "Build the program, and not only the library of its consensus core" ${PROJECT_IS_TOP_LEVEL})
option(CORACLE_INSTALL "Install what is built, with the project that this is part of" ${PROJECT_IS_TOP_LEVEL})
option(CORACLE_HARDENING "Harden the program as Debian does its own" ${PROJECT_IS_TOP_LEVEL})
option(CORACLE_WERROR "Treat the compiler's warnings as errors" OFF)
option(CORACLE_COVERAGE "Count the lines that are run, for gcov" OFF)
option(CORACLE_JITTER "Make the program pause at random, to find races in its tests" OFF)
option(CORACLE_FUZZ "Link the fuzz targets with libFuzzer, which clang has" OFF)
set(CORACLE_SANITIZE "" CACHE STRING "Sanitizers to build with, such as address,undefined")
set(CORACLE_STATIC "" CACHE PATH "Build the static program of `make dist`, with the libraries in this folder")

if(PROJECT_IS_TOP_LEVEL)
  option(BUILD_TESTING "Build the program's tests" ON)
  if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
    set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "Release, RelWithDebInfo or Debug" FORCE)
  endif()
  set(CMAKE_EXPORT_COMPILE_COMMANDS ON) # test/structure reads them
endif()

list(APPEND CMAKE_MODULE_PATH ${CMAKE_CURRENT_SOURCE_DIR}/cmake)
set(CMAKE_REQUIRED_QUIET ON) # a compiler that lacks an optional flag has not "Failed"
include(CoracleCompile)
include(CoracleEmbed)
include(CoracleJoin)
include(CoracleManual)
include(GNUInstallDirs)
string(REGEX REPLACE "/Coracle$" "/coracle" CMAKE_INSTALL_DOCDIR "${CMAKE_INSTALL_DOCDIR}") # as the package is called

if(CORACLE_PROGRAM)
  include(CoracleLibraries)
  include(CoracleLlhttp)
  include(CoracleCommit)
endif()

configure_file(include/coracle/version.h.in include/coracle/version.h @ONLY)

add_subdirectory(src)
if(CORACLE_STATIC)
  include(CoracleStatic)
endif()
if(CORACLE_INSTALL)
  include(CoracleInstall)
  if(CORACLE_PROGRAM AND PROJECT_IS_TOP_LEVEL)
    include(CoraclePackage)
  endif()
endif()
if(CORACLE_PROGRAM AND PROJECT_IS_TOP_LEVEL AND BUILD_TESTING)
  enable_testing()
  add_subdirectory(test)
endif()
