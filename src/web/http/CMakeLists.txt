coracle_module(http)
target_link_libraries(coracle_http PUBLIC Coracle::base PRIVATE Llhttp::llhttp PkgConfig::libsodium)
