coracle_module(replica)
target_link_libraries(coracle_replica
  PUBLIC Coracle::base Coracle::raft Coracle::store
  PRIVATE PkgConfig::libsodium)
