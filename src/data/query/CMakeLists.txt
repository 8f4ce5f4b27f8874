coracle_module(query)
target_link_libraries(coracle_query
  PUBLIC Coracle::base Coracle::compute Coracle::filter Coracle::index Coracle::json Coracle::search Coracle::store
  PRIVATE PkgConfig::libsodium)
coracle_align(coracle_query)
