coracle_module(terminal)
target_link_libraries(coracle_terminal PUBLIC Coracle::base PRIVATE PkgConfig::libutf8proc)
