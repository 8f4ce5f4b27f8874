coracle_module(declare)
target_link_libraries(coracle_declare
  PUBLIC Coracle::base Coracle::client Coracle::offline Coracle::requests Coracle::store
  PRIVATE Coracle::declarations Coracle::filter Coracle::json Coracle::schema Coracle::search Coracle::tables
    Coracle::terminal PkgConfig::libsodium)
