aspen_module(rpc aspen_mesh nlohmann_json::nlohmann_json TEST_LINKS aspen_node)
