coracle_module(schema)
target_link_libraries(coracle_schema
  PUBLIC Coracle::base Coracle::json
  PRIVATE PkgConfig::libsodium PkgConfig::libutf8proc)
