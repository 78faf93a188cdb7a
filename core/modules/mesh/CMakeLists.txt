aspen_module(mesh aspen_module nlohmann_json::nlohmann_json TEST_LINKS aspen_node)
