// Writes a set's changes into the local store, and notices the writes of others.
//
// The position is {seal, hash, revision, cursor, cursor_network, checked, own, wrote_expiries}. Changes that
// do not fit one transaction take several, and the position has no seal until the last.
//
// Invariant: a position with a seal describes the rows at its revision, apart from the writes of others.
#pragma once

#include <span>

#include "layers/mirror/pull.hpp"
#include "layers/mirror/set.hpp"

namespace mirror {

inline constexpr size_t kBatchOperationsMax = 4000;
inline constexpr size_t kBatchBytesMax = 7 * kMiB;

class SetWriter {
 public:
  explicit SetWriter(Pull& pull);

  // The row in the store. Throws kProtocol if the subject cannot have this entry.
  string row_of(string_view key) const;
  // Looks for foreign writes after the revision `checked`. `own` are later revisions that the mirror wrote.
  void guard(uint64_t checked, std::set<uint64_t> own);
  // Throws Reset after a foreign write.
  void check();

  // Copies the blobs of these pins now, so that writing needs nothing from the source.
  void prefetch(const Strings& pins);
  void add(const Change& change);
  // Commits what was added, with these fields of the position.
  void flush(const Json& position);
  // Pins again what others have unpinned.
  void restore_pins();
  // For --replace: removes the local pins that the source lacks.
  void drop_other_pins() const;

 private:
  struct Write {
    string key;
    std::optional<string> value;
  };
  using Writes = std::span<const Write>;

  void commit(Writes writes, const Json& position);
  string pin_name(string_view key) const;
  bool pins_apart() const;
  void apply_apart(Writes writes, bool pinning) const;
  void fetch_blobs(const Strings& pins);
  void fetch_blob(const string& key);

  Pull& pull_;
  const Catalog& catalog_;
  const Subject subject_;
  const std::vector<Area> areas_;
  std::vector<Write> writes_;
  size_t bytes_ = 0;
  size_t pins_ = 0;
  std::set<string> prefetched_;
  std::optional<Tail> guard_;
  std::set<uint64_t> own_;
};

}  // namespace mirror
