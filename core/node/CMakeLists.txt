aspen_module(node aspen_backup aspen_modules)
if(ASPEN_TESTS)
  # The longest test by far, so it starts first.
  set_tests_properties(node PROPERTIES COST 200)
endif()
