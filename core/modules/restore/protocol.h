// The row of a cluster's restore, and the frames of the restore subprotocol (docs/reference/wire.md).
//
//   sender:  Receive, the records of one store or log, an empty frame
//   member:  a Reply to each of those frames; the last one once the object has its group
#pragma once

#include "core/module/access.h"
#include "core/module/area.h"
#include "core/module/codec.h"
#include "core/module/pipe.h"

namespace aspen::restore {

inline constexpr size_t kRecordsAhead = 4;
inline constexpr module::Pipe::Limits kPipeLimits{kRecordsAhead + 2, module::kBackupRecordBytesMax};
inline constexpr size_t kTransfersMax = 8;                       // that a member takes at once
inline constexpr DurationNs kRecordTime = 600 * kSecond;         // for a member's reply
inline constexpr DurationNs kSenderTime = 7 * 86'400 * kSecond;  // it puts the blobs before the last frame
inline constexpr DurationNs kStepTime = 30 * kSecond;            // for any other use of the cluster
inline constexpr size_t kWaitingBytesMax = 1024;

// Of a cluster whose members take its backup while they run.
struct Founding {
  static constexpr uint64_t kKind = 1;
  NodeId founder;
  Bytes backup;  // the fingerprint of its state
  bool done = false;
  std::string waiting = {};  // for people: what holds it up

  static void fields(auto& self, auto& field) {
    field("founder", self.founder);
    field("backup", self.backup, {.max = 32});
    field("done", self.done);
    field("waiting", self.waiting, {.max = kWaitingBytesMax, .text = true});
  }
};

inline Bytes founding_key() {
  return module::system_key(module::Area::restore, {});
}

// Without a kind, it only asks for the free space.
struct Receive {
  static constexpr uint64_t kKind = 2;
  std::string kind = {};  // "store" or "log"
  std::string name = {};
  uint64_t group = 0;

  static void fields(auto& self, auto& field) {
    field("kind", self.kind, {.max = 16, .text = true});
    field("name", self.name, {.max = module::kNameBytesMax, .text = true});
    field("group", self.group);
  }
};

struct Reply {
  static constexpr uint64_t kKind = 3;
  std::optional<Error> error = {};
  bool last = false;
  uint64_t available_bytes = 0;

  static void fields(auto& self, auto& field) {
    field("error", self.error);
    field("last", self.last);
    field("available_bytes", self.available_bytes);
  }
};

}  // namespace aspen::restore
