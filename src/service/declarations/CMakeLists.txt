coracle_module(declarations)
target_link_libraries(coracle_declarations
  PUBLIC Coracle::api Coracle::base Coracle::references Coracle::schema Coracle::store Coracle::tables Coracle::writes
  PRIVATE Coracle::filter Coracle::http Coracle::json Coracle::reads Coracle::replica Coracle::search)
