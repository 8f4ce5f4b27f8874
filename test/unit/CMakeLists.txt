# Unit tests, with cmocka: a folder and a program for each module. A file test_GROUP.c is a group of tests, and a ctest entry:
#
#     coracle_unit(MODULE store USES store base)
#
# MODULE   the folder; the program is unit_MODULE, the entries are test_MODULE_GROUP
# SUPPORT  optional: other sources, relative to the folder
# USES     the modules of src/ that it calls (what they need in turn comes along)
# LIBRARIES  optional: further libraries that the tests themselves call, such as PkgConfig::jansson
# GROUPS   optional: groups that need a program of their own, unit_PROGRAM. The module's program takes all others, so it
#          is declared after them
# WRAPPED  optional: functions that the tests have calls of go through __wrap_FUNCTION
#
# Run one with `ctest --test-dir BUILD -R test_store_image` or `BUILD/test/unit/unit_store image`, all of them with
# `ctest --test-dir BUILD -L unit`.

add_custom_target(unit_tests) # builds them all

function(coracle_unit)
  cmake_parse_arguments(PARSE_ARGV 0 arg "" "MODULE;PROGRAM" "GROUPS;SUPPORT;USES;LIBRARIES;WRAPPED")
  if(arg_UNPARSED_ARGUMENTS OR NOT arg_MODULE OR NOT arg_USES)
    message(FATAL_ERROR "coracle_unit(MODULE module USES module... [SUPPORT file...] [LIBRARIES target...] "
      "[PROGRAM name GROUPS group... [WRAPPED function...]])")
  endif()
  if(arg_PROGRAM)
    set(${arg_MODULE}_taken ${${arg_MODULE}_taken} ${arg_GROUPS} PARENT_SCOPE)
  else()
    set(arg_PROGRAM ${arg_MODULE})
    file(GLOB arg_GROUPS CONFIGURE_DEPENDS ${arg_MODULE}/test_*.c)
    list(TRANSFORM arg_GROUPS REPLACE "^.*/test_(.*)\\.c$" "\\1")
    list(REMOVE_ITEM arg_GROUPS "" ${${arg_MODULE}_taken})
  endif()
  set(program unit_${arg_PROGRAM})
  list(TRANSFORM arg_GROUPS REPLACE "(.+)" "${arg_MODULE}/test_\\1.c" OUTPUT_VARIABLE sources)
  list(TRANSFORM arg_SUPPORT PREPEND ${arg_MODULE}/)
  add_executable(${program} unit.c ${sources} ${arg_SUPPORT})
  target_include_directories(${program} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/${arg_MODULE})
  # What unit.c is to call.
  list(TRANSFORM arg_GROUPS REPLACE "(.+)" "X(\\1)" OUTPUT_VARIABLE groups)
  list(JOIN groups " " groups)
  file(CONFIGURE OUTPUT groups/${program}/groups.h CONTENT "#define GROUPS(X) ${groups}\n" @ONLY)
  target_include_directories(${program} PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/groups/${program})
  list(TRANSFORM arg_USES PREPEND Coracle::)
  target_link_libraries(${program} PRIVATE ${arg_USES} ${arg_LIBRARIES} PkgConfig::cmocka)
  foreach(symbol ${arg_WRAPPED})
    target_link_options(${program} PRIVATE -Wl,--wrap=${symbol})
  endforeach()
  coracle_compile(${program})
  add_dependencies(unit_tests ${program})
  foreach(group ${arg_GROUPS})
    coracle_test(NAME test_${arg_MODULE}_${group} LABEL unit COMMAND ${program} ${group})
  endforeach()
endfunction()

coracle_unit(MODULE base
  USES base)
coracle_unit(MODULE raft PROGRAM raft_memory
  GROUPS memory
  SUPPORT raft_cluster.c raft_copy.c raft_history.c raft_machine.c raft_network.c
  USES raft base
  WRAPPED malloc calloc realloc coracle_raft_step)
coracle_unit(MODULE raft
  SUPPORT raft_cluster.c raft_copy.c raft_history.c raft_machine.c raft_network.c
  USES raft base)
coracle_unit(MODULE store
  USES store json base
  LIBRARIES PkgConfig::libxxhash)

# jansson, and the simplest implementation of patches on its trees, is the judge; of the fuzz targets too.
add_library(coracle_json_judge STATIC json/json_judge.c)
target_include_directories(coracle_json_judge PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/json)
target_link_libraries(coracle_json_judge PUBLIC Coracle::base PRIVATE PkgConfig::jansson)
coracle_compile(coracle_json_judge)
coracle_unit(MODULE json
  SUPPORT condition_model.c json_patch_case.c
  USES json base
  LIBRARIES coracle_json_judge PkgConfig::jansson)
coracle_unit(MODULE peers
  USES peers join raft base)
coracle_unit(MODULE disk PROGRAM disk_files
  GROUPS files
  USES disk base
  WRAPPED pread pwrite posix_fallocate fdatasync fsync)
coracle_unit(MODULE disk
  SUPPORT log_case.c log_fixture.c segment_case.c ../cmd/offline_scene.c
  USES auth disk store raft base
  LIBRARIES coracle_fake_files PkgConfig::libxxhash)
coracle_unit(MODULE http
  USES http base)
coracle_unit(MODULE join
  SUPPORT join_scene.c
  USES join base)
coracle_unit(MODULE replica
  USES replica peers raft store base)
coracle_unit(MODULE watch
  SUPPORT ../api/fake_replica.c
  USES watch http)
coracle_unit(MODULE api
  SUPPORT api_client.c fake_replica.c slice_requests.c transaction_case.c
  USES endpoints console
  LIBRARIES PkgConfig::jansson)
target_compile_definitions(unit_api PRIVATE OPENAPI_FILE="${PROJECT_SOURCE_DIR}/src/endpoints/openapi.json")
coracle_unit(MODULE clients
  USES node clients base)

# Several whole nodes in one process, and a host around them.
coracle_unit(MODULE node
  SUPPORT ../world_failed.c node_impostor.c node_talk.c
  USES node clients endpoints http join replica peers raft store base
  LIBRARIES coracle_world PkgConfig::jansson)

# serve() in child processes, with a fake node; and the disk's thread over a disk of its own.
coracle_unit(MODULE tls
  SUPPORT certificates.c
  USES tls base
  LIBRARIES PkgConfig::libcrypto)
coracle_unit(MODULE net PROGRAM net_disk_thread
  GROUPS disk_thread
  USES net disk base
  LIBRARIES PkgConfig::libuv)
coracle_unit(MODULE net
  SUPPORT net_harness.c fake_node.c
  USES net disk base)
coracle_unit(MODULE csv
  USES csv base)
coracle_unit(MODULE cli
  USES cli base)
coracle_unit(MODULE client
  SUPPORT ../tls/certificates.c
  USES client tls base
  LIBRARIES PkgConfig::libcrypto)
target_include_directories(unit_client PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/tls) # certificates.h
coracle_unit(MODULE cmd
  SUPPORT offline_scene.c
  USES cmd auth disk store raft base
  LIBRARIES coracle_fake_files PkgConfig::jansson)

# The disk in memory, the model of the store, and the checker of what clients saw: test/sim/.
coracle_unit(MODULE sim
  SUPPORT ../world_failed.c
  USES node store base
  LIBRARIES coracle_world coracle_fake_files coracle_linearize_check)
