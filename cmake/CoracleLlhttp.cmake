# Makes the target Llhttp::llhttp from an installed library, from installed sources, or else from a download.
#
# The environment variable CORACLE_LLHTTP_URL names a mirror or a file. CORACLE_LLHTTP_SHA256 is for tests, which serve
# an archive of their own.

set(llhttp_release 9.2.1) # Debian 13's version, which the tests run with
set(llhttp_url https://github.com/nodejs/llhttp/archive/refs/tags/release/v${llhttp_release}.tar.gz)
set(llhttp_sha256 3c163891446e529604b590f9ad097b2e98b5ef7e4d3ddcf1cf98b62ca668f23e)

function(coracle_download_llhttp folder)
  if(NOT "$ENV{CORACLE_LLHTTP_URL}" STREQUAL "")
    set(llhttp_url "$ENV{CORACLE_LLHTTP_URL}")
  endif()
  if(NOT "$ENV{CORACLE_LLHTTP_SHA256}" STREQUAL "")
    set(llhttp_sha256 "$ENV{CORACLE_LLHTTP_SHA256}")
  endif()
  set(archive ${PROJECT_BINARY_DIR}/llhttp.tar.gz)
  string(CONCAT remedy "Or install llhttp 8.1 or later (Debian 13: libllhttp-dev; Debian 12: node-llhttp). "
    "Or fetch the archive in another way, and name it before you build again:\n"
    "  export CORACLE_LLHTTP_URL=file:///path/to/llhttp.tar.gz\n")

  message(STATUS "llhttp 8.1 or later is not installed. Downloading ${llhttp_release} from ${llhttp_url}")
  file(DOWNLOAD "${llhttp_url}" ${archive} STATUS status TLS_VERIFY ON TIMEOUT 120)
  list(POP_FRONT status code)
  if(NOT code EQUAL 0)
    file(REMOVE ${archive})
    message(FATAL_ERROR "llhttp could not be downloaded:\n  ${llhttp_url}\n  ${status}\n"
      "Check the network, and set https_proxy if you need a proxy. ${remedy}")
  endif()
  file(SHA256 ${archive} received)
  if(NOT received STREQUAL llhttp_sha256)
    file(REMOVE ${archive})
    message(FATAL_ERROR "The download of llhttp has the wrong SHA-256, and was deleted:\n  ${llhttp_url}\n"
      "  expected ${llhttp_sha256}\n  received ${received}\n"
      "A proxy or a network's login page may have replaced it, so try another network. ${remedy}")
  endif()

  # The folder gets its name only when it is complete.
  file(ARCHIVE_EXTRACT INPUT ${archive} DESTINATION ${folder}.part)
  file(GLOB unpacked ${folder}.part/*)
  file(RENAME ${unpacked} ${folder})
  file(REMOVE_RECURSE ${folder}.part)
endfunction()

find_package(Llhttp 8.1 QUIET)
if(Llhttp_FOUND)
  file(GLOB Llhttp_LICENSES /usr/share/doc/node-llhttp/copyright)
else()
  set(folder ${PROJECT_BINARY_DIR}/llhttp-${llhttp_release})
  if(NOT EXISTS ${folder})
    coracle_download_llhttp(${folder})
  endif()
  set(Llhttp_SOURCE_DIR ${folder}/src)
  set(Llhttp_INCLUDE_DIR ${folder}/include)
  file(GLOB Llhttp_LICENSES ${folder}/LICENSE*)
endif()

# The sources are hardened like the rest, but get none of our warnings, because they are not ours to change.
if(NOT TARGET Llhttp::llhttp)
  add_library(llhttp STATIC ${Llhttp_SOURCE_DIR}/api.c ${Llhttp_SOURCE_DIR}/http.c ${Llhttp_SOURCE_DIR}/llhttp.c)
  target_compile_options(llhttp PRIVATE -w)
  coracle_harden(llhttp)
  target_include_directories(llhttp SYSTEM PUBLIC ${Llhttp_INCLUDE_DIR})
  add_library(Llhttp::llhttp ALIAS llhttp)
endif()
