coracle_module(references)
target_link_libraries(coracle_references
  PUBLIC Coracle::api Coracle::base Coracle::query Coracle::replica Coracle::schema Coracle::store Coracle::tables
  PRIVATE Coracle::auth Coracle::json Coracle::raft Coracle::reads)
