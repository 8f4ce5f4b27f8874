coracle_module(base)
