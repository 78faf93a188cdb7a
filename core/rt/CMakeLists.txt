aspen_module(rt aspen_base Threads::Threads REPEATS SpinnerTest.ShortWaitsNeedNoSleep)
if(ASPEN_TESTS)
  aspen_file_local(rt_test kHour sleeps)
endif()
