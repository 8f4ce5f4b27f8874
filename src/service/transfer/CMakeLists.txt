coracle_module(transfer)
target_link_libraries(coracle_transfer
  PUBLIC Coracle::api Coracle::base Coracle::declarations Coracle::query Coracle::store Coracle::tables
    Coracle::writes
  PRIVATE Coracle::auth Coracle::csv Coracle::filter Coracle::http Coracle::json Coracle::reads Coracle::references
    Coracle::relation Coracle::replica Coracle::schema PkgConfig::libsodium PkgConfig::libxxhash)
