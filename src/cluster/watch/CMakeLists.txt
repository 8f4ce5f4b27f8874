coracle_module(watch)
target_link_libraries(coracle_watch
  PUBLIC Coracle::auth Coracle::base Coracle::replica Coracle::store
  PRIVATE Coracle::raft PkgConfig::libsodium)
