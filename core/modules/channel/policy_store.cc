#include "core/modules/channel/policy_store.h"

#include "core/base/utf8.h"
#include "core/rt/timeout.h"

namespace aspen::channel {
namespace {

constexpr const char* kPolicyOfferName = "policy";
constexpr const char* kSubnetsName = " subnets";  // no pattern has a space

Bytes policy_key(std::string_view pattern) {
  return module::system_key(module::Area::channel_policy, pattern);
}

module::Span all_policies() {
  return module::Span::prefix(module::Area::channel_policy, {});
}

}  // namespace

PolicyStore::PolicyStore(const module::Context& context, mesh::Mesh& mesh, std::function<void(bool)> on_read)
    : context_(context),
      mesh_(mesh),
      on_read_(std::move(on_read)),
      mirror_(*context.store, all_policies(),
              {.local = true, .on_revision = [this] { wake_.notify_one(); }}) {}

rt::Task<Result<>> PolicyStore::wait_until_current(rt::Cx& cx) {
  if (wanted_ == 0) {
    ++wanted_;
    context_.background.spawn("channel policies", [this](rt::Cx& task) { return follow(task); });
  }
  while (!current()) ASPEN_CO_CHECK(co_await read_.wait(cx));
  co_return Result<>();
}

void PolicyStore::on_change(const mesh::Change& change) {
  if (wanted_ == 0 || !change.peer.membership.allows(crypto::Permission::admin, "")) return;
  for (const mesh::Offer& offer : change.added) {
    if (offer.kind != mesh::OfferKind::publication || offer.name != kPolicyOfferName) continue;
    ++wanted_;
    wake_.notify_one();
  }
}

void PolicyStore::on_member_connected() {
  if (finished_ == 0) return;
  context_.background.spawn(
      "channel policies", [this](rt::Cx& task) { return mirror_.refresh(task, /*local=*/true); },
      context_.executor.now() + kPolicyReadTime);
}

PolicyStore::Listing PolicyStore::parse(const auto& rows) {
  Listing listing;
  for (const auto& [key, row] : rows) {
    if (const auto rules = codec::decode<SubnetRules>(row.value, "subnet rules")) {
      listing.rules = *rules;
      listing.subnets = SubnetMap::parse(rules->rules).value_or(SubnetMap());
    }
    Result<Policy> policy = codec::decode<Policy>(row.value, "channel policy");
    if (policy) policy->created = row.create_revision;
    if (policy && compile_policy(*policy)) listing.policies.push_back(*std::move(policy));
    if (listing.policies.size() == 2 * kPoliciesMax) break;
  }
  return listing;
}

rt::Task<Result<PolicyStore::Listing>> PolicyStore::read(rt::Cx& cx) {
  ASPEN_CO_TRY(const kv::RangeReply rows, co_await module::read_span(cx, *context_.store, all_policies()));
  co_return parse(rows.entries);
}

rt::Task<Result<>> PolicyStore::follow(rt::Cx& cx) {
  const auto from_leader = [this](rt::Cx& task) { return mirror_.refresh(task); };
  const auto from_replica = [this](rt::Cx& task) { return mirror_.refresh(task, /*local=*/true); };
  for (;;) {
    const uint64_t wanted = wanted_;
    Result<> read;
    if (!current()) read = co_await rt::timeout(cx, kPolicyQuorumTime, from_leader);
    if (!read) read = co_await rt::timeout(cx, kPolicyReadTime, from_replica);
    ASPEN_CO_CHECK(cx.checkpoint());
    if (!read) log(LogLevel::info, "cannot read the channel policies: {}", read.error().to_string());
    if (std::exchange(finished_, wanted) == 0)
      context_.background.spawn("channel policy rows", [this](rt::Cx& task) { return mirror_.run(task); });
    Listing listing = parse(mirror_.rows());
    on_read_(table_.assign(std::move(listing.policies), std::move(listing.subnets)));
    read_.notify_all();
    ASPEN_CO_CHECK(co_await wake_.wait(cx));
  }
}

rt::Task<Result<std::vector<Policy>>> PolicyStore::list(rt::Cx& cx) {
  ASPEN_CO_TRY(Listing listing, co_await read(cx));
  co_return std::move(listing.policies);
}

rt::Task<Result<std::vector<std::string>>> PolicyStore::retaining_patterns(rt::Cx& cx, bool local) {
  const auto from_leader = [this](rt::Cx& task) {
    return module::read_span(task, *context_.store, all_policies());
  };
  Result<kv::RangeReply> rows;
  if (!local) rows = co_await rt::timeout(cx, kPolicyQuorumTime, from_leader);
  if (local || !rows) rows = co_await module::read_span(cx, *context_.store, all_policies(), /*local=*/true);
  if (!rows) co_return forward_error(std::move(rows));
  const Listing listing = parse(rows->entries);
  std::vector<std::string> patterns;
  for (const Policy& policy : listing.policies) {
    if (policy.retain > 0) patterns.push_back(policy.pattern);
  }
  co_return patterns;
}

rt::Task<Result<>> PolicyStore::set(rt::Cx& cx, Policy policy) {
  ASPEN_CO_CHECK(compile_policy(policy));
  ASPEN_CO_TRY(const std::vector<Policy> all, co_await list(cx));
  if (all.size() >= kPoliciesMax && std::ranges::count(all, policy.pattern, &Policy::pattern) == 0) {
    co_return fail(Code::LIMIT_EXCEEDED,
                   "there are {} channel policies; at most {}: remove one, or use wildcards", all.size(),
                   kPoliciesMax);
  }
  kv::Transaction put{
      .then = {{.key = policy_key(policy.pattern), .value = codec::encode(policy), .nested = {}}}};
  ASPEN_CO_TRY(const kv::WriteReply reply, co_await context_.store->write(cx, std::move(put)));
  co_return co_await announce(cx, reply.revision);
}

rt::Task<Result<>> PolicyStore::remove(rt::Cx& cx, std::string pattern) {
  ASPEN_CO_CHECK(check_pattern(pattern));
  kv::Transaction erase{.compares = {kv::key_present(policy_key(pattern))},
                        .then = {{.kind = kv::Op::Kind::erase, .key = policy_key(pattern), .nested = {}}}};
  ASPEN_CO_TRY(const kv::WriteReply reply, co_await context_.store->write(cx, std::move(erase)));
  if (reply.succeeded) co_return co_await announce(cx, reply.revision);
  co_return fail(Code::NOT_FOUND, "no policy has the pattern {}; `aspen channel list` shows them",
                 quoted(pattern, module::kNameBytesMax));
}

rt::Task<Result<>> PolicyStore::set_subnet_rules(rt::Cx& cx, SubnetRules rules) {
  ASPEN_CO_CHECK(SubnetMap::parse(rules.rules));
  kv::Transaction put{
      .then = {{.key = policy_key(kSubnetsName), .value = codec::encode(rules), .nested = {}}}};
  ASPEN_CO_TRY(const kv::WriteReply reply, co_await context_.store->write(cx, std::move(put)));
  co_return co_await announce(cx, reply.revision);
}

rt::Task<Result<SubnetRules>> PolicyStore::subnet_rules(rt::Cx& cx) {
  ASPEN_CO_TRY(Listing listing, co_await read(cx));
  co_return std::move(listing.rules);
}

rt::Task<Result<std::vector<SubnetNode>>> PolicyStore::subnet_nodes(rt::Cx& cx) {
  ASPEN_CO_TRY(const Listing listing, co_await read(cx));
  ASPEN_CO_CHECK(co_await mesh_.sync(cx));
  std::vector<SubnetNode> nodes;
  for (const mesh::Peer* peer : mesh_.catalog()) {
    if (peer->live()) nodes.push_back({peer->id(), listing.subnets.subnet_of(peer->record.tags).to_string()});
  }
  co_return nodes;
}

rt::Task<Result<>> PolicyStore::announce(rt::Cx& cx, uint64_t revision) {
  const mesh::Offer offer{mesh::OfferKind::publication, kPolicyOfferName, std::to_string(revision)};
  Result<> announced = mesh_.offer(offer);
  if (announced) announced = co_await mesh_.sync(cx);
  std::vector<NodeId> nodes;
  for (const mesh::Peer* peer : mesh_.catalog()) {
    if (peer->live()) nodes.push_back(peer->id());
  }
  if (announced) announced = co_await mesh_.push(cx, std::move(nodes));
  mesh_.withdraw(offer);
  if (announced) co_return announced;
  co_return std::unexpected(
      Error(announced.error().code, Applied::MAYBE,
            "the change is stored, but may reach nodes late: " + announced.error().message));
}

}  // namespace aspen::channel
