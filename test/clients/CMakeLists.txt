# The suites of `make test-clients`: other people's clients and oracles, browsers, proxies, older releases and the Debian
# package. They need more than `make test` installs, so they run only with `ctest -C clients -L clients`.

set(pytest ${CORACLE_PYTHON} -m pytest -q -p no:cacheprovider)
# ctest lists no command for a program that it cannot find. The test of the tiers reads the commands, also without Node.js.
set(node env node)
set(environment CORACLE_BIN=$<TARGET_FILE:coracle> CORACLE_PYTHON=${CORACLE_PYTHON} PYTHONDONTWRITEBYTECODE=1)

# A suite is long, unless it is marked otherwise or is one of these main ones, which continuous integration runs.
set(main_suites
  py_sdk_cases py_sdk_values py_sdk_schemas py_sdk_transactions py_sdk_models py_sdk_model_tables py_sdk_model_joins
  py_sdk_model_upsert answers openapi tables transactions relations upsert zod console_documents console_lint)

# coracle_suite(NAME [MEDIUM | SOAK] [OLD release] [OBSERVED] COMMAND word...) makes the entry clients_NAME, which runs in
# this folder.
# With OLD, CORACLE_OLD_BIN is the program of that release. With OBSERVED, statuses.js reads which statuses it has seen.
function(coracle_suite name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "OBSERVED;MEDIUM;SOAK" "OLD" "COMMAND")
  if(arg_MEDIUM OR name IN_LIST main_suites)
    set(tier MEDIUM)
  elseif(arg_SOAK)
    set(tier SOAK)
  else()
    set(tier LONG)
  endif()
  coracle_test(NAME clients_${name} LABEL clients ${tier} CONFIGURATION clients COMMAND ${arg_COMMAND})
  if(arg_OLD)
    list(APPEND environment CORACLE_OLD_BIN=${PROJECT_BINARY_DIR}/old-${commit_${arg_OLD}}/build/coracle)
    set_tests_properties(clients_${name} PROPERTIES FIXTURES_REQUIRED ${arg_OLD})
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

# ---- Older releases, which are built from the repository's history ----

set(upgrade ../cluster/upgrade)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ../releases.txt)
file(STRINGS ../releases.txt lines REGEX "^[0-9]")
foreach(line ${lines})
  string(REGEX MATCH "^[^ ]+" release "${line}")
  string(REGEX MATCH "[^ ]+$" commit_${release} "${line}")
  list(APPEND releases ${release})
endforeach()
list(GET releases -1 last_release)

# releases_since(VARIABLE VERSION) lists that release and all later ones.
function(releases_since variable version)
  list(FIND releases ${version} first)
  list(SUBLIST releases ${first} -1 found)
  set(${variable} ${found} PARENT_SCOPE)
endfunction()

# Continuous integration builds only the last release, so no other medium suite may need an older one.
list(APPEND main_suites build_${last_release} old_${last_release} old_way_back_${last_release})
foreach(release ${releases})
  coracle_suite(build_${release} COMMAND ${upgrade}/old_binary.sh ${PROJECT_BINARY_DIR} ${release})
  # The longest suites wait for these builds, so they begin first.
  set_tests_properties(clients_build_${release} PROPERTIES FIXTURES_SETUP ${release} RESOURCE_LOCK old_binary COST 300)
endforeach()

set(nodes ${upgrade}/old_nodes.py)
coracle_suite(old_0.1.0-build1 OLD 0.1.0-build1 COMMAND ${pytest} ${nodes})
coracle_suite(old_0.1.0-build2 OLD 0.1.0-build2 COMMAND ${pytest} ${nodes} -k upgraded)
coracle_suite(old_0.1.0-build3 OLD 0.1.0-build3
  COMMAND ${pytest} ${nodes}::test_upgraded_and_back ${nodes}::test_changes_by_filter_while_some_are_upgraded)
foreach(name closed_nodes commands forget history sale unique)
  coracle_suite(old_${name} OLD 0.1.0-build3 COMMAND ${pytest} ${upgrade}/old_${name}.py)
endforeach()
coracle_suite(old_0.2.0 OLD 0.2.0
  COMMAND ${pytest} ${upgrade}/old_protocol_10.py ${upgrade}/old_claims.py ${upgrade}/old_schemas.py
    "${nodes}::test_upgraded_and_back[forward]")
coracle_suite(old_0.3.0 OLD 0.3.0
  COMMAND ${pytest} ${upgrade}/old_protocol_11.py ${upgrade}/old_large_transactions.py)
set(way_back ${upgrade}/old_way_back.py "${nodes}::test_upgraded_and_back[forward]")
coracle_suite(old_0.4.0 OLD 0.4.0
  COMMAND ${pytest} ${way_back} ${upgrade}/old_protocol_12.py ${upgrade}/old_content_etags.py)
coracle_suite(old_matches OLD 0.4.0 COMMAND ${pytest} ${upgrade}/old_matches.py)
coracle_suite(old_full_nodes OLD 0.4.0 COMMAND ${pytest} ${upgrade}/old_full_nodes.py)
coracle_suite(old_commits OLD 0.4.0 COMMAND ${pytest} sdk/old_commits.py)
coracle_suite(old_undo_timestamps OLD 0.7.0 COMMAND ${pytest} ${upgrade}/old_undo_timestamps.py)
coracle_suite(old_undo_beside_writes OLD 0.9.0 COMMAND ${pytest} ${upgrade}/old_undo_beside_writes.py)
coracle_suite(old_table_commands OLD 0.6.0 COMMAND ${pytest} ${upgrade}/old_table_commands.py)
coracle_suite(old_bulk_commands OLD 0.6.0 COMMAND ${pytest} ${upgrade}/old_bulk_commands.py)
coracle_suite(old_0.5.0 OLD 0.5.0 COMMAND ${pytest} ${way_back} ${upgrade}/old_protocol_12.py -k "not 0_4_0")
coracle_suite(old_0.6.0 OLD 0.6.0 COMMAND ${pytest} ${way_back} ${upgrade}/old_protocol_13.py)
coracle_suite(old_ordered_writes OLD 0.6.0 COMMAND ${pytest} sdk/old_ordered_writes.py)
coracle_suite(old_upserts OLD 0.9.0 COMMAND ${pytest} sdk/old_upserts.py)
coracle_suite(old_sdk_relations OLD 0.7.0 COMMAND ${pytest} sdk/old_relations.py)
coracle_suite(old_0.7.0 OLD 0.7.0 COMMAND ${pytest} ${way_back} ${upgrade}/old_protocol_14.py
  ${upgrade}/old_references.py)
coracle_suite(old_0.8.0 OLD 0.8.0 COMMAND ${pytest} ${upgrade}/old_protocol_15.py)
coracle_suite(old_0.9.0 OLD 0.9.0 COMMAND ${pytest} ${upgrade}/old_protocol_15.py -k "not 0_8_0")
set(main_ways_back "with_every_feature or a_repaired_directory or a_recovered_cluster or upgraded_and_back")
releases_since(recent_releases 0.8.0)
foreach(release ${recent_releases})
  coracle_suite(old_way_back_${release} OLD ${release} COMMAND ${pytest} ${way_back} -k "${main_ways_back}")
  # These cases need a release with an older protocol version than today's.
  coracle_suite(old_finishing_${release} OLD ${release} COMMAND ${pytest} ${way_back} -k "not (${main_ways_back})")
endforeach()
coracle_suite(old_lost_entries OLD 0.8.0 COMMAND ${pytest} ${upgrade}/old_lost_entries.py)
coracle_suite(old_reads OLD 0.8.0 COMMAND ${pytest} ${upgrade}/old_reads.py)
coracle_suite(old_undo_forms OLD 0.9.0 COMMAND ${pytest} ${upgrade}/old_undo_forms.py)
coracle_suite(old_round_trip OLD 0.9.0 COMMAND ${pytest} ${upgrade}/old_round_trip.py)
coracle_suite(old_serial_exports OLD 0.9.0 COMMAND ${pytest} ${upgrade}/old_serial_exports.py)
releases_since(releases_with_clients 0.2.0)
foreach(release ${releases_with_clients})
  set(tier SOAK)
  if(release STREQUAL last_release)
    set(tier)
  endif()
  coracle_suite(old_clients_${release} ${tier} OLD ${release} COMMAND ${upgrade}/old_clients.sh ${release})
  # Each suite runs two sets of cases side by side. Several suites overload two cores, and the cases then miss deadlines.
  # It runs all files of sdk/ in a row, so it begins early, and needs a longer limit.
  set_tests_properties(clients_old_clients_${release} PROPERTIES RESOURCE_LOCK old_clients COST 200 TIMEOUT 2400)
endforeach()
# The main files of the last three releases' cases run one tier earlier, since all files take ten minutes of processor time.
set(main_cases env "CORACLE_OLD_CASES=test_values.py or test_schemas.py or test_models.py" ${upgrade}/old_clients.sh)
coracle_suite(old_clients_main MEDIUM OLD ${last_release} COMMAND ${main_cases} ${last_release})
set_tests_properties(clients_old_clients_main PROPERTIES RESOURCE_LOCK old_clients COST 100)
list(GET releases -3 -2 two_before_last)
foreach(release ${two_before_last})
  coracle_suite(old_clients_main_${release} OLD ${release} COMMAND ${main_cases} ${release})
  set_tests_properties(clients_old_clients_main_${release} PROPERTIES RESOURCE_LOCK old_clients COST 100)
endforeach()
foreach(release bookworm trixie)
  coracle_suite(package_${release} OLD 0.1.0-build1 COMMAND ../debian/debian_package.sh ${PROJECT_BINARY_DIR} ${release})
  set_tests_properties(clients_package_${release} PROPERTIES RESOURCE_LOCK debian)
endforeach()

# ---- Today's nodes ----

file(GLOB files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} sdk/test_*.py)
foreach(file ${files} operations/backup_with_rclone.py operations/behind_nginx.py operations/metrics.py
    operations/findings.py javascript/calls_at_once.py ../cluster/api/in_a_browser.py ../cluster/clients/clients_under_faults.py)
  cmake_path(GET file STEM name)
  string(REPLACE test_ sdk_ name ${name})
  coracle_suite(py_${name} COMMAND ${pytest} ${file})
endforeach()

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
