set_source_files_properties(main.c PROPERTIES HEADER_FILE_ONLY ON) # the program compiles it, the library does not
coracle_module(cmd)
target_link_libraries(coracle_cmd PUBLIC Coracle::base Coracle::terminal Coracle::client Coracle::offline
  PRIVATE Coracle::api Coracle::compute Coracle::csv Coracle::declarations Coracle::declare Coracle::disk Coracle::filter Coracle::http
    Coracle::join Coracle::json Coracle::loader Coracle::net Coracle::raft Coracle::requests Coracle::schema
    Coracle::store Coracle::tables Coracle::tls Coracle::transfer PkgConfig::jansson PkgConfig::libsodium
    PkgConfig::libutf8proc)

# SQLite's headers alone: `coracle import`, `export` and `sql` load the library when they need it.
target_include_directories(coracle_cmd SYSTEM PRIVATE ${sqlite3_INCLUDE_DIRS})
target_link_libraries(coracle_cmd PRIVATE ${CMAKE_DL_LIBS})

# `coracle demo` needs no file beside the program.
coracle_embed(coracle_cmd ${PROJECT_SOURCE_DIR}/docs/examples/shop.ndjson sample_shop)
