coracle_module(search)
target_link_libraries(coracle_search
  PUBLIC Coracle::base Coracle::index Coracle::json
  PRIVATE Coracle::filter PkgConfig::libsodium PkgConfig::libutf8proc Stemmer::Stemmer)
# A fused multiply-add rounds differently, and scores must be the same on every processor.
target_compile_options(coracle_search PRIVATE -ffp-contract=off)
