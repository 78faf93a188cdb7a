aspen_module(store aspen_base aspen_rocksdb REPEATS SmallDisk.*Erased*)
