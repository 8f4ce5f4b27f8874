coracle_module(offline)
target_link_libraries(coracle_offline PUBLIC Coracle::base Coracle::disk Coracle::store Coracle::json
  PRIVATE PkgConfig::jansson PkgConfig::libsodium)
