#include "core/modules/fitness/fitness.h"

#include "core/kv_service/replica.h"
#include "core/module/ask.h"
#include "core/module/peer_table.h"
#include "core/module/wiring.h"

namespace aspen::fitness {
namespace {

constexpr uint64_t kMembersCircle = 0;
constexpr DurationNs kShiftMin = 2 * raft::Standing::kClockTolerance;
constexpr DurationNs kAskTime = 3 * kSecond;

constexpr module::Metric kMetrics[] = {
    {"fitness_slow_sync_ns",
     "Time of a sync while this member's disk is much slower than its peers'; else 0."},
    {"fitness_clock_shift_ns",
     "How far the time of a store that this member leads is ahead of the members' clocks."},
    {"fitness_clock_error_ns", "How far this member's clock is from the time on which a majority agrees."},
    {"fitness_clock_correcting", "1 while `aspen clock correct` is in effect."},
};

module::Made make_module(const module::Wiring& wiring) {
  return std::make_unique<Fitness>(wiring.context, wiring.node);
}

}  // namespace

extern constexpr module::Descriptor kModule{.name = "fitness", .make = make_module, .metrics = kMetrics};

std::vector<net::Subprotocol> Fitness::subprotocols() {
  return {{.id = module::kFitness,
           .on_stream = [this](net::Stream& stream) { responder_.accept(stream); },
           .on_datagram = std::bind_front(&Fitness::receive, this)}};
}

// A member can be elected, and stamp entries, before its modules start.
Result<> Fitness::attach(net::Endpoint* endpoint, const std::string& /*address*/,
                         const std::vector<crypto::TicketPeer>& /*ticket_peers*/) {
  endpoint_ = endpoint;
  const auto follow_skip = [this](DurationNs time) {
    if (stopped_) return;
    for (auto& [number, circle] : circles_) circle.follow_skip(time);
  };
  skips_ = rt::idle_wait(context_.executor, "clock", [](DurationNs) { return kNever; }, follow_skip);
  if (!node_.is_member()) return {};
  timer_.arm(context_.executor.now());
  // An open that fails stops no module.
  context_.background.spawn("fitness", [this](rt::Cx& cx) -> rt::Task<Result<>> {
    std::ignore = co_await cx.sleep_until(kNever);
    stopped_ = true;
    co_return Result<>();
  });
  return {};
}

rt::Task<Result<>> Fitness::start(rt::Cx& /*cx*/) {
  if (node_.is_member()) tick();
  co_return Result<>();
}

rt::Task<Result<>> Fitness::stop(rt::Cx& /*cx*/) {
  stopped_ = true;
  responder_.stop();
  co_return Result<>();
}

bool Fitness::has_journal() const {
  return node_.groups() != nullptr && (node_.replica() != nullptr || node_.data_member() != nullptr);
}

WallNs Fitness::wall_now() const {
  rt::Env& env = context_.executor.env();
  return has_journal() ? node_.logs()->writer().standing().wall_now(env) : env.wall_now();
}

bool Fitness::slow() const {
  const auto members = circles_.find(kMembersCircle);
  return members != circles_.end() && members->second.slowness() > 0;
}

DurationNs Fitness::clock_doubt() const {
  const auto members = circles_.find(kMembersCircle);
  return members != circles_.end() ? members->second.doubt() : 0;
}

void Fitness::add_circle(Circle::Ground ground) {
  if (endpoint_ == nullptr) return;
  const uint64_t number = ground.number;
  circles_.erase(number);
  circles_.try_emplace(number, context_.executor, *endpoint_, context_.identity.id(), std::move(ground),
                       node_.options().election);
  timer_.arm(context_.executor.now());
}

void Fitness::open_own_circle() {
  if (circles_.contains(kMembersCircle) || !has_journal()) return;
  add_circle({kMembersCircle, node_.logs()->writer(), *node_.groups(),
              [this] { return std::span(node_.roster().members); },
              node_.replica() != nullptr ? node_.replica()->driver().core().log().last_time() : 0});
}

void Fitness::connection_began(net::Connection& connection) {
  if (stopped_) return;
  open_own_circle();
  for (auto& [number, circle] : circles_) circle.greet(connection.peer());
}

void Fitness::receive(net::Connection& connection, BytesView datagram) {
  const Result<Beat> beat = codec::decode<Beat>(datagram, "beat");
  if (!beat || stopped_) return;
  const auto circle = circles_.find(beat->circle);
  if (circle == circles_.end() || !circle->second.receive(connection.peer(), *beat)) return;
  peer_corrects_ |= beat->correcting && beat->circle == kMembersCircle;
}

void Fitness::tick() {
  if (stopped_) return;
  open_own_circle();
  const TimeNs now = context_.executor.now();
  timer_.arm(next_multiple(now, kTickPeriod));
  for (auto& [number, circle] : circles_) circle.tick();
  if (!hints_ && has_journal() && node_.roster().members.size() > 1)
    hints_.emplace(context_.executor, *context_.disk, node_.logs()->writer());
  if (hints_ && hints_->has_unused()) hints_->recall(stores());
  if (now < next_round_) return;
  next_round_ = next_multiple(now, kRoundPeriod);
  if (has_journal()) {
    raft::LogWriter& journal = node_.logs()->writer();
    const bool idle =
        std::exchange(journal_writes_, journal.sync_times().count) == journal.sync_times().count;
    save_hints(std::exchange(disk_wanted_, false) && idle);
    if (std::exchange(peer_corrects_, false) || journal.standing().correcting)
      set_correcting(clock_shift(false) > 0);
  }
  for (auto& [number, circle] : circles_) circle.round();
}

void Fitness::save_hints(bool as_probe) {
  const auto has_log = [this](raft::GroupId id) {
    return id == node::kStoreGroup || node_.groups()->has_log(id);
  };
  if (hints_) hints_->save(stores(), has_log, as_probe);
}

std::vector<node::Group*> Fitness::stores() const {
  std::vector<node::Group*> all;
  if (node_.replica() != nullptr) all.push_back(&node_.replica()->group());
  for (const node::Group* group : node_.groups()->all()) {
    if (node::is_named_store_group(group->id())) all.push_back(node_.groups()->find(group->id()));
  }
  return all;
}

DurationNs Fitness::clock_shift(bool where_it_leads) const {
  DurationNs most = 0;
  for (node::Group* store : stores()) {
    if (where_it_leads && !store->leads()) continue;
    const WallNs stamp = store->driver().stamp();
    most = std::max(most, stamp - wall_now());
  }
  return most > kShiftMin ? most : 0;
}

// A LogClock changes its speed when it is read.
void Fitness::set_correcting(bool wanted) {
  node_.logs()->writer().standing().correcting = wanted;
  for (node::Group* store : stores()) store->driver().stamp();
}

rt::Task<Result<Bytes>> Fitness::answer(rt::Cx& cx, module::Caller caller, Bytes request) {
  ASPEN_CO_CHECK(codec::decode<Correct>(request, "clock correction"));
  ASPEN_CO_CHECK(caller.ticket.require(crypto::Permission::admin, {}));
  if (!has_journal()) co_return fail(Code::UNSUPPORTED, "this node is no member");
  const DurationNs shift = clock_shift(true);
  if (shift > 0) {
    module::AuditEvent event{"clock-correct", context_.identity.id().to_string(),
                             fmt::format("{} s ahead", shift / kSecond)};
    ASPEN_CO_CHECK(co_await module::audit(cx, node_.modules().get<module::Audit>(), std::move(caller),
                                          std::move(event)));
  }
  set_correcting(clock_shift(false) > 0);
  co_return codec::encode(Correction{shift});
}

// A member that is down learns of it from the others' beats.
rt::Task<Result<Correction>> Fitness::correct_clock(rt::Cx& cx) {
  ASPEN_CO_CHECK(context_.identity.membership.require(crypto::Permission::admin, {}));
  ASPEN_CO_TRY(const NodeId leader, co_await node_.leader_of(cx, node::kStoreGroup));
  std::set<NodeId> members{leader};
  for (const crypto::TicketPeer& member : context_.peers.all_members()) members.insert(member.node);
  if (node_.is_member()) members.insert(context_.identity.id());
  Correction largest;
  for (const NodeId& member : members) {
    const Result<Bytes> reply = co_await module::ask(cx, context_.peers, member, module::kFitness, 1,
                                                     codec::encode(Correct{}), kAskTime);
    ASPEN_CO_CHECK(cx.checkpoint());
    if (!reply && member != leader && reply.error().code != Code::UNSUPPORTED) continue;
    ASPEN_CO_CHECK(reply);
    ASPEN_CO_TRY(const Correction one, codec::decode<Correction>(*reply, "clock correction"));
    largest.shift = std::max(largest.shift, one.shift);
  }
  co_return largest;
}

module::Counters Fitness::status() const {
  if (!has_journal()) return {};
  const auto members = circles_.find(kMembersCircle);
  return {{"slow_sync_ns", members != circles_.end() ? members->second.slowness() : 0},
          {"clock_shift_ns", clock_shift(true)},
          {"clock_error_ns", std::abs(context_.executor.env().wall_now() - wall_now())},
          {"clock_correcting", node_.logs()->writer().standing().correcting}};
}

}  // namespace aspen::fitness
