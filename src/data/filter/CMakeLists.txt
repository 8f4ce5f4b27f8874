coracle_module(filter)
target_link_libraries(coracle_filter
  PUBLIC Coracle::base Coracle::json
  PRIVATE PkgConfig::libsodium PkgConfig::libutf8proc)
coracle_align(coracle_filter)
