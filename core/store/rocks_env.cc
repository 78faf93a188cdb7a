#include "core/store/rocks_env.h"

#include <fcntl.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "core/base/mutant.h"
#include "core/store/bad_sector.h"
#include "core/store/manifest_copy.h"

namespace aspen::store {
namespace {

using rocksdb::IOStatus;

thread_local bool* read_refused = nullptr;  // of this thread's NoDiskWait
thread_local TableAccesses accesses;
thread_local bool keeps_tables = false;

IOStatus refuse_read() {
  *read_refused = true;
  return IOStatus::IOError("not cached");
}

class TableFile final : public rocksdb::FSRandomAccessFile {
 public:
  TableFile(std::string path, int descriptor) : path_(std::move(path)), descriptor_(descriptor) {}
  ~TableFile() override { ::close(descriptor_); }
  TableFile(const TableFile&) = delete;
  TableFile& operator=(const TableFile&) = delete;

  IOStatus Read(uint64_t offset, size_t size, const rocksdb::IOOptions& /*options*/, rocksdb::Slice* result,
                char* scratch, rocksdb::IODebugContext* /*debug*/) const override {
    *result = {scratch, 0};
    ++accesses.all;
    if (read_refused != nullptr) {
      const iovec part{.iov_base = scratch, .iov_len = size};
      if (size > NoDiskWait::kReadBytesMax || ::preadv2(descriptor_, &part, 1, static_cast<off_t>(offset),
                                                        RWF_NOWAIT) != static_cast<ssize_t>(size))
        return refuse_read();
      *result = {scratch, size};
      return IOStatus::OK();
    }
    size_t done = 0;
    while (done < size) {
      const ssize_t count =
          ::pread(descriptor_, scratch + done, size - done, static_cast<off_t>(offset + done));
      if (count == 0) break;
      if (count > 0) done += static_cast<size_t>(count);
      if (count > 0 || errno == EINTR) continue;
      ++accesses.failed;
      return is_bad_sector(errno) ? IOStatus::Corruption("cannot read " + path_, std::strerror(errno))
                                  : IOStatus::IOError("cannot read " + path_, std::strerror(errno));
    }
    *result = {scratch, done};
    return IOStatus::OK();
  }

  IOStatus Prefetch(uint64_t offset, size_t size, const rocksdb::IOOptions& /*options*/,
                    rocksdb::IODebugContext* /*debug*/) override {
    (void)::readahead(descriptor_, static_cast<off_t>(offset), size);
    return IOStatus::OK();
  }

  void Hint(AccessPattern pattern) override {
    const int advice = pattern == kRandom ? POSIX_FADV_RANDOM : POSIX_FADV_NORMAL;
    (void)::posix_fadvise(descriptor_, 0, 0, advice);
  }

 private:
  const std::string path_;
  const int descriptor_;
};

class TableFiles final : public rocksdb::FileSystemWrapper {
 public:
  TableFiles() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "aspen.files"; }

  IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                               rocksdb::IODebugContext* debug) override {
    if (read_refused != nullptr) return refuse_read();
    const int descriptor = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    ++accesses.all;
    accesses.failed += descriptor < 0 ? 1 : 0;
    // RocksDB tells errors apart by its own codes.
    if (descriptor < 0) return FileSystemWrapper::NewRandomAccessFile(path, options, file, debug);
    *file = std::make_unique<TableFile>(path, descriptor);
    return IOStatus::OK();
  }

  IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* file,
                           rocksdb::IODebugContext* debug) override {
    IOStatus status = FileSystemWrapper::NewWritableFile(path, options, file, debug);
    if (status.ok()) copy_if_manifest(path, *file);
    return status;
  }

  IOStatus RenameFile(const std::string& from, const std::string& to, const rocksdb::IOOptions& options,
                      rocksdb::IODebugContext* debug) override {
    IOStatus status = FileSystemWrapper::RenameFile(from, to, options, debug);
    if (status.ok()) publish_manifest_copy(to);
    return status;
  }

  IOStatus DeleteFile(const std::string& path, const rocksdb::IOOptions& options,
                      rocksdb::IODebugContext* debug) override {
    if (keeps_tables && path.ends_with(".sst")) return IOStatus::OK();
    return FileSystemWrapper::DeleteFile(path, options, debug);
  }
};

}  // namespace

const TableAccesses& table_accesses() {
  return accesses;
}

KeptTables::KeptTables() {
  keeps_tables = !ASPEN_MUTANT("store-failed-ingestion-removes-tables");
}

KeptTables::~KeptTables() {
  keeps_tables = false;
}

rocksdb::Env* rocks_env() {
  // Never destroyed: RocksDB's threads may use it while the process exits.
  static rocksdb::Env* const env = rocksdb::NewCompositeEnv(std::make_shared<TableFiles>()).release();
  return env;
}

NoDiskWait::NoDiskWait() {
  read_refused = &refused_;
}

NoDiskWait::~NoDiskWait() {
  read_refused = nullptr;
}

}  // namespace aspen::store
