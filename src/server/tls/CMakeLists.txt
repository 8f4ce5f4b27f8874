# OpenSSL's headers alone: library.c loads it when it is needed.
coracle_module(tls)
target_include_directories(coracle_tls SYSTEM PRIVATE ${libssl_INCLUDE_DIRS})
target_link_libraries(coracle_tls PUBLIC Coracle::base PRIVATE Coracle::disk ${CMAKE_DL_LIBS})
