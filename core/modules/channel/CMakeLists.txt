aspen_module(channel aspen_mesh aspen_kv nlohmann_json::nlohmann_json TEST_LINKS aspen_node)
