coracle_module(api)
target_link_libraries(coracle_api
  PUBLIC Coracle::base Coracle::http Coracle::replica
  PRIVATE Coracle::console Coracle::csv Coracle::json Coracle::raft Coracle::store PkgConfig::libsodium)
coracle_embed(coracle_api ${PROJECT_SOURCE_DIR}/src/endpoints/openapi.json openapi_json)

file(GLOB moved CONFIGURE_DEPENDS ../auth/*.c ../bulk/*.c ../endpoints/*.c ../query/*.c ../watch/*.c ../write/*.c)
target_sources(coracle_api PRIVATE ${moved})
