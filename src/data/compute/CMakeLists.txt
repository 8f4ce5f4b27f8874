coracle_module(compute)
target_link_libraries(coracle_compute PUBLIC Coracle::base Coracle::filter Coracle::json)
coracle_align(coracle_compute)
