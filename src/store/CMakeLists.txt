coracle_room(store
  apply.c
  command.c
  expiring.c
  image.c
  index.c
  member_index.c
  store.c
  table.c
  view.c)
target_link_libraries(coracle_store PUBLIC Coracle::base Coracle::json PRIVATE PkgConfig::libsodium PkgConfig::libxxhash)
