# Conversations with the consensus core: every *.txt of this folder is one ctest entry, run by coracle-scenario.

add_executable(coracle-scenario
  coracle_scenario.c
  commands.c
  disks.c
  events.c
  expect.c
  inject.c
  network.c
  script.c
  setting.c
  trace.c
  words.c)
target_link_libraries(coracle-scenario PRIVATE raft_cluster coracle_invariants)
coracle_compile(coracle-scenario)
set_target_properties(coracle-scenario PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})

file(GLOB scripts CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.txt)
list(REMOVE_ITEM scripts ${CMAKE_CURRENT_SOURCE_DIR}/CMakeLists.txt)
foreach(script ${scripts})
  get_filename_component(name ${script} NAME_WE)
  coracle_test(NAME scenario_${name} LABEL scenario COMMAND coracle-scenario ${script})
  # `make check` finds the entry by this, since ctest lists no command until the program is built.
  set_tests_properties(scenario_${name} PROPERTIES REQUIRED_FILES ${script})
endforeach()

coracle_test(NAME scenario_program LABEL scenario
  COMMAND ${CORACLE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/check_program.py $<TARGET_FILE:coracle-scenario>)
set_tests_properties(scenario_program PROPERTIES ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1")
