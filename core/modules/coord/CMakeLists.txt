aspen_module(coord aspen_module aspen_blob TEST_LINKS aspen_node)
