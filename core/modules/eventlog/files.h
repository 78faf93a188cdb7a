// The files of one replica, in a directory that all of a node's logs share.
//
//   ID-N.pages            segment N: full pages at fixed places
//   ID.0.state, ID.1.state  two copies of the last checkpoint
//   ID.left               this node must not found the log's group (again)
//
// The copies are overwritten one after the other, so a crash or a flipped bit leaves one intact, and a
// checkpoint needs no new space. Pages from the checkpoint's end on mean nothing: the Raft log rewrites them.
//
// Errors: OVERLOADED if a write failed, which may be tried again; IO if a sync failed, and from then on.
// Thread safety: one call at a time. Blocks on the disk.
#pragma once

#include <map>
#include <set>

#include "core/journal/directory.h"
#include "core/modules/eventlog/state.h"

namespace aspen::eventlog {

inline constexpr const char* kFolder = "logs";

class Files {
 public:
  static Result<std::unique_ptr<Files>> open(std::shared_ptr<journal::Directory> directory, uint64_t id);
  // The same without listing the directory. `names` has all files of the log, and may have others.
  static std::unique_ptr<Files> open(std::shared_ptr<journal::Directory> directory, uint64_t id,
                                     const std::vector<std::string>& names);
  // The names of the files, by id.
  using Names = std::map<uint64_t, std::vector<std::string>>;
  static Result<Names> list(const journal::Directory& directory);
  static bool has_checkpoint(const std::vector<std::string>& names);

  bool has_pages() const { return !segments_.empty(); }
  bool has_left() const { return names_.contains(name(".left")); }
  Result<> mark_left();
  // Removes all files but the mark of mark_left(), and with `whole` that too.
  Result<> erase(bool whole);

  struct Checkpoint {
    std::optional<State> state;        // from the newest intact copy
    std::vector<std::string> damaged;  // names of the others that are not intact
  };
  // Errors: UNSUPPORTED, IO.
  Result<Checkpoint> read_checkpoint();
  // Makes a checkpoint that was just read durable in both copies.
  Result<> confirm(const Checkpoint& checkpoint);
  // Syncs the pages, then both copies. `state` is an encoded State.
  Result<> write_checkpoint(BytesView state);

  Result<> write_pages(const Geometry& geometry, uint64_t number, BytesView pages);
  Result<> sync_pages();
  // Until the next read. Files that were written stay open until sync_pages().
  void close_read_file() { reading_ = {}; }
  // Errors: CORRUPT naming the file, with `number` as Error::revision; IO.
  Result<Page> read_page(const Geometry& geometry, uint64_t number);
  // Removes the segments that end at or before this page.
  Result<> remove_before(const Geometry& geometry, uint64_t number);

 private:
  Files(std::shared_ptr<journal::Directory> directory, uint64_t id)
      : directory_(std::move(directory)), id_(id) {}

  std::string name(std::string_view suffix) const;
  std::string segment_name(uint64_t segment) const;
  Result<std::unique_ptr<journal::File>> open_or_create(const std::string& name, bool exists);
  Result<> durable(Result<> synced);

  std::shared_ptr<journal::Directory> directory_;
  const uint64_t id_;
  std::set<uint64_t> segments_;
  std::set<std::string> names_;                                  // of the other files
  std::map<uint64_t, std::unique_ptr<journal::File>> unsynced_;  // by segment
  std::pair<uint64_t, std::unique_ptr<journal::File>> reading_;
  bool names_synced_ = false;
  int next_copy_ = 0;  // the other one is durable
  std::optional<Error> failure_;
};

// Checks every checkpoint and every page that is kept, for `aspen verify`. Returns the number of logs.
// Errors: CANCELLED when `stop` says so; IO.
Result<uint64_t> verify_files(const std::shared_ptr<journal::Directory>& directory,
                              const std::function<void(const Error&)>& problem,
                              const std::function<bool()>& stop);

}  // namespace aspen::eventlog
