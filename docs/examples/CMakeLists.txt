# The examples in C as a project of their own, with an installed Coracle:
#
#     cmake -S docs/examples -B counter-build -DCMAKE_PREFIX_PATH=PREFIX && cmake --build counter-build

cmake_minimum_required(VERSION 3.18)
project(Counter LANGUAGES C)

find_package(CoracleRaft 0.1 REQUIRED)
add_executable(counter counter.c)
target_link_libraries(counter PRIVATE CoracleRaft::raft)
add_executable(ledger ledger.c)
target_link_libraries(ledger PRIVATE CoracleRaft::raft)
