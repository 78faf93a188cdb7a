aspen_module(lab aspen_node aspen_journal OPTIMIZE_TESTS)  # its tests run simulations
