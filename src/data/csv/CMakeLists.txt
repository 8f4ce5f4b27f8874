coracle_module(csv)
target_link_libraries(coracle_csv PUBLIC Coracle::base Coracle::json Coracle::schema PRIVATE PkgConfig::libutf8proc)
