aspen_module(raft aspen_base aspen_rt aspen_journal)
if(ASPEN_TESTS)
  aspen_file_local(raft_test options_of)
endif()
