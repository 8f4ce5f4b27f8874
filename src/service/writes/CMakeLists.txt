coracle_module(writes)
target_link_libraries(coracle_writes
  PUBLIC Coracle::api Coracle::base Coracle::filter Coracle::json Coracle::reads Coracle::references Coracle::replica
    Coracle::schema Coracle::store Coracle::tables
  PRIVATE Coracle::http Coracle::query Coracle::raft Coracle::relation)
