aspen_module(daemon aspen_channel aspen_blob TEST_LINKS aspen_node)
