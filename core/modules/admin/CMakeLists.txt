aspen_module(admin aspen_daemon aspen_revocation TEST_LINKS aspen_node LONG_TESTS "*.Long*")
