# The suites of `make test-clients`: other people's clients and oracles, browsers, proxies, the last release and the Debian
# package. They need more than `make test` installs, so they run only with `ctest -C clients -L clients`.

set(needs coracle coracle-linearize)
set(pytest ${CORACLE_PYTHON} -m pytest -q -p no:cacheprovider)
# ctest lists no command for a program that it cannot find. The test of the tiers reads the commands, also without Node.js.
set(node env node)
set(environment CORACLE_BIN=$<TARGET_FILE:coracle> CORACLE_PYTHON=${CORACLE_PYTHON} PYTHONDONTWRITEBYTECODE=1)

# A suite is long, unless it is marked otherwise or is one of these main ones, which continuous integration runs.
set(main_suites
  py_sdk_python_options py_sdk_random_model_writes py_sdk_model_chosen_fields py_sdk_filters py_sdk_cases py_sdk_values
  py_sdk_schemas py_sdk_transactions py_sdk_models py_sdk_model_tables py_sdk_model_joins py_sdk_model_upsert
  py_sdk_reports answers openapi tables transactions relations upsert zod console_documents console_lint unknown_options
  operators random_models model_rules model_digits zod_compile zod_versions document_locks py_sdk_python_document_locks
  py_sdk_related_changes py_sdk_computed_patches)

# coracle_suite(NAME [MEDIUM] [OLD] [OBSERVED] COMMAND word...) makes the entry clients_NAME, which runs in
# this folder.
# With OLD, CORACLE_OLD_BIN is the last release's program. With OBSERVED, statuses.js reads which statuses it has seen.
function(coracle_suite name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "OBSERVED;MEDIUM;OLD" "" "COMMAND")
  if(arg_MEDIUM OR name IN_LIST main_suites)
    set(tier MEDIUM)
  else()
    set(tier LONG)
  endif()
  coracle_test(NAME clients_${name} LABEL clients ${tier} CONFIGURATION clients COMMAND ${arg_COMMAND})
  if(arg_OLD)
    list(APPEND environment CORACLE_OLD_BIN=${PROJECT_BINARY_DIR}/old-${last_commit}/build/coracle)
    set_tests_properties(clients_${name} PROPERTIES FIXTURES_REQUIRED last_release)
  endif()
  if(arg_OBSERVED)
    list(APPEND environment CORACLE_OBSERVED=${observed})
    set_tests_properties(clients_${name} PROPERTIES FIXTURES_REQUIRED observed)
    set(observers ${observers} clients_${name} PARENT_SCOPE)
  endif()
  set_tests_properties(clients_${name} PROPERTIES
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR} ENVIRONMENT "${environment}")
endfunction()

coracle_suite(go_example COMMAND ${pytest} go_example.py)

# ---- The last release, which is built from the repository's history ----

set(upgrade ../cluster/upgrade)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ../releases.txt)
file(STRINGS ../releases.txt releases REGEX "^[0-9]")
list(GET releases -1 last_release)
string(REGEX MATCH "[^ ]+$" last_commit "${last_release}")

# Other suites wait for this build, so it begins first.
coracle_suite(build_last_release MEDIUM COMMAND ${upgrade}/old_binary.sh ${PROJECT_BINARY_DIR})
set_tests_properties(clients_build_last_release PROPERTIES FIXTURES_SETUP last_release COST 300)

foreach(name rolling_upgrade mixed_cluster way_back last_answers cursors)
  coracle_suite(${name} MEDIUM OLD COMMAND ${pytest} ${upgrade}/${name}.py)
endforeach()
coracle_suite(last_manual MEDIUM COMMAND ${pytest} ../cluster/manual/last_manual.py)
coracle_suite(last_transactions MEDIUM COMMAND ${pytest} sdk/last_transactions.py)

foreach(debian bookworm trixie)
  coracle_suite(package_${debian} OLD COMMAND ../debian/debian_package.sh ${PROJECT_BINARY_DIR} ${debian})
  set_tests_properties(clients_package_${debian} PROPERTIES RESOURCE_LOCK debian)
endforeach()

# ---- Today's nodes ----

file(GLOB files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} sdk/test_*.py)
foreach(file ${files} operations/backup_with_rclone.py operations/behind_nginx.py operations/metrics.py
    operations/findings.py operations/large_import.py
    javascript/calls_at_once.py ../cluster/api/in_a_browser.py ../cluster/clients/clients_under_faults.py)
  cmake_path(GET file STEM name)
  string(REPLACE test_ sdk_ name ${name})
  coracle_suite(py_${name} COMMAND ${pytest} ${file})
endforeach()
# Without SQLModel, which `make test-pydantic` has, pytest finds no test in this file.
set_tests_properties(clients_py_sdk_sqlmodel_rows PROPERTIES SKIP_RETURN_CODE 5)

coracle_suite(year COMMAND ${pytest} year/test_year.py)

set(observed ${CMAKE_CURRENT_BINARY_DIR}/observed)
coracle_suite(clear_statuses MEDIUM COMMAND sh -c "rm -rf \"$0\" && mkdir \"$0\"" ${observed})
set_tests_properties(clients_clear_statuses PROPERTIES FIXTURES_SETUP observed)

file(GLOB files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} */*.test.js)
foreach(file ${files})
  cmake_path(GET file STEM name)
  coracle_suite(${name} OBSERVED COMMAND ${node} --test ${file})
endforeach()

# Every status in openapi.json must be seen in some test. These provoke those that need followers, dead nodes or full disks.
file(GLOB files CONFIGURE_DEPENDS ../cluster/api/test_api_*.py)
coracle_suite(provoke_statuses OBSERVED
  COMMAND ${pytest} ${files} "../cluster/storage/test_disk_full.py::test_all_are_full[SIGKILL]")
set(all_observers ${observers})
coracle_suite(statuses OBSERVED COMMAND ${node} --test api/statuses.js)
set_tests_properties(clients_statuses PROPERTIES DEPENDS "${all_observers}")

coracle_suite(other_processors COMMAND ../fuzz/other_processors.sh)

# The longest suites begin first, so that none of them runs alone at the end.
set_tests_properties(clients_package_bookworm clients_package_trixie clients_py_metrics clients_py_sdk_jobs
  clients_py_sdk_cases clients_console_manage clients_console_rows PROPERTIES COST 100)
