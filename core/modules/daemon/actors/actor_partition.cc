#include "core/modules/daemon/actors/actor_partition.h"

#include "core/base/defaults.h"
#include "core/base/defaults_gen.h"
#include "core/base/mutant.h"
#include "core/crypto/store_name.h"
#include "core/module/partition_of.h"
#include "core/modules/daemon/actors/actors.h"

namespace aspen::daemon {
namespace {

// No two stores have a revision in common, so that of a record names its call everywhere.
rt::Task<Result<std::string>> routing_key(rt::Cx& cx, module::SystemStore& here, const ActorName& actor,
                                          const ActorCall& call) {
  if (call.is_output) co_return fmt::format("aspen tell {} {}", call.session, call.sequence);
  const Bytes key = module::call_record_key(actor.name, call.claim->id);
  ASPEN_CO_TRY(const kv::GetReply got, co_await here.get(cx, {key}));
  if (!got.record || !got.record->value.empty()) co_return fail(Code::UNAVAILABLE, "the call has its reply");
  co_return fmt::format("aspen call {} {}", got.record->create_revision, call.claim->id);
}

}  // namespace

Result<ActorPartition> ActorPartition::make(const ActorKindOptions& options, const module::StoreName* store,
                                            std::string_view usual) {
  ASPEN_CHECK(check_value(defaults::kStrayCalls, options.stray_calls));
  ActorPartition made;
  if (options.partitions == 0) return made;
  if (store == nullptr || !store->name.contains('-'))
    return fail(Code::INVALID_ARGUMENT,
                "the option `partitions` is for a store NAME-NUMBER of a set of partitions");
  made.store_ = store->name;
  made.set_ = store->name.substr(0, store->name.rfind('-') + 1);
  made.rule_ = options.stray_calls.empty() ? usual : std::string_view(options.stray_calls);
  made.count_ = options.partitions;
  made.warns_ = options.stray_calls.empty() && made.rule_ != "stay";
  return made;
}

std::string ActorPartition::other_home(const ActorName& actor) const {
  if (count_ == 0) return {};
  const BytesView id = BytesView(actor.name).substr(actor.kind.size() + 1);
  const std::string home = set_ + std::to_string(module::partition_of(id, count_));
  return home == store_ ? std::string() : home;
}

bool ActorPartition::routes(const ActorCall& call) const {
  if (rule_ != "same_kind") return rule_ == "route";
  // A sender in its own partition shows that the kind is spread by id.
  const ActorName sender{call.kind, call.claim->origin};
  return sender.name.starts_with(call.kind + '/') && other_home(sender).empty();
}

bool is_indirect(const ActorCall& call) {
  return call.claims(ActorClaim::Kind::record) || (call.is_output && call.claim && !call.is_fenced());
}

rt::Task<Result<Bytes>> route_call(rt::Cx& cx, ActorStores& stores, module::SystemStore& here,
                                   std::string home, ActorName actor, ActorCall call) {
  for (const Principal& author : call.authors) {
    if (!crypto::may_use_store(author.ticket(), home)) co_return std::unexpected(crypto::store_denial(home));
  }
  ASPEN_CO_TRY(std::string key, co_await routing_key(cx, here, actor, call));
  if (ASPEN_MUTANT("actor-routes-twice")) key += std::to_string(cx.now());
  const Bytes record = std::exchange(call.claim->id, std::move(key));
  call.claim->kind = ActorClaim::Kind::key;
  Result<Bytes> reply;
  const ActorStores::Use use = [&](rt::Cx& task, module::ModuleSet& modules) -> rt::Task<Result<>> {
    reply = co_await modules.get<Actors>().actor_caller().call(task, actor, call);
    co_return Result<>();
  };
  ASPEN_CO_CHECK(co_await stores.use_store(cx, home, use));
  if (!reply || call.is_output) co_return reply;
  kv::Transaction settle;
  add_reply(settle, actor, record, {*reply});
  std::ignore = co_await here.write(cx, std::move(settle));  // without it, the key gives the same reply
  co_return reply;
}

}  // namespace aspen::daemon
