aspen_module(coord aspen_module TEST_LINKS aspen_node)
