coracle_module(net)
target_link_libraries(coracle_net
  PUBLIC Coracle::base Coracle::node
  PRIVATE Coracle::disk Coracle::outbox Coracle::raft Coracle::tls PkgConfig::libsodium PkgConfig::libuv)
