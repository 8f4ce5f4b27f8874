coracle_module(outbox)
target_link_libraries(coracle_outbox PUBLIC Coracle::base Coracle::raft)
