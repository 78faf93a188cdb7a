// A backup that is being restored: its catalogs, and the records of single stores and logs.
//
// Memory: the catalogs' rows. Thread safety: none; the engine thread.
#pragma once

#include "core/backup/backup_reader.h"
#include "core/group/platform.h"
#include "core/modules/blob/entry.h"
#include "core/modules/eventlog/catalog.h"
#include "core/modules/stores/catalog.h"

namespace aspen::restore {

// The modules' names, by which a backup has their records.
inline constexpr const char* kStoresPart = "stores";
inline constexpr const char* kLogsPart = "event_logs";
inline constexpr const char* kBlobsPart = "blobs";
inline constexpr const char* kProgramsPart = "program_groups";
inline constexpr const char* kMembersPart = "restore";
inline bool is_spread(std::string_view part) {
  return part == kStoresPart || part == kLogsPart || part == kBlobsPart;
}

rt::Task<Result<std::unique_ptr<node::BackupReader>>> open_backup(rt::Cx& cx, rt::Lane& lane,
                                                                  node::Platform& platform,
                                                                  std::string location);

// An object's records may break off, and begin again.
struct Record {
  raft::GroupId group = 0;
  bool first = false;
  bool last = false;
  Bytes bytes = {};  // empty after the part's last record
};

// What the backup's default store lists. Blocks.
struct Catalogs {
  Result<> add_row(BytesView key, BytesView value);

  std::map<std::string, stores::Entry> stores;
  std::map<std::string, eventlog::Entry> logs;
  std::map<std::string, blob::Entry, std::less<>> blobs;
};

class Source : public Catalogs {
 public:
  explicit Source(rt::Lane& lane) : lane(lane) {}

  // Reads the default store. `other_row` sees the system keyspace, on the lane.
  using OnRow = std::function<void(BytesView key, BytesView value)>;
  rt::Task<Result<>> open(rt::Cx& cx, node::Platform& platform, std::string location, OnRow other_row = {});
  // Reads only the manifest.
  rt::Task<Result<>> open(rt::Cx& cx, node::Platform& platform, std::string location, const Catalogs& known);
  const node::BackupManifest& manifest() const { return reader_->manifest(); }

  bool has(const char* part) { return reader_->select(part); }
  void select(const char* part) { reader_->select(part); }
  rt::Task<Result<Record>> next(rt::Cx& cx);
  // Checks the records so far against their file's checksum. Requires: select() comes before next().
  rt::Task<Result<>> check_read(rt::Cx& cx);

  rt::Lane& lane;

 private:
  Result<Record> read();

  std::unique_ptr<node::BackupReader> reader_;
  raft::GroupId group_ = 0;
};

// Finds the blobs that the records of stores and logs name by their digests in hex. Blocks.
class Mentions {
 public:
  explicit Mentions(const Source& source) : source_(source) {}
  Result<> add(const Record& record);
  bool has(const std::string& digest) const { return found_.contains(digest); }

 private:
  void scan(BytesView bytes);

  const Source& source_;
  std::set<std::string> found_;
  std::string digits_;  // at the end of what was scanned
  size_t page_bytes_ = 0;
};

}  // namespace aspen::restore
