# Finds libraries, and notes all that are missing, so that one message can name them together.
#
#     coracle_find_library(libuv 1.43 libuv1-dev)   makes PkgConfig::libuv, or notes it with its Debian package
#     coracle_note_missing(pytest python3-pytest)   notes anything else
#     coracle_missing_text(text "The program")      the message; empty if nothing is missing

macro(coracle_note_missing name package)
  list(APPEND coracle_missing_names "${name}")
  list(APPEND coracle_missing_packages ${package})
endmacro()

macro(coracle_find_library name version package)
  if(PKG_CONFIG_FOUND)
    pkg_check_modules(${name} QUIET IMPORTED_TARGET ${name}>=${version})
  endif()
  if(NOT ${name}_FOUND)
    coracle_note_missing("${name} ${version} or later" ${package})
  endif()
endmacro()

function(coracle_missing_text variable subject)
  set(${variable} "" PARENT_SCOPE)
  if(coracle_missing_names)
    list(REMOVE_DUPLICATES coracle_missing_packages)
    list(JOIN coracle_missing_names ", " names)
    list(JOIN coracle_missing_packages " " packages)
    # CMake wraps the lines of a message, except those that are indented.
    set(${variable} "${subject} cannot be built without: ${names}.\nOn Debian, install them and run cmake again:
  sudo apt-get install ${packages}\n" PARENT_SCOPE)
  endif()
endfunction()

find_package(PkgConfig QUIET)
if(NOT PKG_CONFIG_FOUND)
  coracle_note_missing("pkg-config (which finds the libraries)" pkg-config)
endif()
coracle_find_library(libuv 1.43 libuv1-dev)
coracle_find_library(jansson 2.13 libjansson-dev)
coracle_find_library(libsodium 1.0.18 libsodium-dev)
coracle_find_library(libxxhash 0.8 libxxhash-dev)
coracle_find_library(libutf8proc 2.5 libutf8proc-dev)
# The build needs only the headers of these two. The program loads each when it needs it.
coracle_find_library(libssl 3.0 libssl-dev)
coracle_find_library(sqlite3 3.37 libsqlite3-dev)

# libstemmer has no file for pkg-config.
find_path(Stemmer_INCLUDE_DIR libstemmer.h)
find_library(Stemmer_LIBRARY stemmer)
if(Stemmer_INCLUDE_DIR AND Stemmer_LIBRARY)
  add_library(Stemmer::Stemmer UNKNOWN IMPORTED)
  set_target_properties(Stemmer::Stemmer PROPERTIES
    IMPORTED_LOCATION ${Stemmer_LIBRARY}
    INTERFACE_INCLUDE_DIRECTORIES ${Stemmer_INCLUDE_DIR})
else()
  coracle_note_missing(libstemmer libstemmer-dev)
endif()

coracle_missing_text(missing "The program")
if(missing)
  message(FATAL_ERROR "${missing}")
endif()
