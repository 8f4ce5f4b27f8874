coracle_module(reads)
target_link_libraries(coracle_reads
  PUBLIC Coracle::api Coracle::base Coracle::filter Coracle::query Coracle::relation Coracle::schema Coracle::tables
    PkgConfig::libsodium
  PRIVATE Coracle::auth Coracle::http Coracle::json Coracle::raft Coracle::replica Coracle::search Coracle::store
    PkgConfig::libxxhash)
