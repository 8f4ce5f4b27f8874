coracle_module(store)
target_link_libraries(coracle_store
  PUBLIC Coracle::base Coracle::index Coracle::json Coracle::search
  PRIVATE Coracle::schema PkgConfig::libsodium PkgConfig::libxxhash)
