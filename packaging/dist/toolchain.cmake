# CMake's toolchain file for the static program. CORACLE_STATIC names a root that libraries.sh has filled.

set(CMAKE_TRY_COMPILE_PLATFORM_VARIABLES CORACLE_STATIC)
file(GLOB compiler ${CORACLE_STATIC}/bin/*-linux-musl-gcc)
string(REGEX REPLACE ".*/(.+)-linux-musl-gcc$" "\\1" cpu "${compiler}")

set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR ${cpu})
set(CMAKE_C_COMPILER ${compiler})
foreach(tool ar ranlib strip)
  string(TOUPPER ${tool} name)
  find_program(CMAKE_${name} ${cpu}-linux-gnu-${tool} REQUIRED)
endforeach()

# The program prints its own manual pages.
if(cpu STREQUAL CMAKE_HOST_SYSTEM_PROCESSOR)
  set(CMAKE_CROSSCOMPILING_EMULATOR env)
else()
  set(CMAKE_CROSSCOMPILING_EMULATOR qemu-${cpu})
endif()

# Nothing of this machine's own libraries may be found.
set(CMAKE_FIND_ROOT_PATH ${CORACLE_STATIC})
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
foreach(kind INCLUDE LIBRARY PACKAGE)
  set(CMAKE_FIND_ROOT_PATH_MODE_${kind} ONLY)
endforeach()
set(ENV{PKG_CONFIG_PATH} "")
set(ENV{PKG_CONFIG_LIBDIR} ${CORACLE_STATIC}/usr/lib/pkgconfig)
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${CORACLE_STATIC})
