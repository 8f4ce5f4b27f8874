# coracle_warnings(TARGET): the warnings that all of our own C is compiled with, clean under GCC 11 to 16 and Clang 14.
# They are errors only where CORACLE_WERROR is on, as in .ci/run (the presets take it from the environment), so that a
# newer compiler's new warning never stops somebody who wants to build.

# GCC 15 takes an id of 16 bytes that is written as 16 characters for a string that lost its end.
include(CheckCCompilerFlag)
check_c_compiler_flag(-Wunterminated-string-initialization CORACLE_WARNS_OF_UNTERMINATED_STRINGS)
mark_as_advanced(CORACLE_WARNS_OF_UNTERMINATED_STRINGS)

function(coracle_warnings target)
  target_compile_options(${target} PRIVATE
    -Wall
    -Wextra
    -Wshadow
    -Wconversion
    -Wsign-conversion
    -Wstrict-prototypes
    -Wmissing-prototypes
    -Wvla
    -Wpointer-arith
    -Wundef
    -Wformat=2
    -Wcast-qual
    $<$<BOOL:${CORACLE_WARNS_OF_UNTERMINATED_STRINGS}>:-Wno-unterminated-string-initialization>
    $<$<BOOL:${CORACLE_WERROR}>:-Werror>)
endfunction()
