coracle_module(index)
target_link_libraries(coracle_index PUBLIC Coracle::base Coracle::filter Coracle::json)
