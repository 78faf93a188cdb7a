#include "core/modules/revocation/ledger.h"

#include "core/base/mutant.h"
#include "core/kv/cluster_versions.h"

namespace aspen::revocation {

// A backup is restored into a new network, which has entries of its own.
Bytes Ledger::area_key(std::string_view id) const {
  return module::system_key(module::Area::revocation, context_.identity.network.view()).append(id);
}

Result<> Ledger::for_each_row(const Bytes& prefix,
                              const std::function<Result<>(const kv::KeyRecord&)>& visit) {
  kv::RangeRequest rest{.start = prefix + '\0', .end = prefix_end(prefix)};
  for (bool more = true; more;) {
    ASPEN_TRY(const kv::RangeReply page, host_.range(rest));
    for (const kv::KeyRecord& row : page.entries) ASPEN_CHECK(visit(row));
    more = page.more;
    rest.start = page.continuation;
  }
  return {};
}

Result<> Ledger::refresh() {
  std::set<std::string> ids;
  ASPEN_TRY(const kv::GetReply head, host_.get({area_key()}));
  const uint64_t revision = head.record ? head.record->mod_revision : 0;
  if (revision != revision_) {
    ASPEN_CHECK(for_each_row(area_key(), [&](const kv::KeyRecord& row) -> Result<> {
      ASPEN_TRY(const StoredEntry entry, codec::decode<StoredEntry>(row.record.value, "stored revocation"));
      ids.insert(entry.id);
      entries_.emplace(entry.id, entry);
      if (is_id(entry.id)) order_.emplace(row.record.mod_revision, entry.id);
      return {};
    }));
  }
  if (!inherited_ && host_.has_system_keyspace()) ASPEN_CHECK(inherit(ids));
  ASPEN_TEST_ASSERT(revision >= revision_);  // no revocation is taken back
  revision_ = revision;
  if (!ids.empty()) changed_(std::move(ids));
  return {};
}

// The tickets of the network that a backup came from admit nobody here, but they are the authors of its work.
Result<> Ledger::inherit(std::set<std::string>& ids) {
  std::set<std::pair<uint64_t, std::string>> by_age;
  ASPEN_CHECK(for_each_row(module::revoked_key(kTicketIdPrefix), [&](const kv::KeyRecord& row) -> Result<> {
    std::string id = row.key.substr(module::revoked_key({}).size());
    if (!entries_.contains(id)) by_age.emplace(row.record.mod_revision, std::move(id));
    if (by_age.size() > kInheritedMax) by_age.erase(by_age.begin());
    return {};
  }));
  for (const auto& [revision, id] : by_age) ids.insert(id);
  inherited_ = by_age.size();
  return {};
}

void Ledger::tick() {
  remember_tickets();
  if (!refresh() || saved_revision_ == revision_ || std::exchange(saving_, true)) return;
  context_.background.spawn("save revocations", [this](rt::Cx& cx) { return save(cx); })
      .then([this](const rt::Outcome<>&) { saving_ = false; });
}

// After a crash the log is applied again only when a quorum is back, so the state itself has to be on disk.
rt::Task<Result<>> Ledger::save(rt::Cx& cx) {
  const uint64_t revision = revision_;
  if (saved_revision_ < revision) {
    ASPEN_CO_CHECK(co_await host_.flush(cx));
  }
  saved_revision_ = std::max(saved_revision_, revision);
  co_return Result<>();
}

void Ledger::remember_tickets() {
  const Roster roster = host_.roster();
  const auto is_gone = [&](const NodeId& node) { return std::ranges::count(roster.removed, node) > 0; };
  if (founder_ && is_gone(*founder_)) {
    log(LogLevel::warn,
        "the founder {} was removed, and no member holds the root key; export it with `aspen ticket root-key "
        "DIR` before you erase that directory",
        std::exchange(founder_, std::nullopt).value().short_string());
  }
  std::erase_if(tickets_, [&](const auto& one) {
    return std::ranges::count(roster.members, one.first) + std::ranges::count(roster.removed, one.first) == 0;
  });
  for (const NodeId& node : roster.members) {
    if (const net::Connection* connection = context_.peers.find(node))
      tickets_[node] = connection->membership();
    if (!founder_ && holds_root_key(node).value_or(false)) founder_ = node;
  }
}

const crypto::Membership* Ledger::ticket_of(const NodeId& node) const {
  if (const net::Connection* connection = context_.peers.find(node)) return &connection->membership();
  const auto known = tickets_.find(node);
  return known != tickets_.end() ? &known->second : nullptr;
}

// Only the founder's grant is signed by the root key itself.
std::optional<bool> Ledger::holds_root_key(const NodeId& member) const {
  const crypto::Membership* ticket = ticket_of(member);
  return ticket != nullptr ? std::optional(ticket->links.size() == 1) : std::nullopt;
}

bool Ledger::affects(const std::string& id, const NodeId& member) const {
  const crypto::Membership* ticket = ticket_of(member);
  return std::ranges::count(ids_of(member, ticket != nullptr ? *ticket : crypto::Membership()), id) > 0;
}

rt::Task<Result<Frame>> Ledger::query(rt::Cx& cx, Query request) {
  ASPEN_CO_CHECK(co_await host_.catch_up(cx));
  ASPEN_CO_CHECK(refresh());
  ASPEN_CO_CHECK(co_await save(cx));
  Outcome outcome;
  if (request.with_entries) {
    for (const auto& [revision, id] : order_) outcome.entries.push_back(entries_.at(id));
  }
  co_return outcome;
}

rt::Task<std::set<NodeId>> Ledger::confirm(rt::Cx& cx) {
  std::set<NodeId> confirmed;
  const auto ask_one = [&](rt::Cx& task, NodeId node) -> rt::Task<Result<>> {
    if (co_await ask(task, context_.peers, node, Query{}, kPeerTime)) confirmed.insert(node);
    co_return Result<>();
  };
  const Roster roster = host_.roster();
  rt::Region region(cx, {.name = "confirm revocations"});
  for (const NodeId& node : roster.members) {
    region.spawn("ask", [&ask_one, node](rt::Cx& task) { return ask_one(task, node); });
  }
  co_await region.close();
  co_return confirmed;
}

// Errors: INVALID_ARGUMENT with the member's reason, or those of the exchange.
rt::Task<Result<>> Ledger::replace_ticket(rt::Cx& cx, NodeId member, std::string id) {
  const Result<Frame> reply = co_await ask(cx, context_.peers, member, Replace{id}, kReplaceTime);
  // A member that takes another ticket closes its connections, which may lose the reply.
  if (!reply && reply.error().code != Code::CONNECTION_LOST && reply.error().code != Code::UNAVAILABLE)
    co_return std::unexpected(reply.error());
  const auto* outcome = reply ? std::get_if<Outcome>(&*reply) : nullptr;
  if (outcome != nullptr && !outcome->warning.empty()) {
    co_return fail(Code::INVALID_ARGUMENT, "Member {} keeps its ticket: {}", member.short_string(),
                   outcome->warning);
  }
  while (affects(id, member)) {
    ASPEN_CO_CHECK(co_await cx.sleep(kTickPeriod));
    (void)co_await context_.peers.connect(cx, member);
  }
  remember_tickets();
  co_return Result<>();
}

rt::Task<std::string> Ledger::replace_tickets(rt::Cx& cx, std::string id) {
  std::string obstacle;
  const auto replace = [&](rt::Cx& task, NodeId member) -> rt::Task<Result<>> {
    const Result<> replaced = co_await replace_ticket(task, member, id);
    if (!replaced && replaced.error().code == Code::INVALID_ARGUMENT) obstacle = replaced.error().message;
    co_return Result<>();
  };
  const NodeId self = context_.identity.id();
  const Roster roster = host_.roster();
  // The deadline keeps a member that only pretends from holding up its revocation.
  rt::Region region(cx, {.deadline = cx.after(kReplaceTime), .name = "replace tickets"});
  for (const NodeId& member : roster.members) {
    if (member != self && affects(id, member))
      region.spawn("replace", [&replace, member](rt::Cx& task) { return replace(task, member); });
  }
  co_await region.close();
  // Last, because this ends the caller's connection. The caller then asks again.
  if (affects(id, self)) (void)co_await replace(cx, self);
  co_return obstacle;
}

rt::Task<Result<>> Ledger::check_quorum(rt::Cx& cx, std::string id) {
  std::string obstacle;
  if (is_ticket_id(id) && !ASPEN_MUTANT("revocation-replaces-no-ticket"))
    obstacle = co_await replace_tickets(cx, id);
  const auto affected = [&](const NodeId& node) { return affects(id, node); };
  if (std::ranges::none_of(host_.roster().voters, affected)) co_return Result<>();
  const std::set<NodeId> running = co_await confirm(cx);
  ASPEN_CO_CHECK(cx.checkpoint());
  const Roster roster = host_.roster();
  if (roster.changing) co_return fail(Code::UNAVAILABLE, "a membership change is under way");
  std::string names;
  size_t left = 0;
  for (const NodeId& node : roster.voters) {
    if (affected(node)) {
      names += (names.empty() ? "" : ", ") + node.short_string();
    } else if (running.contains(node)) {
      ++left;
    }
  }
  if (names.empty() || 2 * left > roster.voters.size()) co_return Result<>();
  co_return fail(
      Code::INVALID_ARGUMENT,
      "revoking {} would leave no quorum: it cuts off {}, and {} of {} voters would remain reachable; "
      "first {}{}{}",
      id, names, left, roster.voters.size(),
      is_ticket_id(id)
          ? "write another ticket to the file of their `--join @FILE`, restart those members with "
            "`--join` and another ticket, or remove them with `aspen member remove`"
          : "start the other members, or remove this one with `aspen member remove`",
      obstacle.empty() ? "" : ". ", obstacle);
}

Result<std::string> Ledger::spare_ticket(const NodeId& node, const Ids& caller) const {
  const crypto::Membership* ticket = ticket_of(node);
  if (ticket == nullptr) {
    return fail(
        Code::NOT_FOUND,
        "the leader does not know which ticket the member joined with; revoke it with `aspen ticket revoke`");
  }
  const Ids ids = ids_of(node, *ticket);
  if (ids.size() < 2) {
    return fail(Code::NOT_FOUND,
                "the founder's data directory holds the network's root key, which cannot be revoked; export "
                "it with `aspen ticket root-key DIR`, then erase that directory");
  }
  const std::string& id = ids[ids.size() - 2];
  if (entries_.contains(id)) return id;
  std::string user = std::ranges::count(caller, id) > 0 ? "the caller depends" : "";
  const Roster roster = host_.roster();
  for (const NodeId& member : roster.members) {
    if (affects(id, member)) user = fmt::format("member {} depends", member.short_string());
    if (user.empty() && ticket_of(member) == nullptr)
      user = fmt::format("unreachable member {} may depend", member.short_string());
  }
  if (user.empty()) return id;
  return fail(Code::IN_USE,
              "the member's ticket still admits new nodes, because {} on it; move its users to another "
              "ticket, then run `aspen ticket revoke {}`",
              user, id);
}

rt::Task<Result<>> Ledger::add(rt::Cx& cx, Caller caller, std::string id, bool keeps_work) {
  Ids added(1, id);
  if (entries_.contains(id)) {
    const bool is_kept = entries_.contains(kept_mark(id)) && !entries_.contains(stopped_mark(id));
    if (is_kept == keeps_work) co_return Result<>();
    if (keeps_work) {
      co_return fail(Code::INVALID_ARGUMENT,
                     "an earlier revocation has stopped the work of {}; `aspen ticket belongings` and `aspen "
                     "doctor` list what to set again or retry",
                     id);
    }
    added.front() = stopped_mark(id);
  } else if (keeps_work) {
    ASPEN_CO_CHECK(host_.require_version(kv::kClusterVersionKeptWork));
    added.push_back(kept_mark(id));
  }
  const uint64_t judged_at = revision_;
  for (const std::string& own : ids_of(caller.node, caller.ticket)) {
    if (entries_.contains(own)) co_return fail(Code::PERMISSION_DENIED, "{} was revoked", own);
    if (own != id) continue;
    // Tickets are not registered, so the caller is the only admin that is known to remain.
    co_return fail(
        Code::INVALID_ARGUMENT,
        "revoking {} would cut off the caller, which may be the last admin; use `--root-key FILE`, "
        "or an admin ticket that was not made from it",
        id);
  }
  if (!caller.ticket.is_member() &&
      std::ranges::any_of(host_.roster().members, [&](const NodeId& node) { return affects(id, node); })) {
    co_return fail(Code::PERMISSION_DENIED, "revoking {} cuts off a member, which needs a member's ticket",
                   id);
  }
  if (entries_.size() + inherited_.value_or(0) + added.size() > kEntriesMax) {
    co_return fail(Code::LIMIT_EXCEEDED,
                   "the network has {} revocations, which is the limit; restore a backup into a new network",
                   kEntriesMax);
  }
  ASPEN_CO_CHECK(co_await check_quorum(cx, id));
  const auto time_ms = static_cast<uint64_t>(std::max<WallNs>(cx.env().wall_now(), 0) / kMillisecond);
  kv::Transaction write{.compares = {kv::mod_revision_is(area_key(), judged_at)},
                        .then = {{.key = area_key()}}};
  for (const std::string& one : added)
    write.then.push_back(
        {.key = area_key(one), .value = codec::encode(StoredEntry{{one, caller.node, time_ms}})});
  if (is_ticket_id(id) && (!keeps_work || ASPEN_MUTANT("revocation-stops-kept-work")))
    write.then.push_back({.key = module::revoked_key(id)});
  ASPEN_CO_CHECK(host_.audit(caller, id, write));
  ASPEN_CO_TRY(const kv::WriteReply reply, co_await host_.propose(cx, std::move(write)));
  if (!reply.succeeded) co_return fail(Code::UNAVAILABLE, "another revocation came first");
  log(LogLevel::warn, "{} was revoked by node {}", id, caller.node.short_string());
  co_return refresh();
}

rt::Task<Result<Frame>> Ledger::revoke(rt::Cx& cx, Caller caller, Revoke request) {
  if (!is_id(request.id)) co_return fail(Code::INVALID_ARGUMENT, "expected a ticket id or a node id");
  if (!host_.roster().leads) co_return fail(Code::NOT_LEADER, "this member is not the leader");
  ASPEN_CO_TRY(auto turn, co_await turn_.lock(cx));
  ASPEN_CO_CHECK(co_await host_.catch_up(cx));
  ASPEN_CO_CHECK(refresh());
  if (std::ranges::count(host_.roster().removed, caller.node) > 0)
    co_return fail(Code::PERMISSION_DENIED, "a removed member cannot revoke");
  Outcome outcome;
  Ids ids{request.id};
  if (const Result<NodeId> node = NodeId::parse(request.id); node && request.with_ticket) {
    if (const Result<std::string> ticket = spare_ticket(*node, ids_of(caller.node, caller.ticket))) {
      ids.push_back(*ticket);
    } else {
      outcome.warning = ticket.error().message;
    }
  }
  for (const std::string& id : ids) {
    ASPEN_CO_CHECK(co_await add(cx, caller, id, is_ticket_id(id) && request.keeps_work.value_or(false)));
    outcome.entries.push_back(entries_.at(id));
  }
  turn.unlock();
  co_await confirm(cx);
  co_return outcome;
}

}  // namespace aspen::revocation
