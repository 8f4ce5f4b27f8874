coracle_module(json)
target_link_libraries(coracle_json PUBLIC Coracle::base PRIVATE PkgConfig::libsodium PkgConfig::libutf8proc)
coracle_align(coracle_json)
