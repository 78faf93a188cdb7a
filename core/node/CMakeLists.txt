aspen_module(node aspen_backup aspen_modules LONG_TESTS Mending.Long*
  REPEATS HoldingsTest.WhatOnly* GroupsTest.ANodeWhose* GroupsTest.OnlyWho* MembersTest.Nobody* MembersTest.*Removed*)
if(ASPEN_TESTS)
  # The longest test by far, so it starts first.
  set_tests_properties(node PROPERTIES COST 200)
endif()
