# The target aspen_rocksdb: the system's RocksDB, or a pinned release that is linked statically.

option(ASPEN_OWN_ROCKSDB "compile RocksDB instead of using the system's, as the packages do" OFF)
add_library(aspen_rocksdb INTERFACE)
if(NOT ASPEN_OWN_ROCKSDB)
  # Its CMake package would also need the headers of its compression libraries.
  pkg_check_modules(rocksdb QUIET IMPORTED_TARGET rocksdb>=7.8)
  if(NOT rocksdb_FOUND OR (rocksdb_VERSION VERSION_GREATER_EQUAL 8 AND rocksdb_VERSION VERSION_LESS 8.7))
    message(FATAL_ERROR "aspen: RocksDB must be 7.8, or 8.7 or newer. Install it, or pass -DASPEN_OWN_ROCKSDB=ON.")
  endif()
  target_link_libraries(aspen_rocksdb INTERFACE PkgConfig::rocksdb)
  return()
endif()

aspen_source(rocksdb VERSION 9.10.0 LICENCE Apache-2.0 SETTING ASPEN_ROCKSDB_ARCHIVE
  SHA256 fdccab16133c9d927a183c2648bcea8d956fb41eb1df2aacaa73eb0b95e43724
  DEBIAN r/rocksdb/rocksdb_9.10.0.orig.tar.gz
  UPSTREAM https://github.com/facebook/rocksdb/archive/v9.10.0.tar.gz)

# aspen writes its tables without compression, so it needs no further library.
block()
  foreach(off WITH_GFLAGS WITH_LIBURING WITH_TESTS WITH_TOOLS WITH_CORE_TOOLS WITH_BENCHMARK_TOOLS WITH_TRACE_TOOLS
      ROCKSDB_BUILD_SHARED FAIL_ON_WARNINGS CCACHE_FOUND)
    set(${off} OFF CACHE INTERNAL "")
  endforeach()
  set(PORTABLE 1 CACHE INTERNAL "")
  set(USE_RTTI ON CACHE INTERNAL "")
  set(CMAKE_CXX_STANDARD 17)
  set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG -w -ffunction-sections -fdata-sections")
  set(CMAKE_UNITY_BUILD ON)
  set(CMAKE_UNITY_BUILD_BATCH_SIZE 45)
  add_subdirectory(${ASPEN_SOURCES}/rocksdb ${CMAKE_BINARY_DIR}/rocksdb EXCLUDE_FROM_ALL SYSTEM)
endblock()
target_include_directories(aspen_rocksdb SYSTEM INTERFACE ${ASPEN_SOURCES}/rocksdb/include)
target_link_libraries(aspen_rocksdb INTERFACE rocksdb)
