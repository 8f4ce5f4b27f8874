coracle_room(replica
  evicted.c
  expiry.c
  reads.c
  replica.c
  snapshot.c)
target_link_libraries(coracle_replica
  PUBLIC Coracle::base Coracle::raft Coracle::store
  PRIVATE Coracle::disk)
