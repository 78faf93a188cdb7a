// A second copy of RocksDB's manifest, which alone says which tables count and in which order.
//
// MANIFEST.copy is a sequence of records: u32 length, u32 CRC-32C, bytes. The first has the manifest's name,
// and each further one what was appended between two syncs. A record follows its sync, so the intact records
// are a prefix of what the manifest must have. Releases up to 0.4 ignore the file.
//
// Thread safety: as RocksDB's files.
#pragma once

#include <rocksdb/file_system.h>

#include "core/base/error.h"

namespace aspen::store {

// Makes `file`, which is new at `path`, keep the copy if it is a manifest.
void copy_if_manifest(const std::string& path, std::unique_ptr<rocksdb::FSWritableFile>& file);
// Tells that a file was renamed to `path`. A manifest's copy counts once CURRENT names that manifest.
void publish_manifest_copy(const std::string& path);

// Errors: CORRUPT if the manifest in the directory lacks something that its copy has.
Result<> check_manifest(const std::string& directory);
// Writes such a manifest again, and CURRENT if that is damaged. Requires: the store is not open.
void mend_manifest(const std::string& directory);

}  // namespace aspen::store
