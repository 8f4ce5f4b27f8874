coracle_module(client)
target_link_libraries(coracle_client
  PUBLIC Coracle::base Coracle::json Coracle::terminal
  PRIVATE Coracle::disk Coracle::http Coracle::tls PkgConfig::jansson PkgConfig::libsodium)
