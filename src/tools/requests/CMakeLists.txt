coracle_module(requests)
target_link_libraries(coracle_requests
  PUBLIC Coracle::base Coracle::client Coracle::json Coracle::store
  PRIVATE Coracle::csv Coracle::filter Coracle::http Coracle::offline Coracle::schema Coracle::terminal
    PkgConfig::libsodium)
