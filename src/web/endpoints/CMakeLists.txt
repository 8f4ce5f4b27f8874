coracle_module(endpoints)
target_link_libraries(coracle_endpoints
  PUBLIC Coracle::api Coracle::query
  PRIVATE Coracle::auth Coracle::base Coracle::console Coracle::csv Coracle::filter Coracle::http Coracle::json
    Coracle::raft Coracle::replica Coracle::store Coracle::watch PkgConfig::libsodium PkgConfig::libxxhash)
coracle_embed(coracle_endpoints ${CMAKE_CURRENT_SOURCE_DIR}/openapi.json openapi_json)
coracle_embed(coracle_endpoints ${PROJECT_SOURCE_DIR}/sdk/js/coracle.js client_js AS_IS)
coracle_embed(coracle_endpoints ${PROJECT_SOURCE_DIR}/sdk/python/coracle/__init__.py client_py AS_IS)
