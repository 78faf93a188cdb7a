#include "core/modules/channel/policy_store.h"

#include "core/base/utf8.h"
#include "core/module/system_store.h"
#include "core/rt/timeout.h"

namespace aspen::channel {
namespace {

constexpr const char* kPolicyOfferName = "policy";
constexpr const char* kSubnetsName = " subnets";  // no pattern has a space

Bytes policy_key(std::string_view pattern) {
  return module::system_key(module::Area::channel_policy, pattern);
}

}  // namespace

PolicyStore::PolicyStore(const module::Context& context, mesh::Mesh& mesh, std::function<void(bool)> on_read)
    : context_(context),
      mesh_(mesh),
      on_read_(std::move(on_read)),
      poll_(context.executor, [this] { wake_.notify_one(); }) {}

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

rt::Task<Result<PolicyStore::Listing>> PolicyStore::read(rt::Cx& cx, bool local) {
  Listing listing;
  kv::RangeRequest request{.start = policy_key(""), .end = policy_key("\xff")};
  for (bool more = true; more && listing.policies.size() < 2 * kPoliciesMax;) {
    auto reading = local ? context_.store->range_local(cx, request) : context_.store->range(cx, request);
    ASPEN_CO_TRY(const kv::RangeReply page, co_await std::move(reading));
    for (const kv::KeyRecord& entry : page.entries) {
      if (const auto rules = codec::decode<SubnetRules>(entry.record.value, "subnet rules")) {
        listing.rules = *rules;
        listing.subnets = SubnetMap::parse(rules->rules).value_or(SubnetMap());
      }
      Result<Policy> policy = codec::decode<Policy>(entry.record.value, "channel policy");
      if (policy && compile_policy(*policy)) listing.policies.push_back(*std::move(policy));
    }
    if (request.revision == 0) listing.revision = request.revision = page.revision;
    request.start = page.continuation;
    more = page.more;
  }
  co_return listing;
}

rt::Task<Result<>> PolicyStore::follow(rt::Cx& cx) {
  const auto from_leader = [this](rt::Cx& task) { return read(task, false); };
  const auto from_replica = [this](rt::Cx& task) { return read(task, true); };
  for (;;) {
    const uint64_t wanted = wanted_;
    const bool awaited = !current();
    Result<Listing> listing;
    if (awaited) listing = co_await rt::timeout(cx, kPolicyQuorumTime, from_leader);
    const bool confirmed = !awaited || listing.has_value();
    if (!awaited || !listing) listing = co_await rt::timeout(cx, kPolicyReadTime, from_replica);
    ASPEN_CO_CHECK(cx.checkpoint());
    if (!listing)
      log(awaited ? LogLevel::info : LogLevel::debug, "cannot read the channel policies: {}",
          listing.error().to_string());
    const bool newer = listing && listing->revision >= revision_;
    if (newer) revision_ = listing->revision;
    finished_ = wanted;
    on_read_(newer && table_.assign(std::move(listing->policies), std::move(listing->subnets)));
    read_.notify_all();
    poll_.arm(cx.after(listing && confirmed ? kPolicyPollPeriod : kSecond));
    const Result<> woken = co_await wake_.wait(cx);
    poll_.disarm();
    if (!woken) co_return woken;
  }
}

rt::Task<Result<std::vector<Policy>>> PolicyStore::list(rt::Cx& cx) {
  ASPEN_CO_TRY(Listing listing, co_await read(cx, false));
  co_return std::move(listing.policies);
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
  ASPEN_CO_TRY(Listing listing, co_await read(cx, false));
  co_return std::move(listing.rules);
}

rt::Task<Result<std::vector<SubnetNode>>> PolicyStore::subnet_nodes(rt::Cx& cx) {
  ASPEN_CO_TRY(const Listing listing, co_await read(cx, false));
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
