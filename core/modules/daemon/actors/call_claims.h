// The rows that make a call count once for longer than its receipt lasts (ActorClaim). Sans-I/O.
//
//   Area::actor_call    KIND/ID, 0, the call's id        see core/module/call_record.h
//   Area::actor_letter  KIND/ID, 0, the letter's number  DeadLetter
//   Area::actor_key     KIND/ID, 0, the idempotency key  KeyedReply
//   Area::actor_mark    KIND/ID, 0, the sender's session the number of its last one-way call that has counted
//
// The actor's write changes them together with its row. A mark outlasts the receiver's memory, and its
// deletion. The sender erases it in the write that removes its last output to that receiver.
#pragma once

#include "core/modules/daemon/actors/actor_archive.h"

namespace aspen::daemon {

// A one-way call or a timer that has failed.
struct DeadLetter {
  static constexpr uint64_t kKind = 36;
  std::string kind = {};
  std::string sender = {};  // of a one-way call, if it is known
  ActorMessage call = {};   // its time is that of the failure
  Principal writer = {};    // as ActorRow::writer

  static void fields(auto& self, auto& field) {
    field("actor_kind", self.kind, kNameField);
    field("sender", self.sender, kNameField);
    field("call", self.call);
    field("writer", self.writer);
  }
};

// A timer or an output that its own actor could not carry out. Its dead letter is a call of kResumeMethod
// with these arguments. The host's engine runs that call: it gives the actor the timer or the output again.
inline constexpr std::string_view kResumeMethod = "aspen:resume";
struct StoppedEffect : ActorMessage {
  static constexpr uint64_t kKind = 39;
};

struct KeyedReply {
  static constexpr uint64_t kKind = 37;
  Bytes digest = {};  // call_digest()
  WallNs time = 0;
  Bytes reply = {};

  static void fields(auto& self, auto& field) {
    field("digest", self.digest, {.max = 32});
    field("time", self.time, kTimeField);
    field("reply", self.reply, {.max = kActorDataBytesMax});
  }
};

// `actor` is KIND/ID.
inline Bytes claim_key(module::Area area, const std::string& actor, BytesView id) {
  return (module::system_key(area, actor) + '\0').append(id);
}
// Of the method and the arguments.
Bytes call_digest(const ActorCall& call);
// The session of an actor's one-way calls.
uint64_t output_session(const std::string& sender, uint64_t life);

// Makes the transaction answer the record of a workflow's call, and fail unless that is open.
void add_reply(kv::Transaction& transaction, const ActorName& actor, const std::string& record,
               const module::CallRecord& reply);
// Makes the transaction settle the claim of a call that has run, and fail if another has done so.
void add_claim(kv::Transaction& transaction, const ActorName& actor, const ActorCall& call,
               const Reply& reply, WallNs now);
// Makes the transaction store the letter, and fail if its number is taken.
void add_letter(kv::Transaction& transaction, const std::string& actor, uint64_t number,
                const DeadLetter& letter);

// AreaRule::authorize_value. Errors: PERMISSION_DENIED.
Result<> authorize_dead_letter(const crypto::Membership& who, BytesView value);

}  // namespace aspen::daemon
