coracle_module(clients)
target_link_libraries(coracle_clients
  PUBLIC Coracle::api Coracle::base Coracle::outbox
  PRIVATE Coracle::http Coracle::replica)
