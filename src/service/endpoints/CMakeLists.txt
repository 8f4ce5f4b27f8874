coracle_module(endpoints)
target_link_libraries(coracle_endpoints
  PUBLIC Coracle::api Coracle::declarations Coracle::reads Coracle::writes
  PRIVATE Coracle::auth Coracle::base Coracle::console Coracle::filter Coracle::http Coracle::json Coracle::query
    Coracle::raft Coracle::references Coracle::relation Coracle::replica Coracle::store Coracle::tables
    Coracle::transfer Coracle::watch PkgConfig::libsodium)
coracle_embed(coracle_endpoints ${CMAKE_CURRENT_SOURCE_DIR}/openapi.json openapi_json)

# Each client is served as one file.
foreach(main js/coracle.js python/coracle/__init__.py)
  set(main ${PROJECT_SOURCE_DIR}/sdk/${main})
  cmake_path(GET main PARENT_PATH folder)
  string(REGEX MATCH "[a-z]+$" language ${main})
  file(GLOB sources CONFIGURE_DEPENDS ${folder}/*.${language} ${folder}/src/*.${language})
  set(joined ${CMAKE_CURRENT_BINARY_DIR}/client.${language})
  set(script ${PROJECT_SOURCE_DIR}/cmake/join_sources.cmake)
  add_custom_command(OUTPUT ${joined} COMMAND ${CMAKE_COMMAND} -DINPUT=${main} -DOUTPUT=${joined} -P ${script}
    DEPENDS ${sources} ${script} VERBATIM)
  coracle_embed(coracle_endpoints ${joined} client_${language} AS_IS)
endforeach()
