aspen_module(daemon aspen_channel TEST_LINKS aspen_node)
