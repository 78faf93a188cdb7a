#include "core/modules/revocation/revocations.h"

#include "core/base/mutant.h"
#include "core/base/printable.h"
#include "core/base/reason.h"
#include "core/kv/cluster_versions.h"
#include "core/module/tasks.h"
#include "core/modules/revocation/expiry.h"
#include "core/modules/revocation/ledger.h"
#include "core/modules/revocation/list.h"
#include "core/modules/revocation/own_ticket.h"
#include "core/rt/notify.h"
#include "core/rt/timeout.h"

namespace aspen::revocation {
namespace {

// Part of the protocol: the reason with which a connection is closed or refused starts with it.
std::string was_revoked(const std::string& id) {
  return id + " was revoked";
}

std::string refusal_text(const std::string& id) {
  return was_revoked(id) + (is_ticket_id(id) ? "; ask an administrator for a new ticket"
                                             : "; this node id cannot be used again");
}

class RevocationDriver final : public Revocations {
 public:
  RevocationDriver(const module::Context& context, std::unique_ptr<Host> host)
      : context_(context),
        host_(std::move(host)),
        list_(context.identity),
        own_(context, *host_, list_),
        ledger_(context, *host_,
                [this](std::set<std::string> ids) {
                  list_.commit(std::move(ids));
                  enforce();
                  spread();
                }),
        responder_(context, [this](rt::Cx& cx, Caller caller, Frame request) {
          return handle(cx, std::move(caller), std::move(request));
        }) {}

  std::vector<net::Subprotocol> subprotocols() override {
    return {
        {.id = module::kRevocation, .on_stream = [this](net::Stream& stream) { responder_.accept(stream); }}};
  }
  rt::Task<Result<>> start(rt::Cx& cx) override;
  rt::Task<Result<>> stop(rt::Cx& /*cx*/) override {
    running_ = false;
    responder_.stop();
    co_return Result<>();
  }
  module::Counters status() const override {
    return {{"revoked", list_.count_in_force()},
            {"lists_refused", lists_refused_},
            {"tickets_taken", own_.replacements()}};
  }
  void on_new_ticket() override {
    refusal_.reset();
    if (host_->has_replica() && list_.size() > 0) list_.commit({});  // the signer's chain must stay valid
  }

  rt::Task<Result<Entry>> revoke_with(rt::Cx& cx, std::string target, bool keep_work) override;
  rt::Task<Result<RevokedMember>> revoke_member(rt::Cx& cx, std::optional<NodeId> node) override;
  rt::Task<Result<std::vector<Entry>>> list(rt::Cx& cx) override {
    ASPEN_CO_TRY(Outcome outcome, co_await ask_leader(cx, Query{.with_entries = true}));
    co_return std::move(outcome.entries);
  }
  rt::Task<Result<std::vector<module::Belonging>>> belongings(rt::Cx& cx, std::string target) override;
  rt::Task<Result<>> await_revocation(rt::Cx& cx) override {
    for (rt::Notify never;;) ASPEN_CO_CHECK(co_await never.wait(cx));
  }

  module::Author author_of(const crypto::Membership& ticket) const override {
    return revocation::author_of(ticket);
  }
  bool is_revoked(const module::Author& author) const override {
    return std::ranges::any_of(author.tickets,
                               [this](const std::string& id) { return list_.stops_work(id); });
  }
  size_t revocation_count() const override { return list_.count_in_force(); }
  std::shared_ptr<LeasedTicket> make_leased(LeasedTerms terms) override {
    return make_leased_ticket(context_, [this] { return host_->own_ticket(); }, std::move(terms));
  }

  Result<> activate() override {
    context_.background.spawn("revocations", [this](rt::Cx& cx) { return run(cx); });
    if (host_->is_data_member()) return load_list();
    return host_->has_replica() ? ledger_.refresh() : Result<>();
  }
  Result<> admit(const NodeId& peer, const crypto::Membership& ticket, bool dialed) const override;
  void connection_began(net::Connection& connection) override;
  void connection_ended(const NodeId& peer, const Error& why) override;
  const Result<>& check() const override { return access_; }
  std::string notice(const NodeId& member) const override;
  std::optional<bool> holds_root_key(const NodeId& member) const override {
    return ledger_.holds_root_key(member);
  }

 private:
  struct Neighbour {
    uint64_t count = 0;  // of its list
    TimeNs ask_at = 0;
  };
  struct Refusal {
    std::string id;
    TimeNs time = 0;
  };

  WallNs wall_now() const { return context_.executor.env().wall_now(); }
  bool is_member(const NodeId& node) const {
    return std::ranges::count(context_.peers.members(), node, &crypto::TicketPeer::node) > 0;
  }
  bool is_client() const { return !host_->has_replica() && !host_->is_data_member(); }
  rt::Task<Result<>> run(rt::Cx& cx);
  bool is_resting() const;
  Result<> load_list();
  rt::Task<Result<>> save_list(rt::Cx& cx);
  void enforce();
  void enforce_leases();
  std::optional<std::string> ended_ticket(const crypto::Membership& ticket) const;
  void forget_members_counts();
  void spread();
  rt::Task<Result<>> compare_lists(rt::Cx& cx, NodeId node, DurationNs time);
  std::optional<std::string> own_revocation();
  void judge_access();
  rt::Task<Result<Frame>> handle(rt::Cx& cx, Caller caller, Frame request);
  rt::Task<Result<Frame>> attempt(rt::Cx& cx, Frame request);
  rt::Task<Result<Outcome>> ask_leader(rt::Cx& cx, Frame request);

  const module::Context context_;
  const std::unique_ptr<Host> host_;
  List list_;
  OwnTicket own_;
  Ledger ledger_;
  Responder responder_;
  std::map<NodeId, Neighbour> neighbours_;  // connected peers
  std::set<NodeId> leased_;                 // connected peers whose tickets end with a lease
  std::optional<Refusal> refusal_;
  Result<> access_;
  uint64_t lists_refused_ = 0;
  std::optional<size_t> saved_;  // the size of the list on a data member's disk
  bool running_ = false;
  rt::Notify stirred_;  // ends a rest
};

// A client keeps nothing on disk, so it fetches the list before the other modules accept any peer.
rt::Task<Result<>> RevocationDriver::start(rt::Cx& cx) {
  running_ = true;
  if (host_->has_replica() || saved_) co_return Result<>();
  for (const crypto::TicketPeer& member : context_.peers.all_members()) {
    if (!co_await compare_lists(cx, member.node, kPeerTime)) continue;
    if (!is_client()) ASPEN_CO_CHECK(co_await save_list(cx));
    break;
  }
  co_return Result<>();
}

// A damaged list is fetched again.
Result<> RevocationDriver::load_list() {
  const Result<Bytes> kept = host_->kept_list();
  if (!kept && kept.error().code != Code::CORRUPT) return std::unexpected(kept.error());
  if (Result<SignedList> list = codec::decode<SignedList>(kept.value_or(Bytes()), "kept revocations")) {
    list_.restore(*std::move(list));
    saved_ = list_.size();
  }
  return {};
}

rt::Task<Result<>> RevocationDriver::save_list(rt::Cx& cx) {
  const size_t size = list_.size();
  if (saved_ != size) ASPEN_CO_CHECK(co_await host_->keep_list(cx, codec::encode(list_.message())));
  saved_ = size;
  co_return Result<>();
}

// A client that has nothing to settle wakes less often.
bool RevocationDriver::is_resting() const {
  const WallNs not_after = context_.identity.membership.not_after;
  return is_client() && !refusal_ && (not_after == 0 || not_after - wall_now() > kSecond) &&
         std::ranges::all_of(neighbours_,
                             [this](const auto& one) { return one.second.count == list_.size(); });
}

rt::Task<Result<>> RevocationDriver::run(rt::Cx& cx) {
  for (int64_t logged = 0;;) {
    own_.extend();
    const WallNs not_after = context_.identity.membership.not_after;
    if (host_->is_data_member() && list_.size() > saved_.value_or(0)) (void)co_await save_list(cx);
    if (!is_client()) {
      if (host_->has_replica()) ledger_.tick();
      enforce_leases();
      const WallNs now = wall_now();
      if (const int64_t stage = expiry_stage(not_after, now); std::exchange(logged, stage) < stage) {
        log(now < not_after ? LogLevel::warn : LogLevel::error, "{}", expiry_notice(not_after, now));
      }
    } else if (list_.size() > 0 && list_.retire_unless_signed_by(context_.peers.members())) {
      forget_members_counts();
    }
    spread();
    judge_access();
    const bool resting = is_resting();
    const TimeNs slept_at = cx.now(), due = next_multiple(slept_at, resting ? kSecond : kTickPeriod);
    if (resting) {
      ASPEN_CO_CHECK(co_await module::wait_until(cx, stirred_, due));
    } else {
      ASPEN_CO_CHECK(co_await cx.sleep_until(due));
    }
    // During a pause of this process, the members may have given up telling it.
    if (context_.executor.resumed_at() > slept_at) forget_members_counts();
  }
}

// The next spread() then asks each member.
void RevocationDriver::forget_members_counts() {
  for (auto& [node, neighbour] : neighbours_) {
    if (is_member(node)) neighbour = {.count = UINT64_MAX};
  }
}

Result<> RevocationDriver::admit(const NodeId& peer, const crypto::Membership& ticket, bool dialed) const {
  if (const auto id = list_.find(ids_of(peer, ticket))) {
    // The dialer's own requests see this error, and should go on to another node.
    if (dialed) return fail(Code::UNAVAILABLE, "{}", was_revoked(*id));
    return fail(Code::PERMISSION_DENIED, "{}", refusal_text(*id));
  }
  if (const auto id = ended_ticket(ticket)) {
    return fail(dialed ? Code::UNAVAILABLE : Code::PERMISSION_DENIED,
                "{}; it was made for an attempt of a job, which has ended", was_revoked(*id));
  }
  if (access_ || is_member(peer)) return {};
  return fail(Code::UNAVAILABLE, "node {} has lost its access to the network",
              context_.identity.id().short_string());
}

void RevocationDriver::enforce() {
  for (net::Connection* connection : context_.peers.open_connections()) connection_began(*connection);
}

std::optional<std::string> RevocationDriver::ended_ticket(const crypto::Membership& ticket) const {
  if (!host_->has_replica() || ASPEN_MUTANT("job-ticket-outlives-attempt")) return std::nullopt;
  for (size_t i = 0; i + 1 < ticket.links.size(); ++i) {
    const kv::LeaseId lease = lease_of(ticket.links[i]);
    if (lease != 0 && host_->has_ended(lease)) return chain_ids(ticket)[i];
  }
  return std::nullopt;
}

void RevocationDriver::enforce_leases() {
  for (const NodeId& peer : std::exchange(leased_, {})) {
    if (net::Connection* connection = context_.peers.find_open(peer)) connection_began(*connection);
  }
}

// Checked again here, because the list may have grown since the peer's hello.
void RevocationDriver::connection_began(net::Connection& connection) {
  stirred_.notify_all();
  if (const Result<> admitted = admit(connection.peer(), connection.membership(), true); !admitted) {
    return connection.close(Code::CONNECTION_LOST, admitted.error().message);
  }
  const auto is_leased = [](const crypto::Membership::Link& link) { return lease_of(link) != 0; };
  if (host_->has_replica() && std::ranges::any_of(connection.membership().links, is_leased))
    leased_.insert(connection.peer());
  if (connection.version(module::kRevocation)) neighbours_.try_emplace(connection.peer());
}

void RevocationDriver::spread() {
  if (!running_) return;
  for (auto& [node, neighbour] : neighbours_) {
    if (neighbour.count == list_.size() || context_.executor.now() < neighbour.ask_at) continue;
    neighbour.ask_at = kNever;
    context_.background.spawn("compare revocations", [this, peer = node](rt::Cx& cx) {
      return compare_lists(cx, peer, kRequestTime);
    });
  }
}

// Fetches the peer's list if that is longer. If it is shorter, the peer asks in turn.
rt::Task<Result<>> RevocationDriver::compare_lists(rt::Cx& cx, NodeId node, DurationNs time) {
  const size_t before = list_.size();
  Result<Frame> reply = co_await ask(cx, context_.peers, node, Have{before}, time);
  const auto found = neighbours_.find(node);
  if (found == neighbours_.end()) co_return fail(Code::UNAVAILABLE, "the peer is not connected");
  Neighbour& neighbour = found->second;
  neighbour.ask_at = cx.after(kRepairPeriod);
  ASPEN_CO_CHECK(reply);
  if (const auto* have = std::get_if<Have>(&*reply)) neighbour.count = have->count;
  if (auto* heard = std::get_if<SignedList>(&*reply)) {
    neighbour.count = heard->ids.size();
    if (!list_.merge(std::move(*heard), context_.peers.members(), wall_now())) ++lists_refused_;
  }
  if (list_.size() > before || neighbour.count == before) neighbour.ask_at = 0;
  if (list_.size() > before) {
    enforce();
    spread();
  }
  co_return Result<>();
}

void RevocationDriver::connection_ended(const NodeId& peer, const Error& why) {
  stirred_.notify_all();
  neighbours_.erase(peer);
  if (net::Connection* newer = context_.peers.find(peer)) connection_began(*newer);
  const std::optional<Mention> revoked = mention_of(Reason::revoked, why.message);
  if (!revoked) return;
  std::optional<std::string> refused;
  for (const std::string& id : own_.ids()) {
    if (!refused && revoked->before.ends_with(id)) refused = id;
  }
  if (refused && !refusal_ && is_member(peer)) refusal_ = Refusal{*refused, context_.executor.now()};
  if (refusal_) refused = refusal_->id;
  // At once, or the members would refuse the next dial, and with it the requests that wait for it. The
  // members of a restored cluster are unknown here, and another ticket does no harm if a stranger lies.
  if (refused) own_.replace_revoked(*refused);
}

// A revoked node is not sent the list, so it goes by a member's refusal. That member may itself be revoked
// and lying, so a connection to any member that the id does not cover overrules it.
std::optional<std::string> RevocationDriver::own_revocation() {
  if (auto id = list_.find(own_.ids()); id || !refusal_) return id;
  const DurationNs age = context_.executor.now() - refusal_->time;
  for (const crypto::TicketPeer& member : context_.peers.members()) {
    const net::Connection* connection = context_.peers.find(member.node);
    if (connection == nullptr ||
        std::ranges::count(ids_of(member.node, connection->membership()), refusal_->id) > 0)
      continue;
    if (age > kRefusalTime) refusal_.reset();
    return std::nullopt;
  }
  return age < kRefusalGrace ? std::nullopt : std::optional(refusal_->id);
}

void RevocationDriver::judge_access() {
  const bool had_access = std::exchange(access_, {}).has_value();
  const WallNs not_after = context_.identity.membership.not_after;
  if (const auto id = own_revocation(); id && !own_.replace_revoked(*id)) {
    access_ = fail(Code::PERMISSION_DENIED, "{}", refusal_text(*id));
  } else if (!id && is_client() && not_after != 0 && wall_now() >= not_after) {
    access_ = fail(Code::GRANT_EXPIRED, "this node's ticket has expired; connect with a new one");
  }
  if (access_ || !had_access) return;
  if (!is_client()) log(LogLevel::error, "{}", notice(context_.identity.id()));
  host_->cut_off();
  enforce();
}

std::string RevocationDriver::notice(const NodeId& member) const {
  const crypto::Membership* known = ledger_.ticket_of(member);
  const crypto::Membership ticket = known != nullptr ? *known : crypto::Membership();
  std::optional<std::string> id = list_.find(ids_of(member, ticket));
  if (!id && member == context_.identity.id() && !access_ && refusal_) id = refusal_->id;
  if (!id) return expiry_notice(ticket.not_after, wall_now());
  return is_ticket_id(*id)
             ? "the member's ticket was revoked; restart it with `--join` and a new ticket, or remove it"
             : "the member was revoked; remove it with `aspen member remove`";
}

rt::Task<Result<Frame>> RevocationDriver::handle(rt::Cx& cx, Caller caller, Frame request) {
  if (const auto* have = std::get_if<Have>(&request)) {
    if (const auto found = neighbours_.find(caller.node); found != neighbours_.end()) {
      found->second.count = have->count;
      if (have->count > list_.size()) stirred_.notify_all();
      if (have->count > list_.size()) spread();
    }
    co_return have->count < list_.size() ? Frame(list_.message()) : Frame(Have{list_.size()});
  }
  ASPEN_CO_CHECK(caller.ticket.require(crypto::Permission::admin, ""));
  if (caller.ticket.from_plain_client) {
    co_return fail(Code::PERMISSION_DENIED,
                   "revocation needs a member's ticket, or one made from that with `--allow admin`");
  }
  if (const auto* replace = std::get_if<Replace>(&request)) {
    if (caller.node != context_.identity.id() && !is_member(caller.node))
      co_return fail(Code::PERMISSION_DENIED, "only a member may ask a node to replace its ticket");
    const Result<> replaced = own_.replace(replace->id);
    co_return Outcome{
        .warning = replaced ? "" : printable_message(replaced.error().message).substr(0, kWarningBytesMax)};
  }
  if (host_->is_data_member() && std::holds_alternative<Query>(request) && is_member(caller.node)) {
    ASPEN_CO_CHECK(co_await compare_lists(cx, caller.node, kPeerTime));
    ASPEN_CO_CHECK(co_await save_list(cx));
    co_return Outcome{};
  }
  if (!host_->has_replica()) co_return fail(Code::NOT_LEADER, "this node does not hold the default store");
  if (const auto* query = std::get_if<Query>(&request)) co_return co_await ledger_.query(cx, *query);
  if (const auto* wanted = std::get_if<Revoke>(&request))
    co_return co_await ledger_.revoke(cx, std::move(caller), *wanted);
  co_return fail(Code::PROTOCOL, "a reply was sent as a request");
}

rt::Task<Result<Frame>> RevocationDriver::attempt(rt::Cx& cx, Frame request) {
  ASPEN_CO_TRY(const NodeId leader, co_await host_->leader(cx));
  const auto connect = [&](rt::Cx& task) { return context_.peers.connect(task, leader); };
  if (!co_await rt::timeout(cx, kPeerTime, connect))
    co_return fail(Code::UNAVAILABLE, "the leader, {}, is unreachable", leader.short_string());
  co_return co_await ask(cx, context_.peers, leader, std::move(request), kRequestTime);
}

rt::Task<Result<Outcome>> RevocationDriver::ask_leader(rt::Cx& cx, Frame request) {
  for (;;) {
    Result<Frame> reply = co_await attempt(cx, request);
    if (reply) {
      if (auto* outcome = std::get_if<Outcome>(&*reply)) co_return std::move(*outcome);
      co_return fail(Code::PROTOCOL, "the leader sent the wrong kind of reply");
    }
    const Error& error = reply.error();
    if (!is_transient(error)) co_return std::unexpected(error);
    if (const Result<> slept = co_await cx.sleep(kTickPeriod); !slept) {
      co_return std::unexpected(Error(slept.error().code, Applied::MAYBE, error.message));
    }
  }
}

rt::Task<Result<Entry>> RevocationDriver::revoke_with(rt::Cx& cx, std::string target, bool keep_work) {
  ASPEN_CO_TRY(std::string id, parse_target(target, context_.identity.network));
  Revoke request{std::move(id)};
  if (keep_work) request.keeps_work.emplace(true);
  Result<Outcome> answer = co_await ask_leader(cx, std::move(request));
  if (!answer && keep_work && answer.error().code == Code::PROTOCOL) {  // an older leader cannot decode it
    co_return fail(Code::UNSUPPORTED, "keeping a ticket's work needs cluster version {}; upgrade all members",
                   kv::kClusterVersionKeptWork);
  }
  ASPEN_CO_TRY(Outcome outcome, std::move(answer));
  if (outcome.entries.empty()) co_return fail(Code::PROTOCOL, "the leader's reply names no revocation");
  co_return std::move(outcome.entries.front());
}

rt::Task<Result<std::vector<module::Belonging>>> RevocationDriver::belongings(rt::Cx& cx,
                                                                              std::string target) {
  ASPEN_CO_CHECK(context_.identity.membership.require(crypto::Permission::admin, {}));
  ASPEN_CO_TRY(const std::string id, parse_target(target, context_.identity.network));
  std::vector<module::Belonging> all;
  if (!is_ticket_id(id)) co_return all;
  for (module::Belongings* one : host_->belongings()) {
    ASPEN_CO_TRY(std::vector<module::Belonging> found, co_await one->made_by(cx, id, kBelongingsMax));
    std::ranges::move(found, std::back_inserter(all));
  }
  co_return all;
}

rt::Task<Result<RevokedMember>> RevocationDriver::revoke_member(rt::Cx& cx, std::optional<NodeId> node) {
  if (!node) co_return fail(Code::INVALID_ARGUMENT, "the node id is empty; `aspen status` lists the members");
  if (node == context_.identity.id())
    co_return fail(Code::INVALID_ARGUMENT, "a member cannot revoke itself; ask from another node");
  ASPEN_CO_CHECK(co_await host_->remove_member(cx, *node));
  Result<Outcome> outcome = co_await ask_leader(cx, Revoke{node->to_string(), true});
  if (!outcome) {
    co_return std::unexpected(
        Error(outcome.error().code, Applied::MAYBE,
              "the member was removed, but revoking it failed: " + outcome.error().message));
  }
  RevokedMember result{{}, std::move(outcome->warning)};
  for (Entry& entry : outcome->entries) result.revoked.push_back(std::move(entry.id));
  co_return result;
}

}  // namespace

std::unique_ptr<Revocations> Revocations::make(const module::Context& context, std::unique_ptr<Host> host) {
  return std::make_unique<RevocationDriver>(context, std::move(host));
}

}  // namespace aspen::revocation
