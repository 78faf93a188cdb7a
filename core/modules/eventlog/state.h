// The replicated state of one log, and the commands that change it. The full pages are not part of it.
//
// Every write of a node carries that node's session and a sequence number. The state keeps the outcomes of
// each session's last write, so a retry after a lost reply or a change of leader is applied once.
//
// Thread safety: none. No I/O.
#pragma once

#include "core/module/access.h"
#include "core/module/codec.h"
#include "core/modules/eventlog/pages.h"

namespace aspen::eventlog {

inline constexpr codec::Bounds kNameBounds{.max = module::kNameBytesMax, .text = true};

// In a command, 0 leaves a value unchanged, as in LogOptions. In a state, 0 means no limit.
struct Settings : LogOptions {
  // These, after `changes`.
  Settings with(const LogOptions& changes) const;
  static Settings of_new_log(const LogOptions& options);
  bool operator==(const Settings& other) const;
  static void fields(auto& self, auto& field) {
    field("replicas", self.replicas, {.max = kReplicasMax});
    field("durability", self.durability, {.max = 3});
    field("sync_interval", self.sync_interval, {.max = kSyncIntervalMax});
    field("age_max", self.age_max);
    field("records_max", self.records_max);
    field("bytes_max", self.bytes_max);
  }
};

// What becomes of an append with a duplicate that differs from its original.
enum class ChangedResend : uint8_t {
  skip = 0,
  refuse = 1,
  refuse_renumbered = 2,  // the originals may have had other numbers
};

struct Append {
  static constexpr uint64_t kKind = 1;
  uint32_t count = 0;
  Bytes records;  // each after its length
  std::optional<uint64_t> expected_offset = {};
  std::string producer = {};
  uint64_t sequence = 0;
  codec::Added<ChangedResend> on_change = {};  // asks the leader for a Remark; it is not replicated
  static void fields(auto& self, auto& field) {
    field("count", self.count, {.max = kBatchRecordsMax});
    field("records", self.records, {.max = kRecordBytesMax + 4 * kBatchRecordsMax});
    field("expected_offset", self.expected_offset);
    field("producer", self.producer, kNameBounds);
    field("sequence", self.sequence, {.max = UINT64_MAX - kBatchRecordsMax});
    field("on_change", self.on_change, {.max = 2});
  }
};

struct SetCursor {
  static constexpr uint64_t kKind = 2;
  std::string name;
  std::optional<uint64_t> offset = {};  // none: erases it
  static void fields(auto& self, auto& field) {
    field("name", self.name, kNameBounds);
    field("offset", self.offset);
  }
};

struct Trim {
  static constexpr uint64_t kKind = 3;
  uint64_t before = 0;
  static void fields(auto& self, auto& field) { field("before", self.before); }
};

struct Configure : Settings {
  static constexpr uint64_t kKind = 4;
};

// Gives the first record of a log that has had none this offset. From cluster version 5 on.
struct BeginAt {
  static constexpr uint64_t kKind = 5;
  uint64_t offset = 0;
  static void fields(auto& self, auto& field) { field("offset", self.offset, {.max = kNumberMax / 2}); }
};

using Item = std::variant<Append, SetCursor, Trim, Configure, BeginAt>;

struct Write {
  static constexpr uint64_t kKind = 1;
  uint64_t session = 0;
  uint64_t sequence = 0;
  // An index that log `seen_id` had applied before this write was first sent. If no session that was used
  // after it has been forgotten, an unknown session cannot have applied this write.
  uint64_t seen_id = 0;
  uint64_t seen_index = 0;
  std::vector<Item> items = {};
  static void fields(auto& self, auto& field) {
    field("session", self.session);
    field("sequence", self.sequence, {.min = 1});
    field("seen_id", self.seen_id);
    field("seen_index", self.seen_index);
    field("items", self.items, {.count = kWriteItemsMax});
  }
};

// Drops what is before `base`. Finding that mark needs the disk, so the leader does it and proposes this.
struct Release {
  static constexpr uint64_t kKind = 2;
  Mark base;
  uint64_t settings_index = 0;  // ignored if the settings have changed since
  static void fields(auto& self, auto& field) {
    field("base", self.base);
    field("settings_index", self.settings_index);
  }
};

// Ends the log, before its catalog entry is removed.
struct Seal {
  static constexpr uint64_t kKind = 3;
  static void fields(auto& /*self*/, auto& /*field*/) {}
};

using Command = std::variant<Write, Release, Seal>;

// Of one item.
struct Outcome : Appended {
  enum class Verdict : uint8_t {
    done,
    wrong_offset,
    beyond_end,
    too_many_cursors,
    other_durability,
    malformed
  };
  Verdict verdict = Verdict::done;
  static void fields(auto& self, auto& field) {
    field("verdict", self.verdict, {.max = 5});
    field("offset", self.offset);
    field("records", self.records);
    field("duplicates", self.duplicates);
    field("end", self.end);
  }
};

// What the leader has found out about an append with a producer.
enum class Remark : uint8_t {
  none = 0,
  changed = 1,     // a duplicate differs from its original
  uncompared = 2,  // the originals cannot be found
  forgotten = 3,   // the log may have forgotten the producer, and so have stored duplicates
};

struct Written {
  static constexpr uint64_t kKind = 3;
  uint64_t id = 0;
  uint64_t index = 0;
  // Empty if the write was refused: its session may have been forgotten, or has gone on.
  std::vector<Outcome> outcomes = {};
  codec::Added<std::vector<Remark>> remarks = {};  // one for each item
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("index", self.index);
    field("outcomes", self.outcomes, {.count = kWriteItemsMax});
    field("remarks", self.remarks, {.max = 3, .count = kWriteItemsMax});
  }
};

struct CursorRow : Cursor {
  static void fields(auto& self, auto& field) {
    field("name", self.name, kNameBounds);
    field("offset", self.offset);
  }
};

struct ProducerRow {
  std::string name;
  uint64_t sequence = 0;
  uint64_t run = 0;  // so many of its last records have consecutive numbers and offsets
  uint64_t end = 0;  // the offset after them
  static void fields(auto& self, auto& field) {
    field("name", self.name, kNameBounds);
    field("sequence", self.sequence);
    field("run", self.run);
    field("end", self.end);
  }
};

struct SessionRow {
  uint64_t id = 0;
  uint64_t sequence = 0;
  uint64_t index = 0;  // of its last write
  std::vector<Outcome> outcomes = {};
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("sequence", self.sequence);
    field("index", self.index);
    field("outcomes", self.outcomes, {.count = kWriteItemsMax});
  }
};

struct State {
  static constexpr uint64_t kKind = 2;
  Geometry geometry;
  Settings settings;
  uint64_t settings_index = 0;
  uint64_t applied = 0;
  uint64_t term = 0;    // of that entry
  Bytes restored = {};  // this replica's last raft::SnapshotMeta, encoded
  bool sealed = false;
  uint64_t first = 0;  // the oldest offset that may be read; at or after `base`
  Mark base = {};
  Tail tail = {};
  uint64_t forgotten_index = 0;           // the last write of a session that was forgotten
  std::vector<SessionRow> sessions = {};  // these three are sorted
  std::vector<ProducerRow> producers = {};
  std::vector<CursorRow> cursors = {};

  // Returns an encoded Written for a Write, unless the log is sealed; otherwise nothing. What is no command
  // changes nothing. Requires: `applied` is the command's index.
  Bytes apply(BytesView command, WallNs time, std::vector<Page>& sealed_pages);

  uint64_t first_page() const { return geometry.page_of(base.position); }
  uint64_t end_page() const { return geometry.page_of(tail.end.position); }
  uint64_t sequence_of(const std::string& producer) const;
  // Empty for an unknown producer.
  ProducerRow producer_row(const std::string& producer) const;
  // How many of the records are duplicates, and the offset of the first original.
  Appended duplicates_in(const Append& append) const;
  std::optional<uint64_t> offset_of(const std::string& cursor) const;
  // Whether a decoded state is one that apply() could have made.
  bool is_consistent() const;

  static void fields(auto& self, auto& field) {
    field("geometry", self.geometry);
    field("settings", self.settings);
    field("settings_index", self.settings_index);
    field("applied", self.applied, {.max = kNumberMax - 1});
    field("term", self.term);
    field("restored", self.restored, {.max = 1u << 20});
    field("sealed", self.sealed);
    field("first", self.first);
    field("base", self.base);
    field("tail", self.tail);
    field("forgotten_index", self.forgotten_index);
    field("sessions", self.sessions, {.count = kSessionsMax});
    field("producers", self.producers, {.count = kProducersMax});
    field("cursors", self.cursors, {.count = kCursorsMax});
  }
};

}  // namespace aspen::eventlog
