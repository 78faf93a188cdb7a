aspen_module(admin aspen_fleet aspen_revocation TEST_LINKS aspen_node LONG_TESTS "*.Long*")
