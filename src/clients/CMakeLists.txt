coracle_room(clients
  accounts.c
  calls.c
  connections.c
  forward.c
  places.c
  strangers.c)
target_link_libraries(coracle_clients
  PUBLIC Coracle::api Coracle::base Coracle::outbox
  PRIVATE Coracle::http Coracle::replica)
