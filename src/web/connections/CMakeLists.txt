coracle_module(connections)
target_link_libraries(coracle_connections
  PUBLIC Coracle::api Coracle::base Coracle::outbox
  PRIVATE Coracle::http Coracle::replica)
