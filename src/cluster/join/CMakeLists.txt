coracle_module(join)
target_link_libraries(coracle_join PUBLIC Coracle::base Coracle::raft)
