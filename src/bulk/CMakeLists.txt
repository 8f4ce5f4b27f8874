coracle_module(bulk)
target_link_libraries(coracle_bulk
  PUBLIC Coracle::api Coracle::query
  PRIVATE Coracle::auth Coracle::base Coracle::csv Coracle::http Coracle::json Coracle::replica Coracle::store
    Coracle::write PkgConfig::libsodium PkgConfig::libxxhash)
