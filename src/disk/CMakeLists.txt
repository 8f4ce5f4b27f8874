coracle_room(disk
  data_dir.c
  disk.c
  files.c
  log.c
  log_load.c
  log_read.c
  meta.c
  secret.c
  snapshot.c
  start.c)
target_link_libraries(coracle_disk PUBLIC Coracle::base Coracle::raft PRIVATE PkgConfig::libxxhash)
