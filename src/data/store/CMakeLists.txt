coracle_module(store)
target_link_libraries(coracle_store
  PUBLIC Coracle::base Coracle::index Coracle::json Coracle::search
  PRIVATE PkgConfig::libsodium PkgConfig::libxxhash)
