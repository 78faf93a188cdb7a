aspen_module(store aspen_base RocksDB::rocksdb-shared REPEATS SmallDisk.*Erased*)
