#include "core/kv_service/service.h"

#include <algorithm>

#include "core/base/buggify.h"
#include "core/base/loss.h"
#include "core/base/mutant.h"
#include "core/kv/index_limits.h"
#include "core/kv/limits.h"
#include "core/kv/quota_limits.h"
#include "core/kv_service/growth.h"
#include "core/kv_service/oversight.h"
#include "core/module/steps/step_kind.h"
#include "core/module/steps/step_version.h"
#include "core/net/limits.h"

namespace aspen::node {
namespace {

bool reads_for_program(const Request& request) {
  if (request.keyspace == kv::Keyspace::user) return true;
  if (request.kind != RequestKind::range) return false;
  const auto range = kv::decode_range_request(BytesView(request.body));
  const auto is_in = [&](module::Area area) {
    return range->start.starts_with(module::system_key(area, {}));
  };
  return range && (is_in(module::Area::collection) || is_in(module::Area::registry));
}

// The newest lease that the command uses, unless the caller may use all. The state machine checks a
// revocation against one prefix only, so one by a ticket with several is checked here.
kv::LeaseId lease_to_check(const Caller& caller, const kv::Command& command) {
  const bool for_steps = kv::is_step_lease(command.prefix, command.keyspace);
  if (!for_steps && caller.ticket->allows(lease_permission(command.keyspace), {})) return 0;
  if (command.kind != kv::Command::Kind::lease_revoke)
    return LeaseService::newest_attached(command.transaction);
  return command.prefixes.empty() ? 0 : command.leases.at(0);
}

// The leases under which the command's steps make claims, unless the caller may use all. A claim under
// another ticket's lease would outlast the caller's revocation.
std::set<kv::LeaseId> claim_leases(const Caller& caller, const kv::Command& command) {
  std::set<kv::LeaseId> leases;
  if (caller.ticket->allows(crypto::Permission::coordinate, {})) return leases;
  for (const kv::Op* op : kv::steps_of(command.transaction)) {
    const std::optional<coord::Step> step = coord::step_head(*op);
    if (step && step->action == coord::Step::Action::apply && step->claim.lease != 0)
      leases.insert(step->claim.lease);
  }
  return leases;
}

std::vector<Bytes> listed_lease_scope(const Caller& caller) {
  if (caller.ticket->allows(crypto::Permission::admin, {})) return {Bytes()};
  return caller.ticket->prefixes(crypto::Permission::kv_read);
}

// Of a read through Store::cached.
template <typename T>
bool missed_cache(const Result<T>& read) {
  return read ? ASPEN_BUGGIFY("node-read-misses-cache") : read.error().code == Code::UNAVAILABLE;
}

Result<Bytes> encoded(const Result<kv::GetReply>& reply) {
  if (!reply) return std::unexpected(reply.error());
  return kv::encode(*reply);
}

// The size of a get's row, if that is cached. It copies nothing.
std::optional<size_t> cached_size(const kv::StateMachine& machine, const Request& request) {
  const auto get = kv::decode_get_request(BytesView(request.body));
  if (!get || get->revision != 0) return std::nullopt;
  const store::Reader* cache = machine.store().cached();
  const Result<store::RowPtr> row =
      (cache != nullptr ? *cache : machine.store())
          .find(kv::layout::record_key(machine.generation(request.keyspace), get->key));
  if (!row) return std::nullopt;
  return *row ? (*row)->value().size() : 0;
}

bool is_of_groups(RequestKind kind) {
  return kind == RequestKind::join || kind == RequestKind::remove_member ||
         kind == RequestKind::transfer_leadership || kind == RequestKind::group_command ||
         kind == RequestKind::digests;
}

bool may_observe(const Caller& caller, BytesView prefix) {
  return caller.ticket->allows(crypto::Permission::kv_read, prefix) ||
         caller.ticket->allows(crypto::Permission::admin, prefix);
}

}  // namespace

Response Service::failure(Error error) const {
  return failure(replica_.group(), std::move(error));
}

Response Service::failure(const Group& group, Error error) {
  Response response{std::unexpected(group.stopped_here(std::move(error))), std::nullopt};
  if (response.body.error().code == Code::NOT_LEADER) {
    if (const raft::Member* leader = group.leader())
      response.leader = LeaderHint{leader->node, leader->address};
  }
  return response;
}

Service::~Service() {
  own_reads_->close();
  for (Unfinished& one : std::exchange(unfinished_, {})) {
    one.respond({fail(Code::SHUTDOWN, "the node is closing"), std::nullopt});
  }
}

// One that has stopped has its part in other groups still.
Result<> Service::check_store(RequestKind kind) const {
  const auto& stopped = replica_.driver().failure();
  if (!stopped || is_of_groups(kind)) return {};
  return std::unexpected(Error(stopped->code, Applied::NO, stopped->message));
}

// Who knows this member only finds the others by it, one after the other.
Response Service::elsewhere(const Error& stopped) {
  Response response = failure(stopped);
  std::vector<raft::Member> others = replica_.driver().core().config().members;
  // It stopped while it was joining, so its failure is not that of the store.
  if (others.empty()) return {fail(Code::NOT_LEADER, "{}", response.body.error().message), std::nullopt};
  std::erase_if(others, [this](const raft::Member& one) {
    return one.peer == replica_.group().peer() || !takes_part(one);
  });
  if (others.empty() || ASPEN_MUTANT("node-stopped-knows-nobody")) return response;
  const raft::Member& next = others[sent_on_++ % others.size()];
  return {fail(Code::NOT_LEADER, "{}", response.body.error().message), LeaderHint{next.node, next.address}};
}

// A replica that cannot read its own state leaves the read to another, and is mended or stops. It does not
// stop if the majority needs it: the same read would then stop one replica after the other.
Response Service::of_read(Result<Bytes> reply) {
  if (!reply) replica_.explain_compaction(reply.error());
  if (reply || (reply.error().code != Code::CORRUPT && reply.error().code != Code::IO))
    return {std::move(reply), std::nullopt};
  const raft::Status status = replica_.driver().core().status();
  const auto running = std::ranges::count_if(status.progress, [&](const auto& other) {
    return other.second.active && status.config.is_voter(other.first);
  });
  if (2 * running > std::ranges::count(status.config.members, raft::MemberRole::voter, &raft::Member::role))
    replica_.driver().read_failed(reply.error());
  if (has_stopped()) return elsewhere(reply.error());
  if (reply.error().code != Code::CORRUPT) return {std::move(reply), std::nullopt};
  replica_.scrubber().note(reply.error());
  // Without a willing heir, the others are down or damaged too.
  const bool has_heir = std::ranges::any_of(status.progress, [&](const auto& other) {
    return other.second.active && !other.second.reluctant && status.config.is_voter(other.first);
  });
  if (has_heir || replica_.can_rebuild())
    return failure(Error(Code::UNAVAILABLE, Applied::NO, reply.error().message));
  return leaves_reads() ? elsewhere(reply.error()) : Response{std::move(reply), std::nullopt};
}

void Service::handle(const Caller& caller, Request request, Respond respond, const RequestSource& source) {
  if (replica_.group().id() != kStoreGroup && is_of_groups(request.kind))
    return respond(failure(Error(Code::UNSUPPORTED, Applied::NO, "a named store has no say about groups")));
  if (Result<> serves = check_store(request.kind); !serves) return respond(elsewhere(serves.error()));
  if (auto allowed = authorize(replica_.schema(), caller, request); !allowed) {
    if (!admin_may_list(replica_.schema(), caller, request)) return respond(failure(allowed.error()));
    if (request.keyspace == kv::Keyspace::system) {
      respond = [&schema = replica_.schema(), inner = std::move(respond)](Response response) mutable {
        if (response.body) response.body = outline_reply(schema, *response.body);
        inner(std::move(response));
      };
    }
  }
  InFlight& of_caller = in_flight_[caller.node];
  uint32_t& in_flight = of_caller.by_kind.at(std::to_underlying(request.kind));
  if (in_flight >= limits::kRequestsPerPeerMax || ASPEN_BUGGIFY("node-service-overloaded")) {
    return respond(
        failure(Error(Code::OVERLOADED, fmt::format("{} requests of this node wait already; at most {}",
                                                    in_flight, limits::kRequestsPerPeerMax))));
  }
  ++in_flight;
  ++of_caller.all;
  ++requests_;
  Respond counted = [this, alive = std::weak_ptr<bool>(alive_), node = caller.node, &in_flight, &of_caller,
                     respond = std::move(respond)](Response response) mutable {
    if (!alive.expired()) {
      --in_flight;
      if (--of_caller.all == 0) in_flight_.erase(node);
    }
    respond(std::move(response));
  };
  switch (request.kind) {
    case RequestKind::write:
      return write(caller, request.keyspace, std::move(request.body), std::move(counted));
    case RequestKind::get:
    case RequestKind::range:
    case RequestKind::quotas:
    case RequestKind::index_scan:
    case RequestKind::indexes:
      return read(caller, std::move(request), std::move(counted), source);
    case RequestKind::status:
      return counted({status_(), std::nullopt});
    case RequestKind::members:
      return counted(members(request.version));
    case RequestKind::join:
      auditor_->observe(caller, request, counted);
      return join(caller, request.body, std::move(counted));
    case RequestKind::remove_member:
    case RequestKind::transfer_leadership:
      if (auto allowed = check_not_removed(replica_.driver().core().config(), caller.node, request);
          !allowed) {
        return counted(failure(allowed.error()));
      }
      auditor_->observe(caller, request, counted);
      return change_members(request, std::move(counted));
    case RequestKind::group_command:
      return group_command(request.body, std::move(counted));
    case RequestKind::hold_history:
      return counted(hold_history(request.body));
    case RequestKind::digests:
      return counted({digests(request.body), std::nullopt});
    case RequestKind::wait:
      return steps_.wait(caller, request.body, with_hint(std::move(counted)));
    case RequestKind::lease_keep_alive:
    case RequestKind::lease_info:
    case RequestKind::lease_list:
      return about_leases(caller, request, std::move(counted));
  }
}

Result<> Service::attribute(const Caller& caller, kv::Command& command) {
  using Kind = kv::Command::Kind;
  if (command.expires) {
    command.prefix.clear();
    command.share = caller.ticket->share;
    ASPEN_CHECK(LeaseService::restrict(lease_scope(caller, command), command));
    return replica_.leases(command.keyspace).stamp(command);
  }
  // A sole member raises the version only on demand.
  if (command.kind == Kind::index_create && !replica_.driver().replacing() &&
      replica_.machine().indexes().size() >= limits::kCutIndexesOfKeyMax)
    (void)replica_.version().require(kv::kClusterVersionWholeIndexes);
  if (command.kind == Kind::lease_grant || command.kind == Kind::lease_revoke) {
    const LeaseService::Scope scope = lease_scope(caller, command);
    if (kv::is_step_lease(command.prefix, command.keyspace))
      command.prefix.clear();  // the scope has the mark
    ASPEN_CHECK(LeaseService::restrict(scope, command));
  }
  if (command.kind != Kind::open_session && command.kind != Kind::lease_grant) return {};
  command.owner = caller.node;
  command.share = caller.ticket->share;
  Result<> supported = replica_.version().require(kv::version_needed(command));
  if (supported || supported.error().code != Code::UNSUPPORTED || !command.prefixes.empty()) return supported;
  command.share = kMembersShare;  // shares begin when the last member has been upgraded
  return {};
}

void Service::write(const Caller& caller, kv::Keyspace keyspace, Bytes command, Respond respond) {
  // Checked before it is replicated: what a peer sends must not cost every member a log entry.
  auto decoded = kv::decode_command(command);
  Result<> valid =
      decoded ? authorize(replica_.schema(), caller, *decoded) : std::unexpected(decoded.error());
  // Of a lease, authorize() does not say whose it is.
  const bool beyond_ticket = !valid || (decoded->kind == kv::Command::Kind::lease_revoke &&
                                        !caller.ticket->allows(crypto::Permission::kv_write, {}));
  if (decoded && beyond_ticket && admin_may_remove(replica_.schema(), caller, *decoded)) {
    valid = {};
    auditor_->observe_removal(caller, *decoded, respond);
  }
  if (valid && decoded->keyspace != keyspace) {
    valid = fail(Code::PROTOCOL, "the request and its command name different keyspaces");
  }
  if (valid) {
    const Result<bool> rewritten =
        coord::admit_row_steps(replica_.schema(), *caller.ticket, decoded->transaction);
    if (!rewritten) return respond(failure(rewritten.error()));
    if (*rewritten) command = kv::encode(*decoded);
  }
  if (valid) valid = kv::validate(*decoded);
  if (valid) valid = steps_.check(decoded->transaction);
  if (valid && keyspace == kv::Keyspace::system)
    valid = authorize_values(replica_.schema(), *caller.ticket, decoded->transaction);
  if (valid && decoded->kind == kv::Command::Kind::quota_set) valid = check_quota_share(caller, *decoded);
  if (valid) {
    const Result<uint64_t> most = replica_.objects_bytes_max(*decoded);
    if (!most) return respond(failure(most.error()));
    if (std::exchange(decoded->objects_bytes_max, *most) != *most) command = kv::encode(*decoded);
  }
  if (valid) {
    const Result<uint32_t> version = coord::version_with_steps(replica_.schema(), *decoded);
    valid = version ? replica_.version().require(*version, *decoded) : std::unexpected(version.error());
  }
  if (valid && (decoded->kind != kv::Command::Kind::write || decoded->expires)) {
    valid = attribute(caller, *decoded);
    command = kv::encode(*decoded);
  }
  if (!valid) return respond(failure(valid.error()));
  if (keyspace == kv::Keyspace::system || decoded->kind == kv::Command::Kind::write) {
    const Result<bool> amended = auditor_->amend(caller, *decoded);
    if (!amended) return respond(failure(amended.error()));
    if (*amended) command = kv::encode(*decoded);
  } else {
    auditor_->observe(caller, *decoded, respond);
  }
  if (decoded->kind == kv::Command::Kind::quota_set) {
    decoded->rows_max = ASPEN_BUGGIFY("node-quota-first-step-small") ? 1 : limits::kQuotaStepRows;
    command = kv::encode(*decoded);
  }
  if (const bool forgets = replica_.forgets(*decoded); forgets != decoded->forgets) {
    decoded->forgets = forgets;
    command = kv::encode(*decoded);
  }
  const kv::SessionId session = ASPEN_MUTANT("node-session-of-anybody") ? 0 : decoded->session;
  const kv::LeaseId lease = lease_to_check(caller, *decoded);
  const std::set<kv::LeaseId> claimed = claim_leases(caller, *decoded);
  const uint64_t newest = std::max({session, lease, claimed.empty() ? 0 : *claimed.rbegin()});
  if (newest == 0) return propose(*decoded, std::move(command), std::move(respond));
  if (newest <= replica_.machine().applied() && !ASPEN_BUGGIFY("node-service-session-not-applied")) {
    return propose_if_own(caller, *decoded, std::move(command), std::move(respond));
  }
  // The caller knows a session or a lease from an earlier leader; what made it is committed.
  replica_.read({},
                [this, caller, decoded = *std::move(decoded), command = std::move(command),
                 alive = std::weak_ptr<bool>(alive_), respond = std::move(respond)](Result<> ready) mutable {
                  if (alive.expired()) return respond({fail(Code::SHUTDOWN, "the node is closing"), {}});
                  if (!ready) return respond(failure(std::move(ready).error()));
                  propose_if_own(caller, decoded, std::move(command), std::move(respond));
                });
}

void Service::propose_if_own(const Caller& caller, const kv::Command& decoded, Bytes command,
                             Respond respond) {
  if (replica_.driver().replacing()) {
    return respond(failure(Error(Code::UNAVAILABLE, "the state is being replaced by a snapshot")));
  }
  Result<> own = check_session(caller.node, decoded.session);
  if (const kv::LeaseId lease = lease_to_check(caller, decoded); own && lease != 0) {
    const LeaseService& leases = leases_[decoded.keyspace];
    const LeaseService::Scope scope = lease_scope(caller, decoded);
    own = decoded.kind == kv::Command::Kind::write ? leases.check_attached(scope, decoded.transaction)
                                                   : leases.check_visible(scope, lease);
  }
  for (const kv::LeaseId lease : claim_leases(caller, decoded)) {
    if (!own) break;
    const kv::Command of_steps{.prefix = Bytes(kv::kStepLeaseMark), .keyspace = kv::Keyspace::system};
    own = leases_[kv::Keyspace::system].check_visible(lease_scope(caller, of_steps), lease);
  }
  if (!own) return respond(failure(own.error()));
  propose(decoded, std::move(command), std::move(respond));
}

// Ids are log indexes: what has been applied says all there is to say about the lower ones, and the higher
// ones are nobody's yet, even if the next entry opens one.
Result<> Service::check_session(const NodeId& caller, kv::SessionId session) const {
  if (session > replica_.machine().applied() && !ASPEN_MUTANT("node-session-to-come")) {
    return std::unexpected(
        Error(Code::SESSION_EXPIRED, Applied::NO, fmt::format("session {} is not open", session)));
  }
  const std::optional<NodeId> owner = replica_.machine().session_owner(session);
  if (!owner || *owner == NodeId() || *owner == caller) return {};
  return std::unexpected(Error(Code::PERMISSION_DENIED, Applied::NO,
                               fmt::format("session {} is another node's; open one", session)));
}

void Service::propose(const kv::Command& decoded, Bytes command, Respond respond) {
  auto answer = [this, alive = std::weak_ptr<bool>(alive_),
                 respond = std::move(respond)](Result<Bytes> reply) mutable {
    if (reply || alive.expired()) return respond({std::move(reply), std::nullopt});
    respond(failure(std::move(reply).error()));
  };
  using Adds = raft::Driver::Adds;
  const raft::Driver& driver = replica_.driver();
  bool puts = kv::adds_data(decoded);
  // It costs a read, so only when it may matter.
  if (puts && (driver.little_room() || !driver.trouble().empty()) && !driver.replacing())
    puts = !only_manages(replica_.schema(), decoded, replica_.machine());
  const Adds adds = puts || steps_.adds_data(decoded.transaction) ? Adds::data : Adds::nothing;
  steps_.propose(decoded.transaction, std::move(command), std::move(answer), adds);
}

// A copy that differs from the others may give wrong answers. One with other damage gives errors.
bool Service::leaves_reads() const {
  const Scrubber& scrubber = replica_.scrubber();
  if (!scrubber.damage() || replica_.group().is_alone()) return false;
  return !replica_.group().leads() || replica_.driver().halted() || scrubber.may_be_wrong();
}

bool Service::fresh_enough(const Freshness& wanted) const {
  if (ASPEN_MUTANT("node-read-not-confirmed")) return true;
  if (!wanted.stale()) return false;
  if (wanted.age_max == 0 || ASPEN_MUTANT("node-stale-any-age")) return true;
  return fresh_as_of_ >= 0 && executor_.env().now() - fresh_as_of_ <= wanted.age_max;
}

// A revision that a caller knows may be one that this member has still to apply.
bool Service::has_revision(const Request& request) const {
  uint64_t wanted = 0;
  if (request.kind == RequestKind::get) {
    if (auto get = kv::decode_get_request(BytesView(request.body))) wanted = get->revision;
  } else if (request.kind == RequestKind::range) {
    if (auto range = kv::decode_range_request(BytesView(request.body))) wanted = range->revision;
  }
  return wanted <= replica_.machine().applied() || ASPEN_MUTANT("node-stale-revision-refused");
}

void Service::read(const Caller& caller, Request request, Respond respond, const RequestSource& source) {
  bool stale = request.freshness.stale();
  // Its own modules read their catalogs so, and ask no other member.
  const bool stays = stale && !replica_.driver().halted() && !replica_.scrubber().may_be_wrong();
  if (leaves_reads() && !stays)
    return respond(elsewhere({Code::UNAVAILABLE, Applied::NO, replica_.driver().damage()}));
  if (stale && (replica_.driver().replacing() || ASPEN_BUGGIFY("node-service-replacing"))) {
    return respond(failure(Error(Code::UNAVAILABLE, "the state is being replaced by a snapshot")));
  }
  const bool scans = request.kind == RequestKind::index_scan;
  const bool unconfirmed = scans && ASPEN_MUTANT("node-index-scan-not-confirmed");
  // The engine's own stale reads are for what must work without a leader, such as backups.
  const bool rewound = stale && fresh_as_of_ < 0 && replica_.driver().rewound() &&
                       reads_for_program(request) && !ASPEN_MUTANT("node-stale-read-after-restart");
  const bool here = unconfirmed || (!rewound && fresh_enough(request.freshness) && has_revision(request));
  if (here) return answer_in_turn(caller, std::move(request), std::move(respond), source);
  if (replica_.driver().behind())
    return respond(failure(Error(Code::NOT_LEADER, Applied::NO, "this member is behind its leader")));
  bool lease = request.freshness.kind == Freshness::Kind::lease;
  TimeNs began = executor_.env().now();
  replica_.read({.lease = lease, .here = stale},
                [this, began, source, alive = std::weak_ptr<bool>(alive_), caller,
                 request = std::move(request), respond = std::move(respond)](Result<> ready) mutable {
                  if (alive.expired()) return respond({fail(Code::SHUTDOWN, "the node is closing"), {}});
                  if (!ready) return respond(failure(std::move(ready).error()));
                  fresh_as_of_ = std::max(fresh_as_of_, began);
                  answer_in_turn(caller, std::move(request), std::move(respond), source);
                });
}

void Service::answer_in_turn(const Caller& caller, Request&& request, Respond respond,
                             const RequestSource& source) {
  ReadQueue& reads = source.reads != nullptr ? *source.reads : *own_reads_;
  const bool gets = request.kind == RequestKind::get;
  const bool open = gets && reads.is_open();
  const std::optional<size_t> size = gets && !open ? cached_size(replica_.machine(), request) : std::nullopt;
  const bool looked = open || (size && *size <= limits::kSmallMessageBytes);
  if (std::optional<Response> response = looked ? get_cached(request) : std::nullopt) {
    reads.count(*response);
    return respond(*std::move(response));
  }
  auto run = [this, alive = std::weak_ptr<bool>(alive_), caller, request = std::move(request),
              looked](Respond done) {
    if (alive.expired()) return done({fail(Code::SHUTDOWN, "the node is closing"), {}});
    if (Result<> readable = check_readable(); !readable) return done(failure(readable.error()));
    looked ? get_cold(request, std::move(done)) : answer(caller, request, std::move(done));
  };
  // Gets share batches of disk reads. A scan keeps its unfinished page in memory.
  const size_t reserved = size.value_or(ReadQueue::kBytesMax / (gets ? 256 : 8));
  reads.add(std::make_shared<ReadQueue::Read>(source.id, source.deadline, reserved, std::move(run),
                                              std::move(respond)),
            size && !looked);
}

void Service::answer(const Caller& caller, const Request& request, Respond respond) {
  if (request.kind == RequestKind::range) {
    auto range = kv::decode_range_request(request.body);
    if (!range) return respond(failure(range.error()));
    auto warm_up = [this, range = *range, keyspace = request.keyspace] {
      return replica_.machine().warm_up(range, keyspace);
    };
    auto step = [this, range = *std::move(range), keyspace = request.keyspace,
                 in_use = replica_.machine().shared_store(), page = std::optional<kv::RangePage>()](
                    const store::Reader* rows, size_t) mutable -> std::optional<Result<Bytes>> {
      if (!page) {
        auto begun = replica_.machine().begin_range(range, keyspace, rows);
        if (!begun) return std::unexpected(std::move(begun).error());
        page.emplace(*std::move(begun));
      }
      auto reply = page->step_encoded();
      if (reply && !*reply) return std::nullopt;
      page.reset();  // after a cache miss it begins again
      if (!reply) return std::unexpected(std::move(reply).error());
      return **std::move(reply);
    };
    answer_in_steps({std::move(step), std::move(warm_up), std::move(respond)});
  } else if (request.kind == RequestKind::index_scan) {
    auto asked = kv::decode_index_scan_request(request.body);
    if (!asked) return respond(failure(asked.error()));
    auto warm_up = [this, asked = *asked] { return replica_.machine().warm_up(asked); };
    auto step = [this, asked = *std::move(asked), caller](
                    const store::Reader* rows, size_t marks_max) mutable -> std::optional<Result<Bytes>> {
      auto reply = scan(caller, asked, marks_max, rows);
      if (!reply) return std::unexpected(std::move(reply).error());
      if (!reply->entries.empty() || !reply->more) return kv::encode(*reply);
      (asked.reverse ? asked.end : asked.start) = std::move(reply->continuation);
      return std::nullopt;
    };
    answer_in_steps({std::move(step), std::move(warm_up), std::move(respond)});
  } else if (request.kind == RequestKind::get) {
    std::optional<Response> response = get_cached(request);
    response ? respond(*std::move(response)) : get_cold(request, std::move(respond));
  } else {
    respond({request.kind == RequestKind::quotas ? quotas(caller, !request.body.empty()) : indexes(caller),
             std::nullopt});
  }
}

// For a read that has waited since it was confirmed. The state is only newer by now, so it stays
// linearizable.
Result<> Service::check_readable() const {
  if (has_stopped()) return fail(Code::UNAVAILABLE, "this member has stopped");
  if (replica_.driver().replacing())
    return fail(Code::UNAVAILABLE, "the state is being replaced by a snapshot");
  return {};
}

std::optional<Response> Service::get_cached(const Request& request) {
  const kv::StateMachine& machine = replica_.machine();
  auto get = kv::decode_get_request(BytesView(request.body));
  if (!get) return failure(get.error());
  auto reply = machine.get(*get, request.keyspace, machine.store().resident());
  if (missed_cache(reply)) return std::nullopt;
  return of_read(encoded(reply));
}

void Service::get_cold(const Request& request, Respond respond) {
  const kv::StateMachine& machine = replica_.machine();
  const kv::Keyspace keyspace = request.keyspace;
  auto get = kv::decode_get_request(BytesView(request.body));
  if (!get) return respond(failure(get.error()));
  ColdReads::Load load = kv::layout::record_key(machine.generation(keyspace), get->key);
  if (get->revision != 0) load = machine.warm_up(*get, keyspace);
  auto resume = [this, keyspace, get = *std::move(get),
                 respond = std::move(respond)](Result<const store::Reader*> rows) mutable {
    if (!rows) return respond({std::unexpected(std::move(rows).error()), std::nullopt});
    if (Result<> readable = check_readable(); !readable) return respond(failure(readable.error()));
    respond(of_read(encoded(replica_.machine().get(get, keyspace, *rows))));
  };
  cold_reads_.add(std::move(load), std::move(resume));
}

void Service::answer_in_steps(Unfinished read) {
  unfinished_.push_front(std::move(read));
  go_on();
}

// A scan of an index begins anew in each step. The marks that it passed over are remembered, until something
// is put among them: so that puts do not keep it from its end, its steps grow.
void Service::go_on() {
  constexpr int kStepsOfASize = 64;
  Unfinished one = std::move(unfinished_.front());
  unfinished_.pop_front();
  const store::Reader* rows = one.warm_up ? replica_.machine().store().cached() : nullptr;
  const size_t marks_max = limits::kRangeRowsMax << std::min(one.steps++ / kStepsOfASize, 32);
  if (Result<> readable = check_readable(); !readable) {
    one.respond(failure(readable.error()));
  } else if (auto reply = one.step(rows, marks_max); reply && one.warm_up && missed_cache(*reply)) {
    ColdReads::Load load = std::exchange(one.warm_up, nullptr)();
    cold_reads_.add(std::move(load),
                    [this, one = std::move(one)](Result<const store::Reader*> loaded) mutable {
                      if (!loaded)
                        return one.respond({std::unexpected(std::move(loaded).error()), std::nullopt});
                      answer_in_steps(std::move(one));
                    });
  } else if (reply) {
    one.respond(of_read(*std::move(reply)));
  } else {
    unfinished_.push_back(std::move(one));
  }
  if (!unfinished_.empty()) executor_.schedule(go_on_);
}

StepService::Answer Service::with_hint(Respond respond) {
  return
      [this, alive = std::weak_ptr<bool>(alive_), respond = std::move(respond)](Result<Bytes> reply) mutable {
        if (reply || alive.expired()) return respond({std::move(reply), std::nullopt});
        respond(failure(std::move(reply).error()));
      };
}

Response Service::hold_history(BytesView body) {
  const Result<kv::GetRequest> asked = kv::decode_get_request(body);
  if (!asked) return failure(asked.error());
  const Result<> held = replica_.hold_history(asked->revision, executor_.now());
  return held ? Response{Bytes(), std::nullopt} : failure(held.error());
}

Result<Bytes> Service::digests(BytesView body) {
  ASPEN_TRY(const GroupCommand asked, decode_group_command(body));
  return digests_of(find_group(asked.group).value_or(nullptr));
}

void Service::about_leases(const Caller& caller, const Request& request, Respond respond) {
  auto answer = with_hint(std::move(respond));
  if (request.kind == RequestKind::lease_keep_alive) {
    leases_[request.keyspace].keep_alive(renewal_scope(caller, request.keyspace), request.body,
                                         std::move(answer));
  } else if (request.kind == RequestKind::lease_info) {
    leases_[request.keyspace].info(listed_lease_scope(caller), request.body, std::move(answer));
  } else {
    leases_[request.keyspace].list(listed_lease_scope(caller), request.body, std::move(answer));
  }
}

void Service::join(const Caller& caller, BytesView body, Respond respond) {
  auto join = decode_join(body);
  if (!join) return respond(failure(join.error()));
  auto group = find_group(join->group);
  if (!group && join->group == kStoreGroup) return respond(elsewhere(group.error()));
  if (!group) return respond(failure(group.error()));
  if (join->group != kStoreGroup && (*group)->empty()) {  // it waits for the founder itself
    return respond(failure(Error(Code::NOT_FOUND, fmt::format("group {} is not founded yet", join->group))));
  }
  if (join->group == kStoreGroup) {
    if (auto admitted = replica_.version().admit(caller.node, *join); !admitted)
      return respond(failure(admitted.error()));
    if (auto known = replica_.version().require(join->data ? kv::kClusterVersionDataMembers : 0); !known)
      return respond(failure(known.error()));
  }
  auto done = [this, id = join->group, data = join->data, alive = std::weak_ptr<bool>(alive_),
               respond = std::move(respond)](Result<> result) mutable {
    if (result && data && !alive.expired()) return respond({encode(roster()), std::nullopt});
    if (result || alive.expired()) return respond({Bytes(), std::nullopt});
    auto still = find_group(id);
    respond(still ? failure(**still, std::move(result).error()) : failure(still.error()));
  };
  (*group)->join(caller.node, *join, std::move(done));
}

void Service::change_members(const Request& request, Respond respond) {
  Result<MemberRequest> removal;
  Result<TransferRequest> transfer;
  const bool removes = request.kind == RequestKind::remove_member;
  removes ? void(removal = decode_member_request(request.body))
          : void(transfer = decode_transfer_request(request.body));
  if (!removal) return respond(failure(removal.error()));
  if (!transfer) return respond(failure(transfer.error()));
  const raft::GroupId id = removes ? removal->group : transfer->group;
  auto group = find_group(id);
  if (!group && id == kStoreGroup) return respond(elsewhere(group.error()));
  // It may have led the group a moment ago, which is where it was asked for as its leader.
  if (!group) return respond({fail(Code::NOT_LEADER, "{}", group.error().message), std::nullopt});
  if (removes && id == kStoreGroup && (*group)->leads() && executor_.now() < known_to_clients_at_)
    return respond(failure(Error(Code::UNAVAILABLE, Applied::NO, "clients may not know the new leader yet")));
  auto answer = [this, id, alive = std::weak_ptr<bool>(alive_),
                 respond = std::move(respond)](auto result) mutable {
    if (result) return respond({encode(*result), std::nullopt});
    auto still = alive.expired() ? Result<Group*>(nullptr) : find_group(id);
    if (!still || *still == nullptr) return respond({std::unexpected(result.error()), std::nullopt});
    respond(failure(**still, std::move(result).error()));
  };
  removes ? (*group)->remove(removal->node, std::move(answer))
          : (*group)->transfer(*transfer, std::move(answer));
}

Result<Group*> Service::find_group(raft::GroupId id) {
  if (id == kStoreGroup) {
    const auto& stopped = replica_.driver().failure();
    if (stopped) return std::unexpected(Error(stopped->code, Applied::NO, stopped->message));
    return &replica_.group();
  }
  if (Group* group = groups_.find(id)) return group;
  return std::unexpected(
      Error(Code::NOT_FOUND, Applied::NO, fmt::format("this node has no part in group {}", id)));
}

void Service::group_command(BytesView body, Respond respond) {
  auto command = decode_group_command(body);
  if (!command) return respond(failure(command.error()));
  if (command->group == kStoreGroup) {
    return respond(
        failure(Error(Code::PERMISSION_DENIED, Applied::NO,
                      "commands of groups are for callers with all keys, and not for the store's")));
  }
  auto group = find_group(command->group);
  if (!group) return respond(failure(group.error()));
  auto done = [this, id = command->group, alive = std::weak_ptr<bool>(alive_),
               respond = std::move(respond)](Result<Bytes> reply) mutable {
    if (reply) return respond({std::move(reply), std::nullopt});
    auto still = alive.expired() ? Result<Group*>(nullptr) : find_group(id);
    if (!still || *still == nullptr) return respond({std::move(reply), std::nullopt});
    respond(failure(**still, std::move(reply).error()));
  };
  (*group)->driver().propose(std::move(command->command), std::move(done));
}

Bytes Service::quotas(const Caller& caller, bool by_kind) const {
  QuotaList list{.quotas = replica_.machine().quotas(), .revision = replica_.machine().applied()};
  std::erase_if(list.quotas, [&](const kv::Quota& quota) { return !may_observe(caller, quota.prefix); });
  for (kv::Quota& quota : list.quotas) {
    if (by_kind) break;
    quota.bytes = quota.total_bytes();
    quota.other.reset();
  }
  return encode(list);
}

// A ticket that administers only some prefixes has a share of the table.
Result<> Service::check_quota_share(const Caller& caller, const kv::Command& command) const {
  const std::vector<Bytes> own = caller.ticket->share_prefixes(crypto::Permission::admin);
  if (own.empty() || (command.bytes_max == 0 && command.keys_max == 0) || replica_.driver().replacing())
    return {};
  ShareUse use{.capacity = limits::kQuotasMax};
  for (const kv::Quota& quota : replica_.machine().quotas()) {
    if (quota.prefix == command.prefix) return {};
    ++use.used;
    use.held += under_any(own, quota.prefix) ? 1 : 0;
  }
  return check_share(caller.ticket->share, use, "quotas", Code::LIMIT_EXCEEDED);
}

// Only here is it known what the index is over: it may be another one of the same name by now.
Result<kv::IndexScanReply> Service::scan(const Caller& caller, const kv::IndexScanRequest& request,
                                         size_t marks_max, const store::Reader* rows) const {
  const kv::Index* index = replica_.machine().indexes().find(request.index);
  if (index != nullptr && !ASPEN_MUTANT("node-index-scope-ignored")) {
    ASPEN_CHECK(caller.ticket->require(crypto::Permission::kv_read, index->prefix));
  }
  Result<kv::IndexScanReply> reply = replica_.machine().scan(request, marks_max, rows);
  if (index != nullptr && index->cut_from && replica_.machine().indexes().wants_whole()) {
    const Result<> raised = replica_.version().require(kv::kClusterVersionWholeIndexes);
    if (reply || raised) return reply;
    if (raised.error().code == Code::UNAVAILABLE) return std::unexpected(raised.error());
    // This scan worked before the upgrade began.
    if (raised.error().code == Code::UNSUPPORTED && reply.error().code == Code::LIMIT_EXCEEDED) {
      report_loss("a scan leaves out large values until the upgrade is finished: {}", reply.error().message);
      kv::IndexScanRequest cut = request;
      cut.cut = true;
      return replica_.machine().scan(cut, marks_max, rows);
    }
  }
  return reply;
}

Bytes Service::indexes(const Caller& caller) const {
  kv::IndexList list{replica_.machine().indexes().all()};
  std::erase_if(list.indexes, [&](const kv::Index& index) { return !may_observe(caller, index.prefix); });
  return kv::encode(list);
}

Roster Service::roster() const {
  const raft::Core& core = replica_.driver().core();
  const raft::Member* leader = replica_.group().leader();
  return {leader != nullptr ? leader->node : NodeId(), core.term(), core.commit(),
          replica_.machine().cluster_version(), core.committed_config()};
}

// An older client reaches logs and blobs only on the nodes of its one list. There the data members come last,
// and they send it on if it asks them about the default store.
Response Service::members(uint32_t caller_version) const {
  MemberList list;
  if (const raft::Member* leader = replica_.group().leader())
    list.leader = LeaderHint{leader->node, leader->address};
  for (const raft::Member& member : replica_.driver().core().config().members) {
    (takes_part(member) ? list.members : list.data_members).push_back({member.node, member.address});
  }
  if (caller_version < kv::kClusterVersionDataMembers)
    std::ranges::move(std::exchange(list.data_members, {}), std::back_inserter(list.members));
  return {encode(list), std::nullopt};
}

}  // namespace aspen::node
