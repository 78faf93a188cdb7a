aspen_module(copies aspen_module aspen_group TEST_LINKS aspen_node)
