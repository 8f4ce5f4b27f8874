coracle_module(search)
target_link_libraries(coracle_search
  PUBLIC Coracle::base Coracle::json
  PRIVATE Stemmer::Stemmer)
