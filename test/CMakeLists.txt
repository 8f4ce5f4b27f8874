# ctest labels: unit (pure modules, cmocka), scenario (conversations with the consensus core), fuzz (random input to
# what reads the disk), sim (whole nodes in a simulated world), library (the consensus core as others embed it),
# structure (the shape of the tree), model (models of the joining, with Spin), cluster (real processes, pytest).

# The first Python that can import pytest, PyNaCl, cryptography and PyYAML: the system's, which the set-up installs them
# for, before any other.
if(NOT CORACLE_PYTHON)
  set(folders $ENV{PATH})
  string(REPLACE ":" ";" folders "${folders}")
  foreach(folder /usr/bin ${folders})
    if(EXISTS ${folder}/python3)
      execute_process(COMMAND ${folder}/python3 -c "import pytest, nacl.bindings, cryptography, yaml"
        RESULT_VARIABLE result OUTPUT_QUIET ERROR_QUIET)
      if(result EQUAL 0)
        set(CORACLE_PYTHON ${folder}/python3 CACHE FILEPATH "A Python 3 with the modules that the tests use")
        break()
      endif()
    endif()
  endforeach()
endif()
if(NOT CORACLE_PYTHON)
  coracle_note_missing("a python3 with pytest, PyNaCl, cryptography and PyYAML"
    "python3-pytest;python3-nacl;python3-cryptography;python3-yaml")
endif()
coracle_find_library(cmocka 1.1.5 libcmocka-dev)
coracle_find_library(libcrypto 3.0 libssl-dev) # makes certificates for tests

# The program is built all the same. Ctest then has one test, which fails with what is missing.
coracle_missing_text(missing "The tests")
if(missing)
  message(STATUS "${missing}")
  file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/missing.txt "\n${missing}")
  add_test(NAME tests_are_built COMMAND ${CMAKE_COMMAND} -E false)
  file(WRITE ${PROJECT_BINARY_DIR}/CTestCustom.cmake
    "set(CTEST_CUSTOM_POST_TEST [[\"${CMAKE_COMMAND}\" -E cat test/missing.txt]])\n")
  return()
endif()
message(STATUS "Tests run with ${CORACLE_PYTHON}")
file(WRITE ${PROJECT_BINARY_DIR}/CTestCustom.cmake
  "set(CTEST_CUSTOM_POST_TEST [[\"${CORACLE_PYTHON}\" \"${CMAKE_CURRENT_SOURCE_DIR}/skipped.py\" .]])\n")

# These have the label "threads" too: `make test-tsan` runs them under ThreadSanitizer, for a minute. `make tsan` runs all
# tests with processes.
set(CORACLE_THREAD_TESTS test_net_disk_thread test_net_serve test_client_http_client test_cmd_process
  cluster_threads cluster_documents cluster_status cluster_backup)

add_custom_target(quick_tests) # builds the programs that the quick tests run
add_dependencies(quick_tests coracle)

# coracle_test(NAME name LABEL label [MEDIUM | LONG] COMMAND word...): a ctest entry. All tests are made with it, and
# so have one limit. It ends those that hang, and judges none: no test takes a tenth of it, on a slow machine that others
# use too. A test that exits with 77 was skipped. The tier is a second label:
#
#   quick    the default: `make test` runs it
#   medium   .ci/run runs it, and so does a plain `ctest`
#   long     `make release-check` runs it, and so does `ctest -C all`
#
# A test with CONFIGURATION NAME runs only with `ctest -C NAME`, whatever its tier.
#
# `make check` builds only the targets that a test needs: those in its command, those after NEEDS, and those in the
# caller's list `needs`. It reads them from needs.txt.
set(CORACLE_TEST_SECONDS_MAX 900)
if(CORACLE_SANITIZE)
  set(CORACLE_TEST_SECONDS_MAX 2400) # a sanitizer makes a test several times slower
endif()
function(coracle_test)
  cmake_parse_arguments(PARSE_ARGV 0 arg "MEDIUM;LONG" "NAME;LABEL;CONFIGURATION" "NEEDS;COMMAND")
  if(arg_UNPARSED_ARGUMENTS OR NOT arg_NAME OR NOT arg_LABEL OR NOT arg_COMMAND)
    message(FATAL_ERROR "coracle_test(NAME name LABEL label [MEDIUM | LONG] [CONFIGURATION name] [NEEDS target...] "
      "COMMAND word...)")
  endif()
  list(GET arg_COMMAND 0 program)
  string(REGEX MATCHALL "TARGET_FILE:[^>]+" targets "${arg_COMMAND}")
  list(TRANSFORM targets REPLACE "TARGET_FILE:" "")
  if(TARGET ${program})
    list(APPEND targets ${program})
  endif()
  string(JOIN " " line ${arg_NAME} ${targets} ${arg_NEEDS} ${needs})
  set_property(GLOBAL APPEND_STRING PROPERTY coracle_needs "${line}\n")

  if(arg_CONFIGURATION)
    set(configurations CONFIGURATIONS ${arg_CONFIGURATION})
  elseif(arg_LONG)
    set(configurations CONFIGURATIONS all)
  endif()
  if(arg_LONG)
    list(APPEND arg_LABEL long)
  elseif(arg_MEDIUM)
    list(APPEND arg_LABEL medium)
  else()
    list(APPEND arg_LABEL quick)
    if(TARGET ${program})
      add_dependencies(quick_tests ${program})
    endif()
  endif()
  add_test(NAME ${arg_NAME} ${configurations} COMMAND ${arg_COMMAND})
  string(REGEX REPLACE "_long$" "" name ${arg_NAME})
  if(name IN_LIST CORACLE_THREAD_TESTS)
    list(APPEND arg_LABEL threads)
  endif()
  set_tests_properties(${arg_NAME} PROPERTIES
    LABELS "${arg_LABEL}" TIMEOUT ${CORACLE_TEST_SECONDS_MAX} SKIP_RETURN_CODE 77)
endfunction()

# coracle_pytest(NAME LABEL FILE [VARIABLE=VALUE...]): the entry NAME for the file's cases, and NAME_long for those that
# are marked long. A file can mark all its cases, with a line `pytestmark = ...`. NAME is medium, unless the caller's
# list `quick_files` has the file.
function(coracle_pytest name label file)
  if(NOT file IN_LIST quick_files)
    set(size MEDIUM)
  endif()
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
  file(READ ${file} text)
  set(names ${name})
  if(text MATCHES "\npytestmark = [^\n]*pytest\\.mark\\.long")
    set(names ${name}_long)
  elseif(text MATCHES "pytest\\.mark\\.long")
    list(APPEND names ${name}_long)
  endif()
  foreach(entry ${names})
    set(command ${CORACLE_PYTHON} ${PROJECT_SOURCE_DIR}/test/run_pytest.py ${CMAKE_CURRENT_SOURCE_DIR}/${file}
      --basetemp=${CMAKE_CURRENT_BINARY_DIR}/${entry})
    if(entry STREQUAL name)
      coracle_test(NAME ${entry} LABEL ${label} ${size} COMMAND ${command} -m "not long")
    else()
      coracle_test(NAME ${entry} LABEL ${label} LONG COMMAND ${command} -m long)
    endif()
    set_tests_properties(${entry} PROPERTIES
      ENVIRONMENT "CORACLE_BIN=$<TARGET_FILE:coracle>;PYTHONDONTWRITEBYTECODE=1;${ARGN}")
  endforeach()
endfunction()

# Version 2 has new names for some assertions, which version 1 lacks.
target_compile_definitions(PkgConfig::cmocka INTERFACE CMOCKA_DISABLE_DEPRECATION_WARNINGS)

if(CORACLE_JITTER)
  target_sources(coracle PRIVATE jitter/jitter.c)
endif()

coracle_pytest(paused jitter jitter/test_paused.py)
coracle_pytest(tiers structure tiers/test_tiers.py BUILD=${PROJECT_BINARY_DIR})
coracle_pytest(tiers_check structure tiers/test_check.py BUILD=${PROJECT_BINARY_DIR})
coracle_pytest(tiers_soak structure tiers/test_soak.py BUILD=${PROJECT_BINARY_DIR})

# A program that links this directly checks Raft's rules after each step of the consensus core.
add_library(coracle_invariants OBJECT invariants.c)
target_link_libraries(coracle_invariants PRIVATE Coracle::raft)
coracle_compile(coracle_invariants)

add_subdirectory(sim)
add_subdirectory(unit)
add_subdirectory(scenario)
add_subdirectory(fuzz)
add_subdirectory(library)
add_subdirectory(structure)
add_subdirectory(packaging)
add_subdirectory(model)
add_subdirectory(bench)
add_subdirectory(cluster)
add_subdirectory(clients)

get_property(lines GLOBAL PROPERTY coracle_needs)
file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/needs.txt "${lines}")

add_custom_target(thread_tests)
add_dependencies(thread_tests coracle unit_net_quick unit_net_disk_thread unit_client unit_cmd)
