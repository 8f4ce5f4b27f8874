coracle_module(peers)
target_link_libraries(coracle_peers
  PUBLIC Coracle::base Coracle::join Coracle::outbox Coracle::raft Coracle::replica Coracle::store
  PRIVATE PkgConfig::libsodium)
