coracle_module(tables)
target_link_libraries(coracle_tables
  PUBLIC Coracle::api Coracle::base Coracle::compute Coracle::filter Coracle::json Coracle::schema
  PRIVATE Coracle::http Coracle::replica Coracle::search Coracle::store)
