aspen_module(store aspen_base aspen_rocksdb ${CMAKE_DL_LIBS} REPEATS SmallDisk.*Erased*)
