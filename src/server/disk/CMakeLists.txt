coracle_module(disk)
target_link_libraries(coracle_disk PUBLIC Coracle::base Coracle::raft PRIVATE PkgConfig::libsodium PkgConfig::libxxhash)
