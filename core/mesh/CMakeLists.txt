aspen_module(mesh aspen_module TEST_LINKS aspen_node)
