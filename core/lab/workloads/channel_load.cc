#include "core/lab/workloads/channel_load.h"

#include "core/modules/channel/limits.h"
#include "core/modules/channel/pattern.h"
#include "core/net/limits.h"

namespace aspen::lab {
namespace {

constexpr const char* kChannelOrder = "channel order";
constexpr const char* kChannelLoss = "channel loss is reported";
constexpr const char* kChannelLossless = "channel readers lose nothing";

// The channels of ChannelJoinLoad have one segment.
constexpr std::array kChannelNames = {"a/x", "a/y", "b/x", "a/x/z"};
constexpr std::array kChannelPatterns = {"*/>", "a/>", "*/x", "a/y"};
constexpr std::array kChannelClasses = {channel::DeliveryClass::lossy, channel::DeliveryClass::ordered,
                                        channel::DeliveryClass::ordered, channel::DeliveryClass::reliable};
constexpr size_t kChannelWindowBytes = 1000;
constexpr size_t kChannelReadersMax = 5;
constexpr DurationNs kChannelSlowPace = 50 * kMillisecond;
constexpr DurationNs kChannelDeliveryTime = channel::kFailedWindowTime + 30 * kSecond;

bool all_see_each_other(const std::vector<Machine*>& machines) {
  for (Machine* viewer : machines) {
    for (Machine* other : machines) {
      const mesh::Peer* peer = viewer->engine()->modules().get<mesh::Mesh>().peer(other->engine()->id());
      if (peer != nullptr && peer->state != mesh::State::alive &&
          peer->record.session == ChannelProcess::record_of(*other->engine()).session)
        return false;
    }
  }
  return true;
}

// A member whose journal failed in the background stops at the next write, and is then restarted. The checks
// that follow need every process to stay up, so that write comes first.
bool restart_failed_members(World& world, Cluster& cluster) {
  for (Machine* machine : cluster.machines()) {
    lab::visit(world, cluster, *machine, world.random("last write"), kNever, "policy writer",
               [](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
                 if (at.dead()) co_return Result<>();
                 co_return co_await at.engine->modules().get<channel::Channels>().set_policy(cx, "unused",
                                                                                             {});
               });
  }
  world.run_for(kSecond);
  return cluster.settle();
}

}  // namespace

void isolate_machine(World& world, Cluster& cluster, Random& random) {
  if (!random.chance(0.01)) return;
  const std::vector<Machine*> machines = cluster.machines();
  const std::string one = machines[random.below(machines.size())]->address();
  const DurationNs lasts = random.between(6, 12) * kSecond;
  for (const Machine* other : machines) {
    if (other->address() != one) world.network().partition({one}, {other->address()});
  }
  world.events().after(lasts, [&world] { world.network().heal(); });
}

void ChannelLoad::visit(Random& random) {
  joiners_.visit(random);
  lab::visit(world_, cluster_, random, "publisher", [this](rt::Cx& cx, Visit at) { return write(cx, at); });
  const auto open = std::ranges::count_if(
      readers_, [](const Reader& one) { return one.version != 0 && one.process.running(); });
  if (std::cmp_greater_equal(open, kChannelReadersMax) || random.chance(0.5)) return;
  const std::vector<Machine*> machines = cluster_.machines();
  Machine& machine = *machines[random.below(machines.size())];
  start_reader(machine, random,
               {.pattern = kChannelPatterns[random.below(kChannelPatterns.size())],
                .pace = random.chance(0.3) ? kChannelSlowPace : 0,
                .freezes = random.chance(0.4),
                .delivery = kChannelClasses[random.below(kChannelClasses.size())]});
}

rt::Task<Result<>> ChannelLoad::write(rt::Cx& cx, Visit at) {
  if (at.dead()) co_return Result<>();
  const Process process = Process::of(at);
  Writer& writer = writers_.try_emplace(process.session, process).first->second;
  if (std::exchange(writer.busy, true)) co_return Result<>();
  Result<> outcome;
  for (int64_t left = at.random.between(1, 6); left > 0 && outcome && !at.dead(); --left) {
    outcome = co_await publish(cx, at, writer);
  }
  if (!at.dead() && outcome && at.random.chance(0.2)) {
    module::Ordered<> flush = at.engine->modules().get<channel::Channels>().flush_with(false, "");
    outcome = co_await flush(cx);
  }
  if (!at.dead()) writer.busy = false;
  co_return outcome;
}

rt::Task<Result<>> ChannelLoad::publish(rt::Cx& cx, Visit& at, Writer& writer) {
  for (Reader& reader : readers_) {
    if (reader.version == 0) continue;
    const bool known = reader.process.known_to(*at.engine, reader.version);
    size_t& latest = reader.cursors[writer.process.session].latest;
    if (known || reader.lossless) latest = std::min(latest, writer.queued);
  }
  const std::string name = kChannelNames[at.random.below(kChannelNames.size())];
  std::vector<Bytes> messages(1 + at.random.below(5));
  for (Bytes& data : messages) {
    data = fmt::format("{} {}", writer.log.size(), ++messages_) +
           Bytes(at.random.chance(0.05) ? kChannelWindowBytes : 0, '.');
    writer.log.emplace_back(name, data);
  }
  module::Ordered<> call = at.engine->modules().get<channel::Channels>().publish(name, std::move(messages));
  const Result<> outcome = co_await call(cx);
  if (at.dead()) co_return outcome;
  if (outcome) writer.queued = writer.log.size();
  writer.log.resize(writer.queued);
  if (!outcome && (outcome.error().applied != Applied::NO || !is_circumstance(outcome.error()))) {
    world_.violate(kChannelOrder, "a publish failed with " + outcome.error().to_string());
  }
  co_return outcome;
}

ChannelLoad::Reader& ChannelLoad::start_reader(Machine& machine, Random& random, Reader reader) {
  Reader& kept = readers_.emplace_back(std::move(reader));
  lab::visit(world_, cluster_, machine, Random(random.next()), kNever, "subscriber",
             [this, &kept](rt::Cx& cx, Visit at) { return read(cx, at, kept); });
  return kept;
}

rt::Task<Result<>> ChannelLoad::read(rt::Cx& cx, Visit at, Reader& reader) {
  if (at.dead()) co_return Result<>();
  auto& channels = at.engine->modules().get<channel::Channels>();
  reader.process = Process::of(at);
  for (const auto& [session, writer] : writers_) reader.cursors[session].earliest = writer.queued;
  channel::SubscribeOptions options{.delivery = reader.delivery};
  if (reader.delivery != channel::DeliveryClass::lossy) options.queue_bytes = kChannelWindowBytes;
  ASPEN_CO_TRY(const uint64_t id, co_await channels.subscribe_with(cx, reader.pattern, options));
  if (at.dead()) co_return Result<>();
  reader.version = ChannelProcess::record_of(*at.engine).version;
  while (stopped_ || !at.random.chance(0.005)) {
    ASPEN_CO_TRY(const auto batch, co_await channels.next(cx, id, 0));
    if (at.dead()) co_return Result<>();
    for (const channel::Message& message : batch) check(reader, message);
    const bool freezes = reader.freezes && !stopped_ && at.random.chance(0.05);
    const DurationNs work = freezes ? 2 * channel::kFreezeTime : reader.pace * std::ssize(batch);
    ASPEN_CO_CHECK(co_await cx.sleep(work));
    if (at.dead()) co_return Result<>();
  }
  reader.version = 0;
  channels.close(id);
  co_return Result<>();
}

size_t ChannelLoad::count_matches(const Reader& reader, const Writer& writer, size_t begin, size_t end) {
  size_t count = 0;
  for (size_t i = begin; i < end; ++i) {
    if (channel::matches(reader.pattern, writer.log[i].first)) ++count;
  }
  return count;
}

void ChannelLoad::check(Reader& reader, const channel::Message& message) {
  auto violate = [&](const char* oracle, std::string_view fault) {
    world_.violate(oracle,
                   fmt::format("at node {}, message {} of {} for {} (missed {}) {}",
                               reader.process.machine->index(), message.sequence,
                               message.publisher.short_string(), reader.pattern, message.missed, fault));
  };
  const auto found = writers_.find(message.session);
  if (found == writers_.end() || found->second.process.node != message.publisher)
    return violate(kChannelOrder, "has an unknown publisher");
  const Writer& writer = found->second;
  Cursor& cursor = reader.cursors[message.session];
  const size_t index = std::stoull(message.data);
  if (index >= writer.log.size() || writer.log[index] != std::pair(message.channel, message.data)) {
    return violate(kChannelOrder, "was not published");
  }
  if (!channel::matches(reader.pattern, message.channel)) return violate(kChannelOrder, "does not match");
  // A publisher that a node no longer tracks can repeat messages, and a dropped repetition counts as missed.
  const bool may_repeat = channel::absent_publishers_max() < channel::kAbsentPublishersMax;
  if (index < cursor.earliest && may_repeat) return;
  if (index < cursor.earliest) return violate(kChannelOrder, "is repeated or out of order");
  const size_t least = count_matches(reader, writer, cursor.latest, index);
  const size_t most = count_matches(reader, writer, may_repeat ? 0 : cursor.earliest, index);
  if (message.missed < least || message.missed > most) {
    return violate(kChannelLoss, fmt::format("follows {} to {} lost messages", least, most));
  }
  if (message.missed > 0 && (reader.lossless || reader.delivery == channel::DeliveryClass::reliable))
    return violate(kChannelLossless, "follows a loss");
  if (message.missed > 0) world_.note(reader.process.machine->index(), "missed", "{}", message.missed);
  cursor = {index + 1, index + 1};
}

std::string ChannelLoad::outstanding() const {
  for (const auto& [session, writer] : writers_) {
    if (!writer.process.running()) continue;
    if (writer.busy) return fmt::format("node {} still waits to publish", writer.process.machine->index());
    for (const Reader& reader : readers_) {
      if (reader.version == 0 || !reader.process.running() || !reader.cursors.contains(session)) continue;
      const size_t owed = count_matches(reader, writer, reader.cursors.at(session).latest, writer.queued);
      if (owed == 0) continue;
      return fmt::format("node {} has not heard of {} messages of node {} for {}",
                         reader.process.machine->index(), owed, writer.process.machine->index(),
                         reader.pattern);
    }
  }
  return "";
}

void ChannelLoad::await_delivery(const char* oracle) {
  for (const TimeNs end = world_.now() + kChannelDeliveryTime; !world_.violation();) {
    world_.run_for(100 * kMillisecond);
    const std::string found = outstanding();
    if (found.empty()) return;
    if (world_.now() >= end) world_.violate(oracle, found);
  }
}

void ChannelLoad::finish() {
  if (!restart_failed_members(world_, cluster_)) return;
  joiners_.finish_jobs();
  await_delivery(kChannelLoss);
  const std::vector<Machine*> machines = cluster_.machines();
  // Connections and dials that the faults left half dead have to end first.
  world_.run_for(limits::kIdleTimeout);
  if (!world_.run_until([&] { return all_see_each_other(machines); }, kChannelDeliveryTime)) {
    return world_.violate("liveness", "the mesh does not heal");
  }
  joiners_.check_retained();
  Random random = world_.random("channel finish");
  Machine& home = *machines[random.below(machines.size())];
  const Reader& reader =
      start_reader(home, random, {.pattern = "*/>", .pace = kChannelSlowPace, .lossless = true});
  if (!world_.run_until([&] { return reader.version != 0; }, kChannelDeliveryTime)) {
    return world_.violate(kChannelLossless, "subscribe does not complete");
  }
  for (Machine* machine : machines) {
    lab::visit(world_, cluster_, *machine, Random(random.next()), kNever, "publisher",
               [this](rt::Cx& cx, Visit at) { return write(cx, at); });
  }
  for (const Machine* machine : machines) {
    world_.run_for(random.between(50, 300) * kMillisecond);
    if (machine != &home) world_.network().reset(home.address(), machine->address());
  }
  await_delivery(kChannelLossless);
  if (world_.seed() % 4 == 0 && !world_.violation()) joiners_.check_rolling_restart();
  if (world_.seed() % 4 == 1 && !world_.violation()) joiners_.check_absent_keeper();
}

}  // namespace aspen::lab
