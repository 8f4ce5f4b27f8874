coracle_module(requests)
target_link_libraries(coracle_requests
  PUBLIC Coracle::base Coracle::client Coracle::json Coracle::store Coracle::terminal
  PRIVATE Coracle::filter Coracle::http Coracle::schema
    PkgConfig::libsodium)
