coracle_room(json
  check.c
  judge.c
  mistakes.c
  number.c
  order.c
  patch.c
  paths.c
  query.c
  text.c
  tree.c)
target_link_libraries(coracle_json PUBLIC Coracle::base PRIVATE PkgConfig::libsodium PkgConfig::libutf8proc)
