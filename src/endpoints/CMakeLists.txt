coracle_module(endpoints)
target_link_libraries(coracle_endpoints
  PUBLIC Coracle::api
  PRIVATE Coracle::auth Coracle::base Coracle::bulk Coracle::console Coracle::http Coracle::json Coracle::query
    Coracle::raft Coracle::replica Coracle::store Coracle::watch Coracle::write PkgConfig::libsodium)
coracle_embed(coracle_endpoints ${CMAKE_CURRENT_SOURCE_DIR}/openapi.json openapi_json)
coracle_embed(coracle_endpoints ${PROJECT_SOURCE_DIR}/sdk/js/coracle.js client_js AS_IS)
coracle_embed(coracle_endpoints ${PROJECT_SOURCE_DIR}/sdk/python/coracle/__init__.py client_py AS_IS)
