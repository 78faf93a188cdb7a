aspen_module(lab aspen_node aspen_journal
  REPEATS All/ScenarioTest.* RarePaths.AreTakenByRunsThatPass Seeds/CancelInjectionTest.* KvCheckGenerated.*
  LONG_TESTS ExploreRaft.EveryStateIsSafe:ExploreRegion.EveryOrderCloses:Stores/BranchHolds.ForAnHour/*:CrowdTest.LongRun*:RarePaths.Long*)
target_link_libraries(aspen_lab_world PRIVATE aspen_ngtcp2)
