#include "core/store/table_remains.h"

#include <dlfcn.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/sst_file_writer.h>

#include "core/store/rocks_iterator.h"
#include "core/store/table_blocks.h"

namespace aspen::store {
namespace {

// RocksDB does not export its own.
BlockHash find_block_hash() {
  void* library = ::dlopen("libxxhash.so.0", RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);
  return library != nullptr ? reinterpret_cast<BlockHash>(::dlsym(library, "XXH3_64bits")) : nullptr;
}

rocksdb::Status write_table(const rocksdb::Options& options, const std::string& path,
                            const std::vector<TableRow>& rows) {
  rocksdb::SstFileWriter writer({}, options);
  rocksdb::Status status = writer.Open(path);
  for (auto row = rows.begin(); status.ok() && row != rows.end(); ++row)
    status = row->value ? writer.Put(slice(row->key), slice(*row->value)) : writer.Delete(slice(row->key));
  return status.ok() ? writer.Finish() : status;
}

}  // namespace

Result<> TableRemains::copy(rocksdb::DB& db, Holes& holes) {
  std::vector<rocksdb::LiveFileMetaData> files;
  db.GetLiveFilesMetaData(&files);
  for (const rocksdb::LiveFileMetaData& file : files) ASPEN_CHECK(copy(db.GetOptions(), file, holes));
  return {};
}

rocksdb::Options TableRemains::options_for(rocksdb::Options options,
                                           const rocksdb::LiveFileMetaData& file) const {
  if (names_.contains(file.name)) options.env = memory_.get();
  return options;
}

Result<> TableRemains::copy(const rocksdb::Options& options, const rocksdb::LiveFileMetaData& file,
                            Holes& holes) {
  const std::string path = file.db_path + file.name;
  rocksdb::SstFileReader table(options);
  const bool opens = table.Open(path).ok();
  if (opens && table.VerifyChecksum().ok()) return {};
  std::string content;
  (void)rocksdb::ReadFileToString(options.env, path, &content);  // up to an unreadable sector
  if (content.empty()) return {};
  const BlockHash hash = find_block_hash();
  if (hash == nullptr && opens) return {};
  if (hash == nullptr)
    return fail(Code::UNSUPPORTED, "{} has lost its index; install libxxhash 0.8 or newer to read it", path);

  const std::vector<TableRow> rows = leading_rows(content, file.largestkey, hash);
  const bool is_complete = !rows.empty() && rows.back().key == file.largestkey;
  if (rows.empty() || (opens && !is_complete)) return {};  // with its index, the later blocks can be read too
  if (memory_ == nullptr) memory_.reset(rocksdb::NewMemEnv(options.env));
  names_.insert(file.name);
  if (const rocksdb::Status status = write_table(options_for(options, file), path, rows); !status.ok())
    return failure(status, path);
  if (is_complete) return {};
  Bytes& end = holes.ranges[rows.back().key + '\0'];
  end = std::max(end, file.largestkey + '\0');
  return {};
}

}  // namespace aspen::store
