aspen_module(lab aspen_node aspen_journal
  LONG_TESTS ExploreRaft.EveryStateIsSafe:ExploreRegion.EveryOrderCloses:Stores/BranchHolds.ForAnHour/*)
