# `make bench NAME=turns`: a node in one process, without a network.
add_executable(coracle-bench-turns host.c turns.c)
target_link_libraries(coracle-bench-turns PRIVATE Coracle::node Coracle::http Coracle::base)
coracle_compile(coracle-bench-turns)
set_target_properties(coracle-bench-turns PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})

# No turn of a node may take more units of work than it has, whatever it is asked for.
coracle_test(NAME turns LABEL bench LONG COMMAND coracle-bench-turns 5000 1)

# `make bench NAME=validator`: the schema validator alone.
add_executable(coracle-bench-validator validator.c)
target_link_libraries(coracle-bench-validator PRIVATE Coracle::schema)
coracle_compile(coracle-bench-validator)
set_target_properties(coracle-bench-validator PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})

# `make bench`: Coracle beside the ceilings, Redis and etcd.
add_executable(coracle-ceiling ceiling.c)
target_link_libraries(coracle-ceiling PRIVATE Coracle::base Llhttp::llhttp PkgConfig::jansson PkgConfig::libuv)
coracle_compile(coracle-ceiling)
set_target_properties(coracle-ceiling PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})

# Shows that the comparison still runs. It judges no figure. A change of leader would fail it, so the long election
# timeout keeps a slow machine from causing one.
coracle_test(NAME bench_smoke LABEL bench LONG COMMAND ${CORACLE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/compare.py
  $<TARGET_FILE:coracle> $<TARGET_FILE:coracle-ceiling> --only writes,way,reads,patches,checks,import,snapshot
  --without redis,etcd --rounds 1 --seconds 0.05 --connections 4 --documents 2000 --few-documents 100)
set_tests_properties(bench_smoke PROPERTIES ENVIRONMENT CORACLE_ELECTION_TIMEOUT_MS=60000)

# Shows that each row of `make bench NAME=previous` still runs, with this program on both sides. It judges no figure.
coracle_test(NAME bench_previous_smoke LABEL bench LONG COMMAND ${CORACLE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/previous.py
  $<TARGET_FILE:coracle> --beside $<TARGET_FILE:coracle> --documents 1000 --rounds 1 --work 0.02 --tolerance inf)
# Checks its verdicts on given ratios.
coracle_test(NAME bench_previous_verdicts LABEL bench LONG
  COMMAND ${CORACLE_PYTHON} -B -m doctest ${CMAKE_CURRENT_SOURCE_DIR}/previous.py)
