# coracle_sanitize(TARGET): builds and links a target with the sanitizers named in CORACLE_SANITIZE, if any.
# The first finding ends the process, so no test can pass over one.

function(coracle_sanitize target)
  if(NOT CORACLE_SANITIZE)
    return()
  endif()
  # -g1: a report names functions and lines, and a sixth of the compiler's time is saved.
  set(level -O1)
  # With the checks of addresses, -Og compiles in half the time. Fuzzers run long enough to repay -O1.
  if(CORACLE_SANITIZE MATCHES address AND NOT CORACLE_FUZZ)
    set(level -Og)
  endif()
  # The code of the unit tests runs too briefly to repay optimizing. Those of net/ and tls/ race real deadlines.
  if(target MATCHES "^unit_" AND NOT target MATCHES "^unit_(net|tls)")
    set(level -O0)
  endif()
  target_compile_options(${target} PRIVATE
    ${level} -g1 -fno-omit-frame-pointer -fsanitize=${CORACLE_SANITIZE} -fno-sanitize-recover=all)
  target_link_options(${target} PRIVATE -fsanitize=${CORACLE_SANITIZE})
  get_target_property(type ${target} TYPE)
  if(CORACLE_SANITIZE MATCHES thread AND type STREQUAL EXECUTABLE)
    target_sources(${target} PRIVATE ${PROJECT_SOURCE_DIR}/cmake/tsan.c)
  elseif(CORACLE_SANITIZE MATCHES address AND type STREQUAL EXECUTABLE)
    target_sources(${target} PRIVATE ${PROJECT_SOURCE_DIR}/cmake/asan.c)
  endif()
endfunction()
