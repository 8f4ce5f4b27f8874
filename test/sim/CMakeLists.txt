# The simulator: whole nodes in one process, on a host and a network that one seed drives.

# A data directory in memory with every fault that a disk can have, behind the table of disk/files.h.
add_library(coracle_fake_files STATIC
  fake_crash.c
  fake_files.c
  fake_snapshot.c)
target_include_directories(coracle_fake_files PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(coracle_fake_files PUBLIC Coracle::base PRIVATE PkgConfig::libxxhash)
coracle_compile(coracle_fake_files)

# The world by itself, for unit tests too. Whoever uses it defines world_failed().
add_library(coracle_world STATIC
  node_look.c
  world.c
  world_ask.c
  world_check.c
  world_client.c
  world_copy.c
  world_directory.c
  world_disk.c
  world_durable.c
  world_foreign.c
  world_ledger.c
  world_letter.c
  world_loss.c
  world_model.c
  world_names.c
  world_net.c
  world_process.c
  world_record.c
  world_references.c
  world_room.c
  world_scrub.c
  world_stream.c
  world_trial.c
  world_unique.c)
target_include_directories(coracle_world PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(coracle_world PUBLIC
  coracle_fake_files Coracle::node Coracle::http Coracle::join Coracle::replica Coracle::disk Coracle::peers
  Coracle::raft Coracle::store Coracle::base)
coracle_compile(coracle_world)

# Whether what clients saw is linearizable: a library, and a program for what processes recorded.
add_library(coracle_linearize_check STATIC
  linearize.c
  linearize_case.c
  linearize_explain.c
  linearize_search.c)
target_include_directories(coracle_linearize_check PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(coracle_linearize_check PUBLIC Coracle::base)
coracle_compile(coracle_linearize_check)

add_executable(coracle-linearize coracle_linearize.c)
target_link_libraries(coracle-linearize PRIVATE coracle_linearize_check PkgConfig::jansson)
coracle_compile(coracle-linearize)
set_target_properties(coracle-linearize PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})

# The simulator itself.
add_library(coracle_sim OBJECT
  bookings_check.c bookings_model.c bookings_request.c
  bursts.c
  ceilings.c
  coracle_sim.c
  crowd.c crowd_check.c crowd_request.c
  deposed.c
  faults.c faults_copy.c faults_loss.c faults_network.c faults_room.c faults_standby.c faults_store.c
  strangers.c
  heap.c
  keyed_changes.c
  late_copies.c
  links.c
  lists.c
  locks.c
  machines.c
  plan.c
  readers.c
  readers_answer.c
  readers_copy.c
  references.c references_check.c
  repairs.c
  lost_directories.c
  restarts.c
  run.c
  serial_ids.c
  simulated.c
  slow_reads.c
  tables.c tables_draw.c tables_model.c
  tokens.c
  upserts.c
  forgetting.c
  workload.c
  workload_answer.c
  workload_ask.c)
target_link_libraries(coracle_sim PUBLIC coracle_world coracle_linearize_check PkgConfig::jansson)
coracle_compile(coracle_sim)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS heap.c)
file(STRINGS heap.c wrapped REGEX "^WRAP")
list(TRANSFORM wrapped REPLACE "^WRAP[^,]*, ([a-z_]+),.*" "LINKER:--wrap=\\1")
target_link_options(coracle_sim INTERFACE ${wrapped})

# coracle-sim has the program's own objects. coracle-sim-marks replaces those whose sources have a mark of
# base/simulated.h. The first mark in a file counts once CMake has run again.
file(GLOB_RECURSE sources ${PROJECT_SOURCE_DIR}/src/*.c)
foreach(source ${sources})
  file(STRINGS ${source} marks REGEX " RARE(_IF)?\\(")
  if(marks)
    list(APPEND marked ${source})
  endif()
endforeach()
add_executable(coracle-sim)
add_executable(coracle-sim-marks ${marked})
target_compile_definitions(coracle-sim-marks PRIVATE CORACLE_MARKS)
target_compile_options(coracle-sim-marks PRIVATE -Og -g1 -w)
set_target_properties(coracle-sim-marks PROPERTIES EXPORT_COMPILE_COMMANDS OFF)
foreach(program coracle-sim coracle-sim-marks)
  target_link_libraries(${program} PRIVATE coracle_sim coracle_invariants)
  coracle_compile(${program})
  set_target_properties(${program} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
endforeach()

coracle_test(NAME sim_first_seeds LABEL sim COMMAND coracle-sim --first 16 --jobs 1)
# The first 200 seeds find nearly every bug of test/mutants/ that the simulator finds at all.
coracle_test(NAME sim_seeds LABEL sim LONG COMMAND coracle-sim --first 200 --jobs 2)
set_tests_properties(sim_seeds PROPERTIES PROCESSORS 2)
foreach(workload stock jobs signups bookings)
  coracle_test(NAME sim_${workload} LABEL sim COMMAND coracle-sim --workload ${workload} --first 3)
  coracle_test(NAME sim_${workload}_long LABEL sim LONG COMMAND coracle-sim --workload ${workload} --seeds 4..12)
endforeach()
coracle_test(NAME sim_standby LABEL sim COMMAND coracle-sim --seeds 2000000..2000002)
coracle_test(NAME sim_standby_long LABEL sim LONG COMMAND coracle-sim --seeds 2000003..2000012)
coracle_test(NAME sim_schemas LABEL sim COMMAND coracle-sim --workload schemas --first 3)
coracle_test(NAME sim_references LABEL sim COMMAND coracle-sim --workload references --first 12)
coracle_test(NAME sim_serial LABEL sim COMMAND coracle-sim --workload serial --first 6)
coracle_test(NAME sim_upserts LABEL sim COMMAND coracle-sim --workload upserts --first 8)
coracle_test(NAME sim_changes LABEL sim COMMAND coracle-sim --workload changes --first 4)
coracle_test(NAME sim_changes_long LABEL sim LONG COMMAND coracle-sim --workload changes --seeds 5..40)
coracle_test(NAME sim_forgetting LABEL sim COMMAND coracle-sim --workload forgetting --first 4)
coracle_test(NAME sim_reads LABEL sim COMMAND coracle-sim --workload reads --first 20)
coracle_test(NAME sim_machines LABEL sim COMMAND coracle-sim --workload machines --first 20)
# In this seed, a standby meets the leaders of two histories in one term.
coracle_test(NAME sim_machines_equal_terms LABEL sim COMMAND coracle-sim --workload machines --seeds 1539..1539)
coracle_test(NAME sim_machines_long LABEL sim LONG COMMAND coracle-sim --workload machines --seeds 21..200)
coracle_test(NAME sim_repairs LABEL sim COMMAND coracle-sim --workload repairs --first 20)
coracle_test(NAME sim_repairs_long LABEL sim LONG COMMAND coracle-sim --workload repairs --seeds 21..300)
# In this seed, a pass finds a copy in the place of the open segment before a look does.
coracle_test(NAME sim_repairs_replaced_segment LABEL sim LONG
  COMMAND coracle-sim --workload repairs --seeds 1799100001870..1799100001870)
coracle_test(NAME sim_directories LABEL sim COMMAND coracle-sim --workload directories --first 20)
coracle_test(NAME sim_directories_long LABEL sim LONG COMMAND coracle-sim --workload directories --seeds 21..400)
coracle_test(NAME sim_links LABEL sim LONG COMMAND coracle-sim --workload links --first 6)
# In this seed, two of five nodes win elections, but have no streams to a majority.
coracle_test(NAME sim_links_leaders_in_turns LABEL sim LONG
  COMMAND coracle-sim --workload links --seeds 1799070255004021..1799070255004021)
coracle_test(NAME sim_tables LABEL sim COMMAND coracle-sim --workload tables --first 1)
# In this seed, a follower loses its streams and returns within one millisecond.
coracle_test(NAME sim_bookings_quick_return LABEL sim LONG
  COMMAND coracle-sim --workload bookings --seeds 1798766843170..1798766843170)
# In this seed, the first frames of a stream arrive after a later stream has brought more entries.
coracle_test(NAME sim_overtaken_stream LABEL sim LONG
  COMMAND coracle-sim --workload jobs --seeds 1799084105003089..1799084105003089)
# In this seed, the older node is one of two voters without disks, so it cannot be upgraded.
coracle_test(NAME sim_older_voter_in_memory LABEL sim LONG
  COMMAND coracle-sim --workload mixed --seeds 1798873662163..1798873662163)
# In this seed, a paused leader hears of an old copy that has recovered meanwhile.
coracle_test(NAME sim_late_report_of_copy LABEL sim LONG
  COMMAND coracle-sim --workload mixed --seeds 1798885234870..1798885234870)
# In this seed, the wipe of a removed node is still due when the restarts around a lock begin.
coracle_test(NAME sim_wipe_due_at_restarts LABEL sim LONG
  COMMAND coracle-sim --workload mixed --seeds 1799031541358..1799031541358)
# In this seed, an acknowledgement arrives after its disk has lost the entry.
coracle_test(NAME sim_acknowledgement_of_lost_entry LABEL sim LONG
  COMMAND coracle-sim --workload stock --seeds 1799500200936..1799500200936)
# In this seed, a delete in parts loses both its reference and its document between two parts.
coracle_test(NAME sim_parts_without_document LABEL sim LONG
  COMMAND coracle-sim --workload references --seeds 1799067613002480..1799067613002480)
# In this seed, a field is renamed while a bulk update of it runs.
coracle_test(NAME sim_rename_during_bulk_update LABEL sim LONG
  COMMAND coracle-sim --workload references --seeds 1799067938003754..1799067938003754)
# In this seed, an idle sole voter keeps space for a drop until it measures its healed disk.
coracle_test(NAME sim_idle_full_disk LABEL sim LONG
  COMMAND coracle-sim --workload signups --seeds 1799065727001262..1799065727001262)
# In this seed, indexes are evicted while their collection is empty.
coracle_test(NAME sim_memory_empty_collection LABEL sim LONG
  COMMAND coracle-sim --workload memory --seeds 1798766343067..1798766343067)
# In this seed, a follower with 2.5 MiB left gets a large write.
coracle_test(NAME sim_memory_large_forward LABEL sim LONG
  COMMAND coracle-sim --workload memory --seeds 1798771519413..1798771519413)
# In this seed, three chunks of a snapshot wait at a follower that builds an index.
coracle_test(NAME sim_memory_waiting_chunks LABEL sim LONG
  COMMAND coracle-sim --workload memory --seeds 1798874058934..1798874058934)
# In this seed, a follower is killed between the writes of a large log frame.
coracle_test(NAME sim_memory_torn_large_frame LABEL sim LONG
  COMMAND coracle-sim --workload memory --seeds 1798892367315..1798892367315)
# In this seed, one batch of deletes changes most leaves that the view of a transaction's checks keeps.
coracle_test(NAME sim_memory_batch_under_view LABEL sim LONG
  COMMAND coracle-sim --workload memory --seeds 1799499570002583..1799499570002583)
coracle_test(NAME sim_marks LABEL sim LONG COMMAND coracle-sim-marks --workload tables,memory --first 24)
coracle_test(NAME sim_same_seed_same_trace LABEL sim LONG
  COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/same_seed.sh $<TARGET_FILE:coracle-sim>)
