# coracle_compile(TARGET): what every target of ours is compiled with.

include(CoracleWarnings)
include(CoracleSanitizers)
include(CoracleHardening)

function(coracle_compile target)
  target_compile_features(${target} PRIVATE c_std_11)
  target_compile_definitions(${target} PRIVATE _GNU_SOURCE)
  # Asserts catch our own mistakes in release builds too: this comes after CMake's own -DNDEBUG and undoes it.
  target_compile_options(${target} PRIVATE -UNDEBUG)
  coracle_warnings(${target})
  coracle_sanitize(${target})
  coracle_harden(${target})
  coracle_coverage(${target})
endfunction()

function(coracle_coverage target)
  if(CORACLE_COVERAGE)
    target_compile_options(${target} PRIVATE --coverage -fprofile-update=atomic)
    target_link_options(${target} PRIVATE --coverage)
  endif()
endfunction()

# coracle_align(TARGET): for modules whose short loops run for each document of a scan. Otherwise their speed
# varies by a fifth with the address that the linker happens to give them. For the same reason the functions
# of that loop have the attribute `hot`, which puts them side by side.
function(coracle_align target)
  target_compile_options(${target} PRIVATE -falign-functions=64 -falign-loops=32)
endfunction()
