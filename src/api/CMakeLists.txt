coracle_room(api
  access.c
  answer.c
  api.c
  beginning.c
  changes.c
  cluster.c
  csv_export.c
  documents.c
  export.c
  feed.c
  grants.c
  ignored_bodies.c
  import.c
  import_reader.c
  import_table.c
  indexes.c
  leadership.c
  lists.c
  matches.c
  membership.c
  metrics.c
  new_id.c
  page_file.c
  parameters.c
  reads.c
  request.c
  restore.c
  routes.c
  sleepers.c
  slots.c
  tokens.c
  transactions.c
  writes.c)
target_link_libraries(coracle_api
  PUBLIC Coracle::base Coracle::http Coracle::replica
  PRIVATE Coracle::csv Coracle::json Coracle::page PkgConfig::libsodium)
coracle_embed(coracle_api ${PROJECT_SOURCE_DIR}/docs/openapi.json openapi_json)
