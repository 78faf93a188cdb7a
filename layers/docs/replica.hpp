// This node's copy of a stored document, and the writes to it.
//
// A write merges its changes into the copy, which checks them, and commits only if the record is unchanged.
// So each change was checked against all before it, whichever nodes wrote those. After a conflict the copy
// takes the others' chunks and commits again, with the same snapshot if it made one.
//
// Invariant: between calls, the copy is absent or equals the store at the record's revision.
// Thread safety: none; Cache lends it to one call at a time.
#pragma once

#include "layers/docs/record.hpp"

namespace layers::docs {

class Replica {
 public:
  // Changes the copy, and returns the chunks that it added.
  using Edit = std::function<std::string(Automerge&)>;
  enum class Mode {
    kEdit,     // creates the document if the edit adds something
    kCreate,   // creates it in any case
    kCompact,  // writes a snapshot
    kRewrite,  // writes a snapshot that readers must load
  };

  Replica(const std::string& prefix, const std::string& name) : name_(name), keys_(prefix, name) {}

  // Brings the copy up to date. Without a stored document, it is empty. `id` is as in check_id.
  void read(const aspen::PluginCall& call, const std::string& id);
  // Returns how many changes were new. `edit` may run again.
  uint64_t write(const aspen::PluginCall& call, const std::string& id, Mode mode, const Edit& edit);

  bool exists() const { return revision_ != 0; }
  // Errors: kNotFound.
  Json info() const;
  const Summary& summary() const { return summary_; }
  // Requires: read() or write() has succeeded in this call.
  Automerge& document() { return *document_; }
  // A measure of its memory.
  uint64_t weight() const { return summary_.operations + summary_.changes + record_.snapshot_bytes / 16; }

 private:
  struct Snapshot {
    std::string bytes;
    Record covered;  // as it was when the snapshot was made
  };

  void forget();
  void load(const aspen::PluginCall& call);
  bool catch_up(const aspen::PluginCall& call);
  std::vector<aspen::Entry> scan_from(const aspen::PluginCall& call, const std::string& start) const;
  bool take(const std::vector<aspen::Entry>& entries, bool whole);
  bool matches_record() const;

  bool commit(const aspen::PluginCall& call, const std::string& added, Mode mode);
  std::optional<Snapshot> snapshot_for(const aspen::PluginCall& call, size_t added_bytes, bool needed);
  bool try_commit(const aspen::PluginCall& call, std::string_view chunk,
                  const std::optional<Snapshot>& snapshot, bool new_epoch);

  const std::string name_;
  const Keys keys_;
  std::optional<Automerge> document_;
  Summary summary_;
  Record record_;
  uint64_t revision_ = 0;       // of the record; 0: there is none
  uint64_t compact_after_ = 0;  // a chunk number; delays the next attempt after one that failed
};

}  // namespace layers::docs
