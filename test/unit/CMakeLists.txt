# Unit tests, with cmocka: a folder and a program for each module. A file test_GROUP.c is a group of tests, and a ctest entry:
#
#     coracle_unit(MODULE store USES store base)
#
# MODULE   the folder, in the same layer as in src/; the program is unit_MODULE, the entries are test_MODULE_GROUP
# SUPPORT  optional: other sources, relative to the folder
# USES     the modules of src/ that it calls (what they need in turn comes along)
# LIBRARIES  optional: further libraries that the tests themselves call, such as PkgConfig::jansson or a coracle_support()
# GROUPS   optional: groups that need a program of their own, unit_PROGRAM. The module's program takes all others, so it
#          is declared after them
# WRAPPED  optional: functions that the tests have calls of go through __wrap_FUNCTION
# INCLUDES optional: further folders with headers of tests
#
# `make test` builds only what it runs. So a module with slower groups has its quick ones in unit_MODULE_quick too.
# Run one with `ctest --test-dir BUILD -R test_store_image` or `BUILD/test/unit/unit_store image`, all of them with
# `ctest --test-dir BUILD -L unit`.

add_custom_target(unit_tests) # builds them all

# These groups take about a processor second or more each, so `make test` leaves them out.
set(medium_groups base_slab connections_accounts disk_disk disk_frame disk_log_crash disk_snapshot_file
  endpoints_schema_changes endpoints_slices json_merge_patch json_patch json_patch_units json_text net_stream
  node_activity node_capacity node_claims node_cluster node_forward node_import node_indexes node_peers node_random
  node_key_limit
  node_reads node_ready node_silence node_size node_standby node_work query_advice query_columns query_groups
  query_planner query_random_advice query_random_filters raft_random reads_overlay schema_field_types
  query_sorted_ahead relation_random_reports relation_report_growth
  search_giving_way store_drop store_field_index store_index_build store_index_sweep store_partial
  store_record_tree tls_connection writes_checks writes_model)

# These take about ten processor seconds or more, so only the release check runs them.
set(long_groups query_random_groups query_random_lists query_random_searches replica_defragment store_keys)

# The tests' own code compiles in half the time this way. The preset "debug" has all that a debugger needs.
add_compile_options("$<$<CONFIG:RelWithDebInfo>:-O1;-g1>")

# coracle_support(NAME FILES file... USES target...): helpers that several programs link, and that are compiled once. They
# come before the modules, so their functions replace those of the same name.
function(coracle_support name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "FILES;USES")
  list(GET arg_FILES 0 first)
  cmake_path(GET first PARENT_PATH folder)
  add_library(${name} OBJECT ${arg_FILES})
  target_include_directories(${name} PUBLIC ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/${folder})
  target_link_libraries(${name} PUBLIC ${arg_USES} PkgConfig::cmocka)
  coracle_compile(${name})
endfunction()

# The program with these sources and libraries. It reads the other arguments of coracle_unit(), its caller.
function(coracle_unit_program program sources libraries)
  add_executable(${program} ${sources})
  target_include_directories(${program} PRIVATE ${folder} ${arg_INCLUDES})
  target_link_libraries(${program} PRIVATE ${libraries})
  foreach(symbol ${arg_WRAPPED})
    target_link_options(${program} PRIVATE -Wl,--wrap=${symbol})
  endforeach()
  coracle_compile(${program})
  add_dependencies(unit_tests ${program})
endfunction()

function(coracle_unit)
  cmake_parse_arguments(PARSE_ARGV 0 arg "" "MODULE;PROGRAM" "GROUPS;SUPPORT;USES;LIBRARIES;WRAPPED;INCLUDES")
  if(arg_UNPARSED_ARGUMENTS OR NOT arg_MODULE OR NOT arg_USES)
    message(FATAL_ERROR "coracle_unit(MODULE module USES module... [SUPPORT file...] [LIBRARIES target...] "
      "[INCLUDES folder...] [PROGRAM name GROUPS group... [WRAPPED function...]])")
  endif()
  file(GLOB folder ${arg_MODULE} */${arg_MODULE})
  if(arg_PROGRAM)
    set(${arg_MODULE}_taken ${${arg_MODULE}_taken} ${arg_GROUPS} PARENT_SCOPE)
  else()
    set(arg_PROGRAM ${arg_MODULE})
    file(GLOB arg_GROUPS CONFIGURE_DEPENDS ${folder}/test_*.c)
    list(TRANSFORM arg_GROUPS REPLACE "^.*/test_(.*)\\.c$" "\\1")
    list(REMOVE_ITEM arg_GROUPS "" ${${arg_MODULE}_taken})
  endif()
  list(TRANSFORM arg_SUPPORT PREPEND ${folder}/)
  list(TRANSFORM arg_USES PREPEND Coracle::)
  set(libraries ${arg_USES} ${arg_LIBRARIES} unit_main coracle_invariants)
  set(quick_sources)
  set(slower_sources)
  foreach(group ${arg_GROUPS})
    if(${arg_MODULE}_${group} IN_LIST medium_groups OR ${arg_MODULE}_${group} IN_LIST long_groups)
      list(APPEND slower_sources ${folder}/test_${group}.c)
    else()
      list(APPEND quick_sources ${folder}/test_${group}.c)
    endif()
  endforeach()

  set(program unit_${arg_PROGRAM})
  if(quick_sources AND slower_sources)
    set(quick_program ${program}_quick)
    add_library(${program}_objects OBJECT ${quick_sources} ${arg_SUPPORT})
    target_include_directories(${program}_objects PRIVATE ${folder} ${arg_INCLUDES})
    target_link_libraries(${program}_objects PRIVATE ${libraries})
    coracle_compile(${program}_objects)
    coracle_unit_program(${quick_program} $<TARGET_OBJECTS:${program}_objects> "${libraries}")
    coracle_unit_program(${program} "$<TARGET_OBJECTS:${program}_objects>;${slower_sources}" "${libraries}")
  else()
    set(quick_program ${program})
    coracle_unit_program(${program} "${quick_sources};${slower_sources};${arg_SUPPORT}" "${libraries}")
  endif()

  foreach(group ${arg_GROUPS})
    set(name test_${arg_MODULE}_${group})
    if(${arg_MODULE}_${group} IN_LIST long_groups)
      coracle_test(NAME ${name} LABEL unit LONG COMMAND ${program} ${group})
    elseif(${arg_MODULE}_${group} IN_LIST medium_groups)
      coracle_test(NAME ${name} LABEL unit MEDIUM COMMAND ${program} ${group})
    else()
      coracle_test(NAME ${name} LABEL unit COMMAND ${quick_program} ${group})
    endif()
    # The release check learns from this that the file concerns no other test.
    set_tests_properties(${name} PROPERTIES REQUIRED_FILES ${folder}/test_${group}.c)
  endforeach()
endfunction()

coracle_support(unit_main FILES unit.c)
coracle_support(api_client FILES web/api/api_client.c USES Coracle::endpoints PkgConfig::jansson)
target_compile_definitions(api_client PUBLIC OPENAPI_FILE="${PROJECT_SOURCE_DIR}/src/service/endpoints/openapi.json")
coracle_support(certificates FILES server/tls/certificates.c USES Coracle::tls PkgConfig::libcrypto)
coracle_support(fake_replica FILES web/api/fake_replica.c USES Coracle::replica)
coracle_support(offline_scene FILES tools/offline/offline_scene.c USES Coracle::auth Coracle::offline coracle_fake_files)
file(GLOB files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} cluster/raft/raft_*.c)
coracle_support(raft_cluster FILES ${files} USES Coracle::raft Coracle::base)
coracle_support(transaction_case FILES service/transaction_case.c USES api_client)
coracle_support(world_failed FILES world_failed.c USES coracle_world)

# jansson, and the simplest implementation of patches on its trees, is the judge; of the fuzz targets too.
add_library(coracle_json_judge STATIC data/json/json_judge.c)
target_include_directories(coracle_json_judge PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/data/json)
target_link_libraries(coracle_json_judge PUBLIC Coracle::base PRIVATE PkgConfig::jansson)
coracle_compile(coracle_json_judge)

add_library(coracle_schema_case STATIC data/schema/schema_case.c)
target_include_directories(coracle_schema_case PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/data/schema)
target_link_libraries(coracle_schema_case PUBLIC Coracle::schema)
coracle_compile(coracle_schema_case)

coracle_unit(MODULE base USES base LIBRARIES PkgConfig::libutf8proc)

# data/
coracle_unit(MODULE json SUPPORT json_patch_case.c USES json LIBRARIES coracle_json_judge PkgConfig::jansson)
coracle_unit(MODULE filter SUPPORT condition_model.c USES filter LIBRARIES PkgConfig::jansson PkgConfig::libutf8proc)
coracle_unit(MODULE compute USES compute)
coracle_unit(MODULE csv USES csv LIBRARIES PkgConfig::libutf8proc)
coracle_unit(MODULE schema USES schema LIBRARIES coracle_schema_case)
coracle_unit(MODULE index USES store LIBRARIES PkgConfig::libxxhash)
coracle_unit(MODULE search USES store search LIBRARIES m)
coracle_unit(MODULE store USES store LIBRARIES PkgConfig::libxxhash)
coracle_unit(MODULE query SUPPORT churn.c USES query LIBRARIES api_client fake_replica m)
coracle_unit(MODULE relation PROGRAM relation_random GROUPS random_reports SUPPORT relation_case.c spare_memory.c
  USES relation LIBRARIES api_client fake_replica WRAPPED relations_begin)
coracle_unit(MODULE relation SUPPORT relation_case.c USES relation LIBRARIES api_client fake_replica)
coracle_unit(MODULE auth USES auth LIBRARIES api_client fake_replica)

# cluster/
coracle_unit(MODULE raft PROGRAM raft_memory GROUPS memory USES raft LIBRARIES raft_cluster
  WRAPPED malloc calloc realloc coracle_raft_step)
coracle_unit(MODULE raft USES raft LIBRARIES raft_cluster)
coracle_unit(MODULE replica USES replica peers)
coracle_unit(MODULE join SUPPORT join_scene.c USES join)
coracle_unit(MODULE peers USES peers)
coracle_unit(MODULE outbox USES outbox)
coracle_unit(MODULE watch USES watch http LIBRARIES fake_replica)

# web/
coracle_unit(MODULE http USES http)
coracle_unit(MODULE api USES api LIBRARIES api_client fake_replica INCLUDES service) # the cases of patches and transactions
coracle_unit(MODULE connections USES node connections)
coracle_unit(MODULE console USES console LIBRARIES api_client fake_replica)

# service/. These tests send whole requests, so each program has all routes.
foreach(module tables reads references writes declarations transfer)
  coracle_unit(MODULE ${module} USES ${module} LIBRARIES api_client fake_replica transaction_case)
endforeach()
coracle_unit(MODULE endpoints SUPPORT slice_requests.c USES endpoints LIBRARIES api_client fake_replica transaction_case)

# server/. The tests of node run several whole nodes in one process; those of net run serve() with a fake node.
coracle_unit(MODULE node SUPPORT node_impostor.c node_talk.c USES node LIBRARIES world_failed PkgConfig::jansson)
coracle_unit(MODULE net PROGRAM net_disk_thread GROUPS disk_thread USES net disk LIBRARIES PkgConfig::libuv)
coracle_unit(MODULE net SUPPORT net_harness.c fake_node.c USES net disk)
coracle_unit(MODULE disk PROGRAM disk_files GROUPS files USES disk
  WRAPPED pread pwrite posix_fallocate fdatasync fsync)
coracle_unit(MODULE disk SUPPORT log_case.c log_fixture.c segment_case.c USES disk
  LIBRARIES offline_scene PkgConfig::libxxhash)
coracle_unit(MODULE tls USES tls LIBRARIES certificates)

# tools/
coracle_unit(MODULE cmd USES cmd LIBRARIES offline_scene PkgConfig::jansson)
coracle_unit(MODULE declare USES declare)
coracle_unit(MODULE loader USES loader)
coracle_unit(MODULE requests USES requests)
coracle_unit(MODULE client USES client LIBRARIES certificates)
coracle_unit(MODULE terminal USES terminal)
coracle_unit(MODULE offline USES offline LIBRARIES offline_scene)

# The disk in memory, the model of the store, and the checker of what clients saw: test/sim/.
coracle_unit(MODULE sim USES node LIBRARIES world_failed coracle_linearize_check)
