# ctest labels: unit (pure rooms, cmocka), scenario (conversations with the consensus core), fuzz (random input to
# what reads the disk), sim (whole nodes in a simulated world), library (the consensus core as others embed it),
# house (the shape of the tree), model (models of the joining, with Spin), cluster (real processes, pytest).

# The first Python that can import pytest, PyNaCl and cryptography: the system's, which the set-up installs them for,
# before any other.
if(NOT CORACLE_PYTHON)
  set(folders $ENV{PATH})
  string(REPLACE ":" ";" folders "${folders}")
  foreach(folder /usr/bin ${folders})
    if(EXISTS ${folder}/python3)
      execute_process(COMMAND ${folder}/python3 -c "import pytest, nacl.bindings, cryptography"
        RESULT_VARIABLE result OUTPUT_QUIET ERROR_QUIET)
      if(result EQUAL 0)
        set(CORACLE_PYTHON ${folder}/python3 CACHE FILEPATH "A Python 3 that can import pytest, PyNaCl and cryptography")
        break()
      endif()
    endif()
  endforeach()
endif()
if(NOT CORACLE_PYTHON)
  message(FATAL_ERROR "No python3 can import pytest, nacl and cryptography (Debian: python3-pytest, python3-nacl, "
    "python3-cryptography). Install them, or configure with -DBUILD_TESTING=OFF.")
endif()
message(STATUS "Tests run with ${CORACLE_PYTHON}")

# These have the label "threads" too: `make test` runs them under ThreadSanitizer, for a minute. `make tsan` runs all
# tests with processes.
set(CORACLE_THREAD_TESTS test_net_disk_thread test_net_serve test_cli_http_client test_cli_process
  cluster_threads cluster_documents cluster_status cluster_backup)

# coracle_test(NAME name LABEL label COMMAND word...): a ctest entry. All tests are made with it, and so have one limit.
# It ends those that hang, and judges none: no test takes a tenth of it, on a slow machine that others use too.
set(CORACLE_TEST_SECONDS_MAX 900)
function(coracle_test)
  cmake_parse_arguments(PARSE_ARGV 0 arg "" "NAME;LABEL" "COMMAND")
  if(arg_UNPARSED_ARGUMENTS OR NOT arg_NAME OR NOT arg_LABEL OR NOT arg_COMMAND)
    message(FATAL_ERROR "coracle_test(NAME name LABEL label COMMAND word...)")
  endif()
  add_test(NAME ${arg_NAME} COMMAND ${arg_COMMAND})
  if(arg_NAME IN_LIST CORACLE_THREAD_TESTS)
    list(APPEND arg_LABEL threads)
  endif()
  set_tests_properties(${arg_NAME} PROPERTIES LABELS "${arg_LABEL}" TIMEOUT ${CORACLE_TEST_SECONDS_MAX})
endfunction()

pkg_check_modules(cmocka REQUIRED IMPORTED_TARGET cmocka>=1.1.5)
pkg_check_modules(libcrypto REQUIRED IMPORTED_TARGET libcrypto>=3.0) # makes certificates for tests
# Version 2 has new names for some assertions, which version 1 lacks.
target_compile_definitions(PkgConfig::cmocka INTERFACE CMOCKA_DISABLE_DEPRECATION_WARNINGS)

if(CORACLE_JITTER)
  target_sources(coracle PRIVATE jitter/jitter.c)
endif()

add_subdirectory(sim)
add_subdirectory(unit)
add_subdirectory(scenario)
add_subdirectory(fuzz)
add_subdirectory(library)
add_subdirectory(house)
add_subdirectory(packaging)
add_subdirectory(model)
add_subdirectory(bench)
add_subdirectory(cluster)

add_custom_target(thread_tests)
add_dependencies(thread_tests coracle unit_net unit_net_disk_thread unit_cli)
