aspen_module(queue aspen_coord TEST_LINKS aspen_modules)
