coracle_module(api)
target_link_libraries(coracle_api
  PUBLIC Coracle::auth Coracle::base Coracle::http Coracle::json Coracle::replica Coracle::store
  PRIVATE Coracle::raft Coracle::watch PkgConfig::libsodium PkgConfig::libxxhash)
