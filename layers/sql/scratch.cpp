#include "layers/sql/scratch.hpp"

#include <cstring>

namespace sql {
namespace {

constexpr size_t kBlockBytes = 64 << 10;

struct ScratchFile : sqlite3_file {
  // Calls `each(bytes in a block, offset in the request, count)`.
  template <class Each>
  void visit(size_t offset, size_t count, Each each) {
    for (size_t done = 0; done < count;) {
      const size_t within = (offset + done) % kBlockBytes,
                   part = std::min(count - done, kBlockBytes - within);
      each(&blocks[(offset + done) / kBlockBytes][within], done, part);
      done += part;
    }
  }

  Query* payer;
  std::vector<std::string> blocks{};
  size_t size = 0;
};

ScratchFile& scratch(sqlite3_file* file) {
  return *static_cast<ScratchFile*>(file);
}

int read_scratch(sqlite3_file* file, void* out, int amount, sqlite3_int64 at) {
  const auto offset = static_cast<size_t>(at), wanted = static_cast<size_t>(amount);
  const size_t count = std::min(wanted, scratch(file).size - std::min(offset, scratch(file).size));
  scratch(file).visit(offset, count, [&](char* bytes, size_t done, size_t part) {
    std::memcpy(static_cast<char*>(out) + done, bytes, part);
  });
  std::memset(static_cast<char*>(out) + count, 0, wanted - count);
  return count == wanted ? SQLITE_OK : SQLITE_IOERR_SHORT_READ;
}

int write_scratch(sqlite3_file* file, const void* in, int amount, sqlite3_int64 at) {
  ScratchFile& own = scratch(file);
  const auto offset = static_cast<size_t>(at), count = static_cast<size_t>(amount);
  try {
    while (own.blocks.size() * kBlockBytes < offset + count) {
      own.blocks.emplace_back(kBlockBytes, '\0');
      own.payer->charge(kBlockBytes);
    }
  } catch (const std::exception&) {
    own.payer->failure = std::current_exception();
    return SQLITE_FULL;
  }
  own.size = std::max(own.size, offset + count);
  own.visit(offset, count, [&](char* bytes, size_t done, size_t part) {
    std::memcpy(bytes, static_cast<const char*>(in) + done, part);
  });
  return SQLITE_OK;
}

constexpr sqlite3_io_methods make_scratch_methods() {
  sqlite3_io_methods methods{};
  methods.iVersion = 1;
  methods.xClose = [](sqlite3_file* file) {
    scratch(file).payer->release(scratch(file).blocks.size() * kBlockBytes);
    std::destroy_at(&scratch(file));
    return SQLITE_OK;
  };
  methods.xRead = read_scratch;
  methods.xWrite = write_scratch;
  methods.xTruncate = [](sqlite3_file* file, sqlite3_int64 size) {
    scratch(file).size = std::min(scratch(file).size, static_cast<size_t>(size));
    return SQLITE_OK;
  };
  methods.xFileSize = [](sqlite3_file* file, sqlite3_int64* size) {
    *size = static_cast<sqlite3_int64>(scratch(file).size);
    return SQLITE_OK;
  };
  methods.xSync = methods.xLock = methods.xUnlock = [](sqlite3_file*, int) { return SQLITE_OK; };
  methods.xCheckReservedLock = [](sqlite3_file*, int* held) { return *held = 0, SQLITE_OK; };
  methods.xFileControl = [](sqlite3_file*, int, void*) { return SQLITE_NOTFOUND; };
  methods.xSectorSize = methods.xDeviceCharacteristics = [](sqlite3_file*) { return 0; };
  return methods;
}
constexpr sqlite3_io_methods kScratchMethods = make_scratch_methods();

}  // namespace

thread_local Query* scratch_payer = nullptr;

const char* scratch_file_system() {
  static sqlite3_vfs system = [] {
    sqlite3_vfs made = *sqlite3_vfs_find(nullptr);  // for the clock and for randomness
    made.zName = "aspen-sql";
    made.szOsFile = sizeof(ScratchFile);
    made.xOpen = [](sqlite3_vfs*, const char* name, sqlite3_file* file, int flags, int* granted) {
      file->pMethods = nullptr;
      if (name != nullptr || scratch_payer == nullptr) return SQLITE_CANTOPEN;
      new (file) ScratchFile{{&kScratchMethods}, scratch_payer};
      if (granted != nullptr) *granted = flags;
      return SQLITE_OK;
    };
    made.xDelete = [](sqlite3_vfs*, const char*, int) { return SQLITE_IOERR_DELETE; };
    made.xAccess = [](sqlite3_vfs*, const char*, int, int* exists) { return *exists = 0, SQLITE_OK; };
    return made;
  }();
  [[maybe_unused]] static const int registered = sqlite3_vfs_register(&system, 0);
  return system.zName;
}

}  // namespace sql
