# Unit tests, with cmocka: a folder and a program for each room. A file test_GROUP.c is a group of tests, and a ctest entry:
#
#     coracle_unit(ROOM store GROUPS image table ROOMS store base)
#
# ROOM     the folder; the program is unit_ROOM, the entries are test_ROOM_GROUP
# GROUPS   the files of tests
# SUPPORT  optional: other sources, relative to the folder
# ROOMS    the rooms of src/ that it calls (what they need in turn comes along)
# LIBRARIES  optional: further libraries that the tests themselves call, such as PkgConfig::jansson
# WRAPPED  optional: functions that the tests have calls of go through __wrap_FUNCTION. Such groups are a program of
#          their own: PROGRAM is what it is called behind unit_
#
# Run one with `ctest --test-dir BUILD -R test_store_image` or `BUILD/test/unit/unit_store image`, all of them with
# `ctest --test-dir BUILD -L unit`.

add_custom_target(unit_tests) # builds them all

function(coracle_unit)
  cmake_parse_arguments(PARSE_ARGV 0 arg "" "ROOM;PROGRAM" "GROUPS;SUPPORT;ROOMS;LIBRARIES;WRAPPED")
  if(arg_UNPARSED_ARGUMENTS OR NOT arg_ROOM OR NOT arg_GROUPS OR NOT arg_ROOMS)
    message(FATAL_ERROR "coracle_unit(ROOM room GROUPS group... ROOMS room... [SUPPORT file...] [LIBRARIES target...] "
      "[PROGRAM name WRAPPED function...])")
  endif()
  if(NOT arg_PROGRAM)
    set(arg_PROGRAM ${arg_ROOM})
  endif()
  set(program unit_${arg_PROGRAM})
  list(TRANSFORM arg_GROUPS REPLACE "(.+)" "${arg_ROOM}/test_\\1.c" OUTPUT_VARIABLE sources)
  list(TRANSFORM arg_SUPPORT PREPEND ${arg_ROOM}/)
  add_executable(${program} unit.c ${sources} ${arg_SUPPORT})
  target_include_directories(${program} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/${arg_ROOM})
  # What unit.c is to call.
  list(TRANSFORM arg_GROUPS REPLACE "(.+)" "X(\\1)" OUTPUT_VARIABLE groups)
  list(JOIN groups " " groups)
  file(CONFIGURE OUTPUT groups/${program}/groups.h CONTENT "#define GROUPS(X) ${groups}\n" @ONLY)
  target_include_directories(${program} PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/groups/${program})
  list(TRANSFORM arg_ROOMS PREPEND Coracle::)
  target_link_libraries(${program} PRIVATE ${arg_ROOMS} ${arg_LIBRARIES} PkgConfig::cmocka)
  foreach(symbol ${arg_WRAPPED})
    target_link_options(${program} PRIVATE -Wl,--wrap=${symbol})
  endforeach()
  coracle_compile(${program})
  add_dependencies(unit_tests ${program})
  foreach(group ${arg_GROUPS})
    coracle_test(NAME test_${arg_ROOM}_${group} LABEL unit COMMAND ${program} ${group})
  endforeach()
endfunction()

coracle_unit(ROOM base
  GROUPS address bytes codec histogram list random slots
  ROOMS base)
coracle_unit(ROOM raft
  GROUPS append changes configuration election evict fresh heartbeat hold_back install log lost membership random read
    replication restart snapshot step_down steps transfer
  SUPPORT raft_cluster.c raft_copy.c raft_history.c raft_machine.c raft_network.c
  ROOMS raft base)
coracle_unit(ROOM raft PROGRAM raft_memory
  GROUPS memory
  SUPPORT raft_cluster.c raft_copy.c raft_history.c raft_machine.c raft_network.c
  ROOMS raft base
  WRAPPED malloc calloc realloc coracle_raft_step)
coracle_unit(ROOM store
  GROUPS command deletions drop expiring image index keys members mixed model names several store table view
  ROOMS store json base
  LIBRARIES PkgConfig::libxxhash)

# jansson, and the simplest implementation of patches on its trees, is the judge; of the fuzz targets too.
add_library(coracle_json_judge STATIC json/json_judge.c)
target_include_directories(coracle_json_judge PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/json)
target_link_libraries(coracle_json_judge PUBLIC Coracle::base PRIVATE PkgConfig::jansson)
coracle_compile(coracle_json_judge)
coracle_unit(ROOM json
  GROUPS conditions increment keys merge_patch order patch patch_units paths text walk
  SUPPORT condition_model.c json_patch_case.c
  ROOMS json base
  LIBRARIES coracle_json_judge PkgConfig::jansson)
coracle_unit(ROOM peers
  GROUPS datagram frame raft_message replay report seal snapshot vectors
  ROOMS peers join raft base)
coracle_unit(ROOM disk
  GROUPS acknowledged commit data_dir disk frame load log log_crash log_damage log_foreign meta meta_crash read secret
    segment snapshot_file tidy vectors
  SUPPORT log_case.c log_fixture.c segment_case.c ../offline/offline_scene.c
  ROOMS disk store raft base
  LIBRARIES coracle_fake_files PkgConfig::libxxhash)
coracle_unit(ROOM disk PROGRAM disk_files
  GROUPS files
  ROOMS disk base
  WRAPPED pread pwrite posix_fallocate fdatasync fsync)
coracle_unit(ROOM offline
  GROUPS inspect recover
  SUPPORT offline_scene.c
  ROOMS offline disk store raft base
  LIBRARIES coracle_fake_files PkgConfig::jansson)
coracle_unit(ROOM http
  GROUPS authorization hostile limits mutations request response response_parser stream
  ROOMS http base)
coracle_unit(ROOM join
  GROUPS bind book expect handshake host_names links members message orphan peers reasons removed restart yield
  SUPPORT join_scene.c
  ROOMS join base)
coracle_unit(ROOM replica
  GROUPS drop expiry fresh memory proposals reads snapshot tokens
  ROOMS replica peers raft store base)
coracle_unit(ROOM api
  GROUPS access backup beginning cluster conditions consistency content documents drop expiry export feed full
    grants https idempotency import import_forms import_log indexes input leader membership merging metrics model new_id
    origin page patch patch_create patch_races prefix selection sleepers tail transaction_patches transactions
  SUPPORT api_client.c fake_replica.c transaction_case.c
  ROOMS api page
  LIBRARIES PkgConfig::jansson)
target_compile_definitions(unit_api PRIVATE OPENAPI_FILE="${PROJECT_SOURCE_DIR}/docs/openapi.json")
coracle_unit(ROOM clients
  GROUPS places
  ROOMS node clients base)

# Several whole nodes in one process, and a host around them.
coracle_unit(ROOM node
  GROUPS cluster datagram events evicted folder forward full handover http https import leaders levels memory peers random reads ready relay rights seal silence size snapshot states
    stop storage
    stream timing voters waiting work writes
  SUPPORT ../world_failed.c node_impostor.c node_talk.c
  ROOMS node http join replica peers raft store base
  LIBRARIES coracle_world PkgConfig::jansson)

# serve() in child processes, with a fake node; and the disk's thread over a disk of its own.
coracle_unit(ROOM tls
  GROUPS connection identity
  SUPPORT certificates.c
  ROOMS tls base
  LIBRARIES PkgConfig::libcrypto)
coracle_unit(ROOM net
  GROUPS folders log_line memory_limit memory_watch serve stream udp
  SUPPORT net_harness.c fake_node.c
  ROOMS net disk base)
coracle_unit(ROOM net PROGRAM net_disk_thread
  GROUPS disk_thread
  ROOMS net disk base
  LIBRARIES PkgConfig::libuv)
coracle_unit(ROOM csv
  GROUPS csv
  ROOMS csv base)
coracle_unit(ROOM cli
  GROUPS backup_text cluster_text demo_log demo_view http_client http_url https manual options process status_text
  SUPPORT ../tls/certificates.c
  ROOMS cli tls base
  LIBRARIES PkgConfig::libcrypto)
target_include_directories(unit_cli PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/tls) # certificates.h

# The disk in memory, the model of the store, and the checker of what clients saw: test/sim/.
coracle_unit(ROOM sim
  GROUPS fake_files linearize linearize_random model
  SUPPORT ../world_failed.c
  ROOMS node store base
  LIBRARIES coracle_world coracle_fake_files coracle_linearize_check)
