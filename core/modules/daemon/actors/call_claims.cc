#include "core/modules/daemon/actors/call_claims.h"

#include "core/base/hash.h"
#include "core/base/mutant.h"

namespace aspen::daemon {

Bytes call_digest(const ActorCall& call) {
  return Bytes(hash_view(hash("aspen actor call", {fold_name(call.method), call.arguments})));
}

uint64_t output_session(const std::string& sender, uint64_t life) {
  const Hash session = hash("aspen actor session", {sender, std::to_string(life)});
  return parse_actor_key_number(hash_view(session).substr(0, sizeof(uint64_t)));
}

void add_reply(kv::Transaction& transaction, const ActorName& actor, const std::string& record,
               const module::CallRecord& reply) {
  Bytes key = module::call_record_key(actor.name, record);
  if (!ASPEN_MUTANT("run-call-counts-twice")) transaction.compares.push_back(kv::value_is(key, {}));
  transaction.then.push_back({.key = std::move(key), .value = codec::encode(reply), .nested = {}});
}

void add_claim(kv::Transaction& transaction, const ActorName& actor, const ActorCall& call,
               const Reply& reply, WallNs now) {
  const ActorClaim& claim = *call.claim;
  if (claim.kind == ActorClaim::Kind::record) {
    add_reply(transaction, actor, claim.id, {reply.data, reply.error});
  } else if (claim.kind == ActorClaim::Kind::key) {
    Bytes key = claim_key(module::Area::actor_key, actor.name, claim.id);
    if (!ASPEN_MUTANT("actor-key-unfenced")) transaction.compares.push_back(kv::key_absent(key));
    if (reply.error) return;
    transaction.then.push_back({.key = std::move(key),
                                .value = codec::encode(KeyedReply{call_digest(call), now, reply.data}),
                                .nested = {}});
  } else if (claim.kind == ActorClaim::Kind::letter) {
    Bytes key = claim_key(module::Area::actor_letter, actor.name, claim.id);
    if (!ASPEN_MUTANT("actor-letter-unfenced")) transaction.compares.push_back(kv::key_present(key));
    if (!reply.error)
      transaction.then.push_back({.kind = kv::Op::Kind::erase, .key = std::move(key), .nested = {}});
  } else if (!ASPEN_MUTANT("actor-tells-unmarked")) {
    transaction.then.push_back(
        {.key = claim_key(module::Area::actor_mark, actor.name, actor_key_number(call.session)),
         .value = actor_key_number(call.sequence),
         .nested = {}});
  }
}

void add_letter(kv::Transaction& transaction, const std::string& actor, uint64_t number,
                const DeadLetter& letter) {
  if (ASPEN_MUTANT("actor-drops-letters")) return;
  Bytes key = claim_key(module::Area::actor_letter, actor, actor_key_number(number));
  transaction.compares.push_back(kv::key_absent(key));
  transaction.then.push_back({.key = std::move(key), .value = codec::encode(letter), .nested = {}});
}

Result<> authorize_dead_letter(const crypto::Membership& who, BytesView value) {
  // Nobody retries a letter that cannot be decoded.
  const Result<DeadLetter> letter = codec::decode<DeadLetter>(value, "dead letter");
  if (!letter || letter->writer == rights_of(who)) return {};
  return fail(Code::PERMISSION_DENIED, "an actor's dead letter must name its writer's permissions");
}

}  // namespace aspen::daemon
