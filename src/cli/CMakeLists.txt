coracle_module(cli)
target_link_libraries(coracle_cli
  PUBLIC Coracle::base PRIVATE Coracle::csv Coracle::disk Coracle::http Coracle::json Coracle::tls PkgConfig::jansson)
