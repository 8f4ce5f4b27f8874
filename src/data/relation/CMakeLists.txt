coracle_module(relation)
target_link_libraries(coracle_relation
  PUBLIC Coracle::base Coracle::compute Coracle::filter Coracle::json Coracle::query Coracle::store
  PRIVATE Coracle::index Coracle::search PkgConfig::libsodium)
