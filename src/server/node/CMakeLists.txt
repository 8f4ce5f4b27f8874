coracle_module(node)
target_link_libraries(coracle_node
  PUBLIC Coracle::api Coracle::base Coracle::outbox
  PRIVATE Coracle::connections Coracle::endpoints Coracle::join Coracle::peers Coracle::raft Coracle::replica
    Coracle::store PkgConfig::libxxhash)
