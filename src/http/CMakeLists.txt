coracle_room(http
  authorization.c
  header.c
  message.c
  request.c
  response.c)
target_link_libraries(coracle_http PUBLIC Coracle::base PRIVATE Llhttp::llhttp PkgConfig::libsodium)
