coracle_module(json)
target_link_libraries(coracle_json PUBLIC Coracle::base PRIVATE PkgConfig::libsodium)
