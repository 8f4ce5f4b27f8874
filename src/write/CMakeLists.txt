coracle_module(write)
target_link_libraries(coracle_write
  PUBLIC Coracle::api Coracle::base Coracle::json
  PRIVATE Coracle::auth Coracle::http Coracle::replica Coracle::store)
