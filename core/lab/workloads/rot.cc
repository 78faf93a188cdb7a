#include "core/lab/workloads/rot.h"

#include "core/module/area.h"

namespace aspen::lab {
namespace {

constexpr DurationNs kMendedLookPeriod = 100 * kMillisecond;

Bytes stray_key() {
  return module::system_key(module::Area::blob_index, "stray");
}

bool is_whole(Machine& member) {
  if (member.engine() == nullptr) return false;
  node::Replica& replica = *member.replica();
  return !replica.scrubber().damage() && !replica.driver().replacing() &&
         replica.machine().store().verify(0) && !has_stray_record(member);
}

void await_mending(World& world, Cluster& cluster, size_t i) {
  Machine& member = cluster.member(i);
  if (member.failure() && member.failure()->code == Code::CORRUPT)
    return world.violate("mending", "a member does not start: " + member.failure()->message);
  if (is_whole(member)) return cluster.note_mended(i);
  world.events().after(kMendedLookPeriod, [&world, &cluster, i] { await_mending(world, cluster, i); });
}

}  // namespace

uint64_t add_stray_record(Machine& member) {
  const kv::StateMachine& machine = member.replica()->machine();
  store::Batch batch;
  batch.add(kv::layout::record_row(
      kv::layout::record_key(machine.generation(kv::Keyspace::system), stray_key()), {"", 1, 1, 1}));
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): only damage writes past the state machine
  (void)const_cast<store::Store&>(machine.store()).write(std::move(batch), store::Sync::yes);
  return kv::record_digest(kv::Keyspace::system, stray_key(), 1);
}

bool has_stray_record(Machine& member) {
  const Result<kv::GetReply> read = member.replica()->machine().get({stray_key()}, kv::Keyspace::system);
  return !read || read->record;
}

void adapt_for_mending(uint64_t seed, ClusterOptions& options) {
  options.log_entries_max = seed % 2 == 0 ? 100 : 0;
  options.configure = [](const Machine&, node::NodeOptions& node) {
    node.defaults = Defaults::of("0.5").value();
  };
}

void rot_state(World& world, Cluster& cluster, Random& random) {
  const size_t i = random.below(cluster.size());
  Machine& member = cluster.member(i);
  if (!cluster.all_have_data() || !is_whole(member) || !cluster.endanger(i)) return;
  if (random.chance(0.3)) {
    world.note(member.index(), "rot", "a stray record");
    add_stray_record(member);
  } else {
    world.note(member.index(), "flip", "{}", member.disk().flip_bit("node/state").value_or(""));
  }
  if (random.chance(0.3)) cluster.crash(i, DiskCrash::process_kill);
  await_mending(world, cluster, i);
}

}  // namespace aspen::lab
