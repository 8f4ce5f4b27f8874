coracle_module(offline)
target_link_libraries(coracle_offline PUBLIC Coracle::base Coracle::disk Coracle::json Coracle::raft Coracle::store
  PRIVATE Coracle::auth Coracle::csv)
