// The row that makes a workflow's call to an actor count exactly once.
//
// An actor's own receipts expire, and a workflow may repeat a call days later. So the write that stores the
// command also makes an empty row. The actor's write requires that row to be empty, and puts the reply in it.
// The write that stores the reply in the workflow's log erases the row, which voids late transmissions.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/codec.h"
#include "core/module/system_store.h"

namespace aspen::module {

// In the name of a record, before the number of a retry of its job.
inline constexpr char kRenewalMark = '+';

inline constexpr size_t kCallIdBytesMax = 64;

// `actor` is KIND/ID.
inline Bytes call_record_key(const std::string& actor, const std::string& call) {
  return system_key(Area::actor_call, actor) + '\0' + call;
}

// The value of an answered row.
struct CallRecord {
  static constexpr uint64_t kKind = 33;
  Bytes reply = {};
  std::optional<Error> error = {};

  static void fields(auto& self, auto& field) {
    field("reply", self.reply);
    field("error", self.error);
  }
};

struct RecordedCall {
  std::string kind;
  std::string id;
  std::string method;
  Bytes arguments;
  std::string record;     // the last part of its row's key
  bool repeated = false;  // it may have been sent before
  bool gives_up = false;  // it is not sent, and answered with CANCELLED unless it has a reply
};

// A role (roles.h) of every store.
class RecordedCalls {
 public:
  virtual ~RecordedCalls() = default;
  // Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED, PERMISSION_DENIED.
  virtual Result<> check(const RecordedCall& call) const = 0;
  // Returns what the row holds once it is answered. After an error, call again later.
  virtual rt::Task<Result<CallRecord>> call_once(rt::Cx& cx, RecordedCall call) = 0;
};

}  // namespace aspen::module
