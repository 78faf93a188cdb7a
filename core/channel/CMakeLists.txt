aspen_module(channel aspen_mesh TEST_LINKS aspen_node)
