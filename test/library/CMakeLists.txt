# The consensus core as others embed it: its symbols, its header, and the examples in docs/, built in the tree, against
# what `cmake --install` put into a folder below the build's, and in projects that have the source in them.

foreach(kind static shared)
  foreach(example counter ledger)
    add_executable(${example}_${kind} ${PROJECT_SOURCE_DIR}/docs/examples/${example}.c)
    target_link_libraries(${example}_${kind} PRIVATE CoracleRaft::raft_${kind})
    coracle_compile(${example}_${kind})
  endforeach()
endforeach()

set(environment
  "CC=${CMAKE_C_COMPILER}"
  "CMAKE=${CMAKE_COMMAND}"
  "NM=${CMAKE_NM}"
  "PKG_CONFIG=${PKG_CONFIG_EXECUTABLE}"
  "SOURCE=${PROJECT_SOURCE_DIR}"
  "BUILD=${PROJECT_BINARY_DIR}"
  "SANITIZE=${CORACLE_SANITIZE}"
  "COVERAGE=$<BOOL:${CORACLE_COVERAGE}>"
  "EXAMPLES=$<TARGET_FILE:counter_static>:$<TARGET_FILE:counter_shared>"
  "LEDGERS=$<TARGET_FILE:ledger_static>:$<TARGET_FILE:ledger_shared>"
  "PYTHONDONTWRITEBYTECODE=1")
set(needs all) # some of them install the build
function(library_test name size)
  coracle_test(NAME library_${name} LABEL library ${size}
    COMMAND ${CORACLE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/library.py ${name})
  set_tests_properties(library_${name} PROPERTIES ENVIRONMENT "${environment}")
endfunction()
foreach(name symbols header in_tree ledger_crashes ledger_syncs install pkg_config find_package add_subdirectory)
  library_test(${name} MEDIUM)
endforeach()
foreach(name cplusplus fetch_content alone)
  library_test(${name} LONG)
endforeach()
set_tests_properties(library_install PROPERTIES FIXTURES_SETUP library_stage)
set_tests_properties(library_pkg_config library_find_package PROPERTIES FIXTURES_REQUIRED library_stage)
