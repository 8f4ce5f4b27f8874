coracle_module(auth)
target_link_libraries(coracle_auth
  PUBLIC Coracle::base Coracle::store
  PRIVATE PkgConfig::libsodium)
