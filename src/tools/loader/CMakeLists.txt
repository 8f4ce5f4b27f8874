coracle_module(loader)
target_link_libraries(coracle_loader
  PUBLIC Coracle::base Coracle::client Coracle::csv Coracle::json Coracle::terminal
  PRIVATE Coracle::disk Coracle::requests Coracle::schema Coracle::store
    PkgConfig::libsodium PkgConfig::libxxhash)
