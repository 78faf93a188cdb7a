aspen_module(fleet aspen_daemon aspen_actor TEST_LINKS aspen_node)
