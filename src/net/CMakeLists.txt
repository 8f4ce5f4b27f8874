coracle_room(net certificate.c disk_thread.c home.c job.c listener.c log.c machine.c resolver.c serve.c shell.c stream.c udp.c)
target_link_libraries(coracle_net
  PUBLIC Coracle::base Coracle::node
  PRIVATE Coracle::disk Coracle::tls PkgConfig::libsodium PkgConfig::libuv)
