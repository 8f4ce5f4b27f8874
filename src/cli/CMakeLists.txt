coracle_module(cli)
target_link_libraries(coracle_cli PUBLIC Coracle::base)
