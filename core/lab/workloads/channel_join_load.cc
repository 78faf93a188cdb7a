#include "core/lab/workloads/channel_join_load.h"

namespace aspen::lab {
namespace {

constexpr const char* kQueueGroup = "queue group";
constexpr const char* kLateJoiner = "late joiner";
constexpr uint32_t kJoinRetain = 3;
constexpr uint64_t kJoinMessages = 60;
constexpr size_t kLateJoiners = 4;
constexpr DurationNs kJoinTime = 60 * kSecond;

channel::Channels& channels_at(const Visit& at) {
  return at.engine->modules().get<channel::Channels>();
}

// A publisher that a node no longer tracks can repeat unacknowledged messages.
bool forgets_publishers() {
  return channel::absent_publishers_max() < channel::kAbsentPublishersMax;
}

rt::Task<Result<>> await_ordered(rt::Cx& cx, module::Ordered<> call) {
  co_return co_await call(cx);
}

}  // namespace

const mesh::Record& ChannelProcess::record_of(node::Engine& engine) {
  return engine.modules().get<mesh::Mesh>().peer(engine.id())->record;
}

ChannelProcess ChannelProcess::of(const Visit& at) {
  return {at.machine, at.machine->incarnation(), at.engine->id(), record_of(*at.engine).session};
}

bool ChannelProcess::known_to(node::Engine& viewer, uint64_t version) const {
  const mesh::Peer* peer = viewer.modules().get<mesh::Mesh>().peer(node);
  return peer != nullptr && peer->record.session == session && peer->record.version >= version;
}

void ChannelJoinLoad::start(Random& random, Role role) {
  const std::vector<Machine*> machines = cluster_.machines();
  start_at(*machines[random.below(machines.size())], random, role);
}

void ChannelJoinLoad::start_at(Machine& machine, Random& random, Role role) {
  lab::visit(world_, cluster_, machine, Random(random.next()), kNever, "channel user",
             [this, role](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
               if (at.dead()) co_return Result<>();
               co_return co_await (this->*role)(cx, at);
             });
}

void ChannelJoinLoad::visit(Random& random) {
  if (random.chance(0.6)) start(random, &ChannelJoinLoad::submit);
  if (random.chance(0.08)) start(random, &ChannelJoinLoad::work);
  if (random.chance(0.04)) start(random, &ChannelJoinLoad::produce);
  if (random.chance(0.06)) start(random, &ChannelJoinLoad::consume);
}

rt::Task<Result<>> ChannelJoinLoad::submit(rt::Cx& cx, Visit at) {
  const Member* known = nullptr;
  for (const Member& member : members_) {
    if (member.version != 0 && member.process.running() &&
        member.process.known_to(*at.engine, member.version))
      known = &member;
  }
  Job& job = jobs_.emplace_back(ChannelProcess::of(at));
  ASPEN_CO_CHECK(
      co_await await_ordered(cx, channels_at(at).publish("jobs", {std::to_string(jobs_.size() - 1)})));
  if (!at.dead()) job.owed = known != nullptr && known->version != 0 && known->process.running();
  co_return Result<>();
}

rt::Task<Result<>> ChannelJoinLoad::work(rt::Cx& cx, Visit at) {
  channel::Channels& channels = channels_at(at);
  const channel::SubscribeOptions options{
      .group = "workers", .delivery = channel::DeliveryClass::reliable, .attempts_max = UINT32_MAX};
  ASPEN_CO_TRY(const uint64_t id, co_await channels.subscribe_with(cx, "jobs", options));
  if (at.dead()) co_return Result<>();
  Member& member =
      members_.emplace_back(ChannelProcess::of(at), ChannelProcess::record_of(*at.engine).version);
  for (;;) {
    ASPEN_CO_TRY(const auto batch, co_await channels.next(cx, id, 0));
    if (at.dead() || batch.empty()) co_return Result<>();
    const channel::Message& message = batch.front();
    Job& job = jobs_.at(std::stoull(message.data));
    if (message.kind == channel::MessageKind::live && std::exchange(job.delivered, true) &&
        !forgets_publishers())
      world_.violate(kQueueGroup, "job " + message.data + " was delivered twice");
    ASPEN_CO_CHECK(co_await cx.sleep(at.random.between(0, 200) * kMillisecond));
    if (at.dead()) co_return Result<>();
    if (!finishing_ && at.random.chance(0.05)) break;
    if (!finishing_ && at.random.chance(0.05)) {
      ASPEN_CO_CHECK(co_await await_ordered(cx, channels.nack(id, false)));
      if (at.dead()) co_return Result<>();
      continue;
    }
    job.handled = true;
  }
  member.version = 0;
  channels.close(id);
  co_return Result<>();
}

// The values count up, and a snapshot is the last of them.
rt::Task<Result<>> ChannelJoinLoad::produce(rt::Cx& cx, Visit at) {
  if (!producers_.insert(ChannelProcess::of(at).session).second) co_return Result<>();
  channel::Channels& channels = channels_at(at);
  ASPEN_CO_TRY(const uint64_t id, co_await channels.produce(cx, "state", {}));
  for (uint64_t value = 0; !at.dead() && value < kJoinMessages; ++value) {
    if (value % 8 == 0)
      ASPEN_CO_CHECK(co_await await_ordered(cx, channels.set_snapshot(id, std::to_string(value))));
    if (!at.dead())
      ASPEN_CO_CHECK(co_await await_ordered(cx, channels.send(id, {std::to_string(value + 1)}, {})));
    ASPEN_CO_CHECK(co_await cx.sleep(at.random.between(0, 300) * kMillisecond));
  }
  co_return Result<>();
}

rt::Task<Result<>> ChannelJoinLoad::consume(rt::Cx& cx, Visit at) {
  channel::Channels& channels = channels_at(at);
  ASPEN_CO_TRY(const uint64_t id, co_await channels.subscribe(cx, "state"));
  std::map<uint64_t, uint64_t> last;  // by session
  while (!at.dead()) {
    ASPEN_CO_TRY(const auto batch, co_await channels.next(cx, id, 0));
    if (at.dead() || batch.empty()) break;
    for (const channel::Message& message : batch) {
      const uint64_t value = std::stoull(message.data);
      const auto [before, first] = last.try_emplace(message.session, value - 1);
      if (!first && value <= before->second && forgets_publishers()) continue;
      if (first != (message.kind == channel::MessageKind::snapshot) || value != before->second + 1)
        world_.violate(kLateJoiner, fmt::format("value {} follows {}", value,
                                                first ? "no snapshot" : std::to_string(before->second)));
      before->second = value;
    }
  }
  co_return Result<>();
}

rt::Task<Result<>> ChannelJoinLoad::publish_retained(rt::Cx& cx, Visit at) {
  channel::Channels& channels = channels_at(at);
  if (rounds_ > 1) ASPEN_CO_CHECK(co_await channels.remove_policy(cx, "cleared"));
  ASPEN_CO_CHECK(co_await channels.set_policy(cx, "cleared", {.retain = kJoinRetain}));
  if (rounds_ == 1) {
    ASPEN_CO_CHECK(co_await await_ordered(cx, channels.publish("cleared", {"old"})));
    ASPEN_CO_CHECK(co_await channels.set_policy(cx, "kept", {.retain = kJoinRetain}));
  }
  while (!at.dead() && retained_ < rounds_ * kJoinMessages) {
    ASPEN_CO_CHECK(co_await await_ordered(cx, channels.publish("kept", {std::to_string(retained_)})));
    ++retained_;
    ASPEN_CO_CHECK(co_await cx.sleep(at.random.between(0, 6) * kMillisecond));
  }
  co_return Result<>();
}

rt::Task<Result<>> ChannelJoinLoad::join_late(rt::Cx& cx, Visit at) {
  channel::Channels& channels = channels_at(at);
  ASPEN_CO_TRY(const uint64_t id, co_await channels.subscribe_with(cx, "kept", {}));
  for (uint64_t count = 0, expected = 0; !at.dead() && expected < rounds_ * kJoinMessages; ++count) {
    ASPEN_CO_TRY(const auto batch, co_await channels.next(cx, id, 1));
    if (at.dead() || batch.empty()) co_return Result<>();
    const uint64_t value = std::stoull(batch.front().data);
    const bool retained = batch.front().kind == channel::MessageKind::retained;
    if ((count > 0 && value != expected) || retained != (count < kJoinRetain))
      world_.violate(kLateJoiner, fmt::format("message {} is {} (retained: {}); expected {}", count, value,
                                              retained, expected));
    expected = value + 1;
  }
  ++joined_;
  co_return Result<>();
}

rt::Task<Result<>> ChannelJoinLoad::join_cleared(rt::Cx& cx, Visit at) {
  channel::Channels& channels = channels_at(at);
  ASPEN_CO_TRY(const uint64_t id, co_await channels.subscribe_with(cx, "cleared", {}));
  ASPEN_CO_TRY(const auto batch, co_await channels.next(cx, id, 1));
  if (!batch.empty()) world_.violate(kLateJoiner, "a message has outlived the removal of its policy");
  co_return Result<>();
}

void ChannelJoinLoad::finish_jobs() {
  finishing_ = true;
  Random random = world_.random("last worker");
  start(random, &ChannelJoinLoad::work);
  auto open = [](const Job& job) { return job.owed && !job.handled && job.publisher.running(); };
  if (!world_.run_until([&] { return std::ranges::none_of(jobs_, open); }, kJoinTime))
    world_.violate(kQueueGroup,
                   fmt::format("{} jobs were never handled", std::ranges::count_if(jobs_, open)));
}

void ChannelJoinLoad::check_retained() {
  Random random = world_.random("late joiners");
  start(random, &ChannelJoinLoad::publish_retained);
  for (size_t i = 1; i <= kLateJoiners; ++i) {
    if (world_.run_until([&] { return retained_ >= i * kJoinMessages / kLateJoiners; }, kJoinTime))
      start(random, &ChannelJoinLoad::join_late);
  }
  if (!world_.run_until([&] { return joined_ == kLateJoiners; }, kJoinTime))
    world_.violate(kLateJoiner,
                   fmt::format("{} subscribers got the last of {} messages", joined_, retained_));
}

void ChannelJoinLoad::check_rolling_restart() {
  size_t keepers = 0;
  for (size_t i = 0; i < cluster_.size(); ++i) keepers += cluster_.is_data_member(i) ? 0 : 1;
  if (keepers < 3) return;
  for (size_t i = 0; i < cluster_.size() && !world_.violation(); ++i) {
    Machine& machine = cluster_.member(i);
    machine.stop();
    world_.run_until([&] { return machine.state() == Machine::State::off; }, kJoinTime);
    cluster_.restart(i);
    if (!world_.run_until([&] { return machine.engine() != nullptr; }, kJoinTime)) return;
  }
  Random random = world_.random("last joiner");
  start(random, &ChannelJoinLoad::join_late);
  if (!world_.run_until([&] { return joined_ > kLateJoiners; }, kJoinTime))
    world_.violate(kLateJoiner, "the retained messages are gone after a rolling restart");
}

// The member that late joiners ask is away while a publisher comes and goes, and a policy is removed and set.
void ChannelJoinLoad::check_absent_keeper() {
  std::map<uint64_t, size_t> keepers;  // by age
  for (size_t i = 0; i < cluster_.size(); ++i) {
    node::Engine* engine = cluster_.member(i).engine();
    if (engine != nullptr && !cluster_.is_data_member(i))
      keepers.emplace(ChannelProcess::record_of(*engine).version, i);
  }
  if (keepers.size() < 3) return;
  Machine& absent = cluster_.member(keepers.begin()->second);
  Machine& publisher = cluster_.member(keepers.rbegin()->second);
  Random random = world_.random("absent keeper");
  for (const Machine* other : cluster_.machines()) {
    if (other != &absent) world_.network().partition({absent.address()}, {other->address()});
  }
  if (random.chance(0.5)) absent.pause();
  world_.run_for(random.between(0, 8) * kSecond);
  ++rounds_;
  start_at(publisher, random, &ChannelJoinLoad::publish_retained);
  world_.run_until([&] { return retained_ == rounds_ * kJoinMessages; }, kJoinTime);
  publisher.stop();
  world_.run_until([&] { return publisher.state() == Machine::State::off; }, kJoinTime);
  if (absent.paused()) absent.resume();
  world_.network().heal();
  cluster_.restart(keepers.rbegin()->second);
  world_.run_for(10 * kSecond);
  start_at(absent, random, &ChannelJoinLoad::join_late);
  if (!world_.run_until([&] { return joined_ > kLateJoiners; }, kJoinTime))
    world_.violate(kLateJoiner, "a member that was away serves old retained messages");
  for (const auto& [age, index] : keepers)
    start_at(cluster_.member(index), random, &ChannelJoinLoad::join_cleared);
  world_.run_for(10 * kSecond);
}

}  // namespace aspen::lab
