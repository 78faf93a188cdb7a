// The catalog entry of a log, and the frames of the event log subprotocol. docs/reference/wire.md specifies
// the bytes.
#pragma once

#include "core/modules/eventlog/state.h"

namespace aspen::eventlog {

// Programs choose their own group numbers, so logs take random ones from a range where none is likely.
inline constexpr uint64_t kFirstLogGroup = uint64_t{1} << 61;

// The version of the subprotocol that added GuardedWrite.
inline constexpr uint32_t kGuardedWriteVersion = 2;
// The one that added Greet and Append::on_change.
inline constexpr uint32_t kGreetVersion = 3;

inline constexpr codec::Bounds kNodesBounds{.count = 64};
inline constexpr size_t kChunkBytesMax = kStateBytesMax;

// The value of a log's key in the system keyspace.
struct Entry {
  static constexpr uint64_t kKind = 3;
  std::string name;
  Geometry geometry;
  NodeId network;  // another one's after a restore, until the restored node has taken the log over
  // The encoded raft::Config and the settings with which the group began. Never changed, because each founder
  // derives the same first state from them, whenever it starts.
  Bytes founders;
  Settings first_settings;
  Settings settings;          // a copy of the log's own, which may lag
  std::vector<NodeId> nodes;  // that should hold a replica

  uint64_t id() const { return geometry.id; }
  bool places_on(const NodeId& node) const { return std::ranges::count(nodes, node) > 0; }
  static void fields(auto& self, auto& field) {
    field("name", self.name, kNameBounds);
    field("geometry", self.geometry);
    field("network", self.network);
    field("founders", self.founders, {.max = 64u << 10});
    field("first_settings", self.first_settings);
    field("settings", self.settings);
    field("nodes", self.nodes, kNodesBounds);
  }
};

struct Pages {
  static constexpr uint64_t kKind = 1;
  uint64_t number = 0;  // of the first
  Bytes bytes = {};
  static void fields(auto& self, auto& field) {
    field("number", self.number, {.max = kNumberMax});
    field("bytes", self.bytes, {.max = kChunkBytesMax});
  }
};

// A snapshot is Pages, then the State. In a backup, each log's Entry precedes them.
using Chunk = std::variant<Pages, State, Entry>;

struct Read {
  static constexpr uint64_t kKind = 2;
  uint64_t id = 0;  // 0: a reader's first request
  From from = From::offset;
  uint64_t offset = 0;
  WallNs time = 0;  // earlier records are passed over
  std::string cursor = {};
  uint32_t count_max = 0;
  uint64_t page = 0;  // a hint, from the last reply
  bool wait = false;
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("from", self.from, {.max = 4});
    field("offset", self.offset);
    field("time", self.time);
    field("cursor", self.cursor, kNameBounds);
    field("count_max", self.count_max, {.min = 1, .max = kBatchRecordsMax});
    field("page", self.page, {.max = kNumberMax});
    field("wait", self.wait);
  }
};

struct Describe {
  static constexpr uint64_t kKind = 3;
  std::string producer = {};
  bool cursors = false;
  static void fields(auto& self, auto& field) {
    field("producer", self.producer, kNameBounds);
    field("cursors", self.cursors);
  }
};

// Asks for the entry of the named log, or without a name for a page of entries.
struct List {
  static constexpr uint64_t kKind = 4;
  std::string after = {};
  bool stale = false;
  static void fields(auto& self, auto& field) {
    field("after", self.after, kNameBounds);
    field("stale", self.stale);
  }
};

struct Erase {
  static constexpr uint64_t kKind = 5;
  uint64_t id = 0;
  bool force = false;  // without sealing the log, whose leader cannot be found
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("force", self.force);
  }
};

// For a backup: the state, or without `state` up to kChunkPages of the pages [page, end_page).
// The replica keeps its pages for the next request, unless `page` is kNumberMax.
struct Export {
  static constexpr uint64_t kKind = 6;
  uint64_t id = 0;
  bool stale = false;
  bool state = false;
  uint64_t page = 0;
  uint64_t end_page = 0;
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("stale", self.stale);
    field("state", self.state);
    field("page", self.page, {.max = kNumberMax});
    field("end_page", self.end_page, {.max = kNumberMax});
  }
};

// Makes a member open its replica now, and asks how that stands.
struct Probe {
  static constexpr uint64_t kKind = 7;
  uint64_t id = 0;
  static void fields(auto& self, auto& field) { field("id", self.id); }
};

// Asks the leader to remove the caller's replica from the group.
struct Leave {
  static constexpr uint64_t kKind = 8;
  uint64_t id = 0;
  // Instead, to hand over. The next leader does not remember what the caller acknowledged before a power cut.
  bool hand_over = false;
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("hand_over", self.hand_over);
  }
};

// Asks any replica for its copy of a page.
struct Fetch {
  static constexpr uint64_t kKind = 9;
  uint64_t id = 0;
  uint64_t page = 0;
  uint64_t term = 0;  // that the caller has applied
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("page", self.page, {.max = kNumberMax});
    field("term", self.term);
  }
};

// Nobody waits for the reply to the call of this number any more.
struct Cancel {
  static constexpr uint64_t kKind = 10;
  static void fields(auto& /*self*/, auto& /*field*/) {}
};

// A write that only the log `id` may apply. Its group replicates the plain Write.
struct GuardedWrite {
  static constexpr uint64_t kKind = 11;
  uint64_t id = 0;
  Write write = {};
  static void fields(auto& self, auto& field) {
    field("id", self.id, {.min = 1});
    field("write", self.write);
  }
};

// Asks the leader for a recent Write::seen_index. It costs no Raft entry.
struct Greet {
  static constexpr uint64_t kKind = 12;
  static void fields(auto& /*self*/, auto& /*field*/) {}
};

using Request = std::variant<Write, Read, Describe, List, Erase, Export, Probe, Leave, Fetch, Cancel,
                             GuardedWrite, Greet>;

// Null unless the request is a write of either kind.
const Write* write_in(const Request& request);
// Whether an item has Append::on_change, and the write without that field.
bool wants_remarks(const Write& write);
Write without_remarks(Write write);

struct Failed {
  static constexpr uint64_t kKind = 1;
  std::optional<Error> error = {};
  uint64_t revision = 0;
  static void fields(auto& self, auto& field) {
    field("error", self.error);
    field("revision", self.revision);
  }
};

// This member cannot serve the request, and has done nothing.
struct Redirect {
  static constexpr uint64_t kKind = 2;
  std::vector<NodeId> nodes;  // to ask instead, the likeliest first
  std::string reason = {};
  static void fields(auto& self, auto& field) {
    field("nodes", self.nodes, kNodesBounds);
    field("reason", self.reason, {.max = 1024, .text = true});
  }
};

struct Event {
  WallNs time = 0;
  Bytes data;
  static void fields(auto& self, auto& field) {
    field("time", self.time);
    field("data", self.data, {.max = kRecordBytesMax});
  }
};

struct Events {
  static constexpr uint64_t kKind = 4;
  uint64_t id = 0;
  uint64_t offset = 0;  // of the first, or from which to go on
  uint64_t end = 0;     // of the log
  uint64_t page = 0;
  std::vector<Event> events = {};
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("offset", self.offset);
    field("end", self.end);
    field("page", self.page, {.max = kNumberMax});
    field("events", self.events, {.count = kBatchRecordsMax});
  }
};

struct Description {
  static constexpr uint64_t kKind = 5;
  uint64_t id = 0;
  uint64_t first = 0;
  uint64_t end = 0;
  uint64_t bytes = 0;
  Settings settings = {};
  NodeId leader = {};
  std::vector<NodeId> voters = {};
  uint64_t sequence = 0;  // of the producer that was named
  std::vector<CursorRow> cursors = {};
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("first", self.first);
    field("end", self.end);
    field("bytes", self.bytes);
    field("settings", self.settings);
    field("leader", self.leader);
    field("voters", self.voters, kNodesBounds);
    field("sequence", self.sequence);
    field("cursors", self.cursors, {.count = kCursorsMax});
  }
};

struct Entries {
  static constexpr uint64_t kKind = 6;
  std::vector<Entry> entries = {};
  static void fields(auto& self, auto& field) { field("entries", self.entries, {.count = kListPage}); }
};

// An encoded Chunk for Export, a page for Fetch, and empty for Erase and Leave.
struct Data {
  static constexpr uint64_t kKind = 7;
  Bytes bytes = {};
  static void fields(auto& self, auto& field) { field("bytes", self.bytes, {.max = kChunkBytesMax}); }
};

struct Standing {
  static constexpr uint64_t kKind = 8;
  uint64_t peer = 0;  // this replica's incarnation
  Bytes config = {};  // its newest raft::Config, encoded; empty if it has none
  static void fields(auto& self, auto& field) {
    field("peer", self.peer);
    field("config", self.config, {.max = 64u << 10});
  }
};

struct Greeting {
  static constexpr uint64_t kKind = 9;
  uint64_t id = 0;
  uint64_t index = 0;
  bool crowded = false;  // it may soon forget sessions
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("index", self.index);
    field("crowded", self.crowded);
  }
};

using Reply = std::variant<Failed, Redirect, Written, Events, Description, Entries, Data, Standing, Greeting>;

struct Call {
  static constexpr uint64_t kKind = 1;
  uint64_t number = 0;
  std::string name;
  Request request;
  static void fields(auto& self, auto& field) {
    field("number", self.number);
    field("name", self.name, kNameBounds);
    field("request", self.request);
  }
};

struct Answer {
  static constexpr uint64_t kKind = 2;
  uint64_t number = 0;
  Reply reply;
  static void fields(auto& self, auto& field) {
    field("number", self.number);
    field("reply", self.reply);
  }
};

// Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED for the name; PERMISSION_DENIED.
Result<> authorize(const crypto::Membership& who, const std::string& name, const Request& request);
Result<> authorize(const crypto::Membership& who, const std::string& name, const Item& item);

// "log 'orders'", for messages.
std::string title(const std::string& name);
std::unexpected<Error> no_such_log(const std::string& name);
// NOT_FOUND, for a call that names the log `id`.
std::unexpected<Error> deleted_log(const std::string& name, uint64_t id);

// Errors: the reply's own; PROTOCOL if it is of another kind.
template <typename T>
Result<T> expect(Result<Reply> reply) {
  if (!reply) return forward_error(std::move(reply));
  if (auto* wanted = std::get_if<T>(&*reply)) return std::move(*wanted);
  if (auto* elsewhere = std::get_if<Redirect>(&*reply))
    return fail(Code::UNAVAILABLE, "{}", elsewhere->reason);
  return fail(Code::PROTOCOL, "a member answered a request about a log with the wrong kind of reply");
}

}  // namespace aspen::eventlog
