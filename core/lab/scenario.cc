#include "core/lab/scenario.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <fstream>

#include "core/lab/exploration/cancel_injection.h"
#include "core/lab/liveness/drills.h"
#include "core/lab/model_events.h"
#include "core/lab/operations/ageing/ageing.h"
#include "core/lab/operations/blow_step.h"
#include "core/lab/operations/operator.h"
#include "core/lab/operations/scaling.h"
#include "core/lab/oracles/kv_check.h"
#include "core/lab/oracles/totals.h"
#include "core/lab/workloads/actor_load.h"
#include "core/lab/workloads/backup_drill.h"
#include "core/lab/workloads/blob_load.h"
#include "core/lab/workloads/branch_load.h"
#include "core/lab/workloads/burst_load.h"
#include "core/lab/workloads/cart_load.h"
#include "core/lab/workloads/channel_load.h"
#include "core/lab/workloads/daemon_matrix.h"
#include "core/lab/workloads/deploy_load.h"
#include "core/lab/workloads/directory_load.h"
#include "core/lab/workloads/draft_load.h"
#include "core/lab/workloads/eventlog_load.h"
#include "core/lab/workloads/fleet_load.h"
#include "core/lab/workloads/group_load.h"
#include "core/lab/workloads/health_load.h"
#include "core/lab/workloads/history_load.h"
#include "core/lab/workloads/index_lab.h"
#include "core/lab/workloads/job_load.h"
#include "core/lab/workloads/lease_load.h"
#include "core/lab/workloads/lock_load.h"
#include "core/lab/workloads/mesh_load.h"
#include "core/lab/workloads/output_load.h"
#include "core/lab/workloads/ownership_load.h"
#include "core/lab/workloads/payment_load.h"
#include "core/lab/workloads/queue_load.h"
#include "core/lab/workloads/quota_load.h"
#include "core/lab/workloads/replica_load.h"
#include "core/lab/workloads/revocation_load.h"
#include "core/lab/workloads/rot.h"
#include "core/lab/workloads/rpc_load.h"
#include "core/lab/workloads/scope_load.h"
#include "core/lab/workloads/scripts.h"
#include "core/lab/workloads/store_pin_load.h"
#include "core/lab/workloads/watch_load.h"
#include "core/lab/workloads/workflow_load.h"

namespace aspen::lab {
namespace {

constexpr size_t kNodesMax = 9;
constexpr DurationNs kDurationMax = 24 * 3600 * kSecond;
constexpr DurationNs kSetUpLimit = 60 * kSecond;
constexpr uint64_t kInjectionSeeds = 128;  // in a row share one world, to cancel its work at every point

struct Scenario {
  ScenarioInfo info;
  size_t nodes = 3;
  size_t clients = 5;
  DurationNs duration = 10 * kSecond;
  FaultSet faults = FaultSet::all();
  ClusterOptions cluster = {};
  DurationNs pause_mean = 20 * kMillisecond;
  std::function<std::unique_ptr<Script>(uint64_t client)> script;
  // Done once, before the clients begin.
  std::optional<WriteCall> set_up = {};
  // Something that happens to the cluster besides faults, about every `every`.
  DurationNs every = kSecond;
  std::function<void(World&, Cluster&, Random&)> happens = {};
  bool backs_up = false;  // about as often somebody makes a backup, and one is restored (backup_drill.h)
  // Beside the clients; about as often it has a visit.
  std::function<std::unique_ptr<Load>(World&, Cluster&)> load = {};
  // An operator takes as long as the steps need, with faults for `duration` of it (operations/operator.h).
  bool operates = false;
  bool scales = false;  // likewise (operations/scaling.h)
  bool ages = false;    // a week for each second of `duration` (operations/ageing/ageing.h)
  bool has_zones = false;
  void (*adapt)(uint64_t seed, ClusterOptions&) = nullptr;
  // Instead of clients and faults: one cancel, at the point the seed chooses (cancel_injection.h).
  bool injects_cancel = false;
  // At the end, of what is left and what was recorded.
  std::function<void(World&, Cluster&)> check = {};
};

FaultSet only(std::initializer_list<Fault> list) {
  FaultSet set;
  for (Fault fault : list) set.add(fault);
  return set;
}

std::unique_ptr<Script> mixed(uint64_t client) {
  return mixed_script(client, 8);
}

std::unique_ptr<Script> writer(uint64_t client) {
  return writer_script(client, 100);
}

template <typename L>
std::unique_ptr<Load> load(World& world, Cluster& cluster) {
  return std::make_unique<L>(world, cluster);
}

template <typename L>
Scenario with_hosts(ScenarioInfo info, DurationNs pause_mean = 200 * kMillisecond,
                    DurationNs every = 200 * kMillisecond) {
  return {.info = std::move(info),
          .clients = 1,
          .cluster = {.client_machines = 2, .clients_fail = true},
          .pause_mean = pause_mean,
          .script = writer,
          .every = every,
          .load = load<L>};
}

Scenario with_rooms(ScenarioInfo info, bool orderly) {
  return {.info = std::move(info),
          .clients = 1,
          .duration = 20 * kSecond,
          .faults = orderly ? FaultSet::none() : FaultSet::all(),
          .cluster = {.client_machines = OutputLoad::kMachines,
                      .clients_fail = true,
                      .client_defaults = Defaults::of("0.5").value()},
          .pause_mean = kSecond,
          .script = writer,
          .every = 100 * kMillisecond,
          .load = [orderly](World& world, Cluster& cluster) {
            return std::make_unique<OutputLoad>(world, cluster, orderly);
          }};
}

// A member is removed by a committed change, its stores are emptied, and it joins again as a new one. Or the
// leader hands on.
void change_membership(World& world, Cluster& cluster, Random& random) {
  Machine* leader = cluster.leader();
  if (leader == nullptr || leader->paused()) return;
  node::Group& group = leader->replica()->group();
  size_t i = random.below(cluster.size());
  if (random.chance(0.4)) {
    const std::vector<raft::Member>& members = group.driver().core().config().members;
    node::TransferRequest request{.group = group.id()};
    if (random.chance(0.5)) {
      request.to = members[random.below(members.size())].node;
    } else if (const raft::Member* self = group.driver().core().config().find(group.peer())) {
      request.from = self->node;
    }
    leader->host()->deliver([&group, request] { group.transfer(request, [](const auto&) {}); });
    return;
  }
  Machine& machine = cluster.member(i);
  if (&machine == leader || machine.replica() == nullptr) return;
  const raft::Member* member = group.driver().core().config().find(machine.replica()->group().peer());
  if (member == nullptr || !cluster.endanger(i)) return;
  world.note(machine.index(), "remove", "{}", member->node.short_string());
  leader->host()->deliver([&group, node = member->node] { group.remove(node, [](const auto&) {}); });
  world.events().after(random.exponential(500 * kMillisecond), [&cluster, i] { (void)cluster.lose_data(i); });
}

// One member misses so much that it can only be brought up by a snapshot.
void fall_behind(World& world, Cluster& cluster, Random& random) {
  size_t i = random.below(cluster.size());
  if (random.chance(0.5)) return cluster.crash(i, DiskCrash::power_cut);
  Machine& machine = cluster.member(i);
  if (machine.state() == Machine::State::off || machine.paused()) return;
  machine.pause();
  world.events().after(random.exponential(2 * kSecond), [&machine, incarnation = machine.incarnation()] {
    if (machine.incarnation() == incarnation && machine.paused()) machine.resume();
  });
}

// A member does not get to run for so long that the others go on without its vote.
void fall_silent(World& world, Cluster& cluster, Random& random) {
  Machine& machine = cluster.member(random.below(cluster.size()));
  if (machine.state() == Machine::State::off || machine.paused()) return;
  machine.pause();
  world.events().after(random.exponential(4 * kSecond), [&machine, incarnation = machine.incarnation()] {
    if (machine.incarnation() == incarnation && machine.paused()) machine.resume();
  });
}

void hand_on(World&, Cluster& cluster, Random&) {
  Machine* leader = cluster.leader();
  if (leader == nullptr || leader->paused()) return;
  leader->host()->deliver([leader] { (void)leader->replica()->driver().transfer_leadership(raft::kNobody); });
}

// The leader hands on, or does not get to run for so long that another one leads before it goes on.
void shake_leader(World& world, Cluster& cluster, Random& random) {
  Machine* leader = cluster.leader();
  if (leader == nullptr || leader->paused()) return;
  if (random.chance(0.3)) return hand_on(world, cluster, random);
  leader->pause();
  world.events().after(random.exponential(1500 * kMillisecond),
                       [leader, incarnation = leader->incarnation()] {
                         if (leader->incarnation() == incarnation && leader->paused()) leader->resume();
                       });
}

void storm(World&, Cluster& cluster, Random& random) {
  bool everybody = random.chance(0.1);
  for (size_t i = 0; i < cluster.size(); ++i) {
    if (!everybody && !random.chance(0.3)) continue;
    cluster.crash(i, random.chance(0.5) ? DiskCrash::power_cut : DiskCrash::process_kill);
  }
}

const std::vector<Scenario>& table() {
  static const std::vector<Scenario> scenarios = {
      {.info = {"kv-mixed", "puts, erases, conditional writes, transactions, gets and ranges by all"},
       .script = mixed},
      {.info = {"kv-cas-counter", "all add to one counter by compare-and-set; it must count them"},
       .script = [](uint64_t) { return counter_script(); },
       .check = check_counter},
      {.info = {"bank-transfer", "transactions move money between accounts; the sum stays"},
       .script = [](uint64_t) { return bank_script(kAccounts); },
       .set_up = open_accounts(kAccounts),
       .check = check_bank},
      {.info = {"membership", "members are removed, come back as new ones, and leaders hand on"},
       .nodes = 5,
       .script = mixed,
       .every = 1500 * kMillisecond,
       .happens = change_membership},
      {.info = {"snapshot-catchup", "members fall behind a short log and are brought up by snapshots"},
       .cluster = {.log_entries_max = 32},
       .pause_mean = 5 * kMillisecond,
       .script = [](uint64_t client) { return writer_script(client, 300); },
       .every = 2 * kSecond,
       .happens = fall_behind},
      {.info = {"restart-storm", "members crash all the time, sometimes all at once"},
       .script = mixed,
       .every = 700 * kMillisecond,
       .happens = storm},
      {.info = {"clock-chaos", "clocks drift apart and jump, processes are paused"},
       .faults = only({Fault::drift, Fault::wall_jump, Fault::pause, Fault::partition, Fault::latency,
                       Fault::cancel, Fault::buggify}),
       .script = mixed},
      {.info = {"lease-reads", "reads by lease and at followers, with clocks as bad as the leases allow for"},
       .faults =
           only({Fault::drift, Fault::wall_jump, Fault::pause, Fault::partition, Fault::one_way, Fault::loss,
                 Fault::latency, Fault::crash, Fault::power_cut, Fault::cancel, Fault::buggify}),
       .cluster = {.lease_reads = true, .clock_drift_ppm_max = kDriftPpmMax, .member_reads = true},
       .pause_mean = 5 * kMillisecond,
       .script = [](uint64_t client) { return mixed_script(client, 8, 0.6); },
       .every = 2 * kSecond,
       .happens = hand_on},
      {.info = {"watch",
                "watches on all machines, fast and slow: each is told all, once, in order and whole"},
       .cluster = {.log_entries_max = 200, .history = {.keep_revisions = 400}},
       .script = mixed,
       .load = load<WatchLoad>},
      {.info = {"leases", "leases are kept alive, revoked or run out: never early, and at once for all keys"},
       .clients = 2,
       .pause_mean = 50 * kMillisecond,
       .script = writer,
       .every = 2 * kSecond,
       .happens = shake_leader,
       .load = [](World& world, Cluster& cluster) { return std::make_unique<LeaseLoad>(world, cluster, 6); }},
      {.info = {"dead-voters", "members fall silent, lose their votes and get them back"},
       .nodes = 5,
       .duration = 15 * kSecond,
       .faults = only({Fault::drift, Fault::pause, Fault::partition, Fault::one_way, Fault::loss,
                       Fault::latency, Fault::crash, Fault::power_cut, Fault::buggify}),
       .cluster = {.dead_voter_after = kSecond},
       .script = mixed,
       .every = 1500 * kMillisecond,
       .happens = fall_silent},
      {.info = {"index", "indexes are created, dropped and scanned while their records change"},
       .cluster = {.log_entries_max = 200},
       .pause_mean = 5 * kMillisecond,
       .script = document_script,
       .every = 60 * kMillisecond,
       .happens = use_indexes,
       .check = check_indexes},
      {.info = {"history", "reads at earlier revisions, beside nested transactions and compactions"},
       .clients = 2,
       .cluster = {.log_entries_max = 200, .history = {.keep_revisions = 150}},
       .pause_mean = 50 * kMillisecond,
       .script = writer,
       .every = 20 * kMillisecond,
       .load = load<HistoryLoad>},
      {.info = {"drafts", "optimistic transactions and branches of branches meet, and are isolated"},
       .clients = 2,
       .cluster = {.log_entries_max = 200, .history = {.keep_revisions = 150}},
       .pause_mean = 50 * kMillisecond,
       .script = writer,
       .every = 25 * kMillisecond,
       .load = load<DraftLoad>},
      {.info = {"quotas", "quotas are set, changed and removed while their keys grow and shrink"},
       .clients = 2,
       .cluster = {.log_entries_max = 200},
       .pause_mean = 50 * kMillisecond,
       .script = writer,
       .every = 20 * kMillisecond,
       .load = load<QuotaLoad>},
      {.info = {"directories", "directories are made, moved, listed and removed by many, with keys in them"},
       .clients = 2,
       .cluster = {.log_entries_max = 200},
       .pause_mean = 50 * kMillisecond,
       .script = writer,
       .every = 25 * kMillisecond,
       .load = load<DirectoryLoad>},
      {.info = {"groups", "lists of words in groups beside the store's, on the same members and journals"},
       .clients = 2,
       .faults =
           only({Fault::drift, Fault::pause, Fault::partition, Fault::one_way, Fault::loss, Fault::latency,
                 Fault::crash, Fault::power_cut, Fault::slow_disk, Fault::cancel, Fault::buggify}),
       .pause_mean = 50 * kMillisecond,
       .script = writer,
       .every = 20 * kMillisecond,
       .load = load<GroupLoad>},
      {.info = {"disk-faults", "disks stall, fail, fill up, tear and rot"},
       .faults =
           only({Fault::power_cut, Fault::torn_write, Fault::wipe, Fault::slow_disk, Fault::failed_write,
                 Fault::failed_sync, Fault::full_disk, Fault::bit_flip, Fault::buggify}),
       .cluster = {.log_entries_max = 100},
       .script = mixed},
      {.info = {"mending", "states rot and change; each member mends itself, and no damage spreads"},
       .duration = 15 * kSecond,
       .faults = only({Fault::partition, Fault::crash, Fault::power_cut, Fault::pause, Fault::buggify}),
       .script = mixed,
       .happens = rot_state,
       .adapt = adapt_for_mending},
      {.info = {"backup",
                "backups are made while members fail, and what begins with them has what there was"},
       .faults = only({Fault::partition, Fault::one_way, Fault::loss, Fault::latency, Fault::crash,
                       Fault::power_cut, Fault::pause, Fault::torn_write, Fault::wipe, Fault::slow_disk,
                       Fault::failed_write, Fault::failed_sync, Fault::full_disk, Fault::buggify}),
       .cluster = {.log_entries_max = 100},
       .script = mixed,
       .backs_up = true},
      {.info = {"transport-loss", "real QUIC over datagrams that are lost, repeated and reordered"},
       .clients = 3,
       .duration = 5 * kSecond,
       .faults = only({Fault::loss, Fault::latency, Fault::bandwidth, Fault::repeat, Fault::reorder,
                       Fault::partition, Fault::one_way, Fault::crash, Fault::pause, Fault::buggify}),
       .cluster = {.transport = Machine::Transport::quic},
       .script = mixed},
      {.info = {"rpc", "providers crash under streamed, retried and hedged calls; each ends once"},
       .clients = 1,
       .duration = 15 * kSecond,
       .cluster = {.client_machines = 3, .clients_fail = true},
       .pause_mean = 500 * kMillisecond,
       .script = writer,
       .every = 80 * kMillisecond,
       .load = load<RpcLoad>},
      {.info = {"daemon-migration", "daemons migrate and hosts crash; acknowledged events apply once"},
       .clients = 1,
       .duration = 12 * kSecond,
       .cluster = {.client_machines = 2, .clients_fail = true},
       .pause_mean = 200 * kMillisecond,
       .script = writer,
       .every = 200 * kMillisecond,
       .load = load<DaemonLoad>},
      {.info = {"actors", "actors move, crash and are redeployed; calls count once, and money is kept"},
       .clients = 1,
       .duration = 12 * kSecond,
       .cluster = {.client_machines = 2, .clients_fail = true},
       .pause_mean = 200 * kMillisecond,
       .script = writer,
       .every = 60 * kMillisecond,
       .load = load<ActorLoad>},
      {.info = {"bursts", "bursts of reads and writes overfill the buffers; all finite work ends"},
       .clients = 1,
       .duration = 4 * kSecond,
       .cluster = {.client_machines = 2},
       .pause_mean = 200 * kMillisecond,
       .script = writer,
       .load = load<BurstLoad>},
      {.info = {"blob", "blobs are put, read, moved and collected; none is lost and no wrong byte is read"},
       .nodes = 4,
       .clients = 1,
       .duration = 12 * kSecond,
       .cluster = {.client_machines = 2, .clients_fail = true, .blob_chunk_bytes = kLabBlobChunkBytes},
       .pause_mean = 500 * kMillisecond,
       .script = writer,
       .every = 80 * kMillisecond,
       .happens = damage_blobs,
       .load = load<BlobLoad>,
       .has_zones = true},
      {.info = {"store-pins", "a named store's transactions pin blobs; none is lost and no pin is left over"},
       .nodes = 4,
       .clients = 1,
       .duration = 40 * kSecond,
       .cluster = {.client_machines = 2, .clients_fail = true},
       .pause_mean = 2 * kSecond,
       .script = writer,
       .every = 200 * kMillisecond,
       .load = load<StorePinLoad>},
      {.info = {"health", "nodes ask for health and metrics; a frozen majority is reported at once"},
       .clients = 1,
       .duration = 4 * kSecond,
       .pause_mean = 500 * kMillisecond,
       .script = writer,
       .every = 400 * kMillisecond,
       .load = load<HealthLoad>},
      {.info = {"daemon-matrix", "source, target or leader is killed or cut off in each migration phase"},
       .clients = 1,
       .faults = FaultSet::none(),
       .cluster = {.client_machines = 3, .clients_fail = true},
       .pause_mean = kSecond,
       .script = writer,
       .load = load<DaemonMatrix>},
      with_hosts<DeployLoad>(
          {"daemon-deploy", "changed code is deployed during migrations, drains and crashes"},
          500 * kMillisecond, 100 * kMillisecond),
      with_rooms(
          {"daemon-outputs", "hosts of four versions and subscribers fail; outputs arrive or are counted"},
          false),
      with_rooms({"daemon-handovers", "hosts close in order beside slow subscribers; no output repeats"},
                 true),
      with_hosts<PaymentLoad>({"daemon-payments", "failed events and outputs are kept, and count once"},
                              500 * kMillisecond, 100 * kMillisecond),
      with_hosts<FleetLoad>(
          {"supervision", "supervisors and groups of daemons converge through crashes and drains"}),
      with_hosts<ScopeLoad>(
          {"scopes", "owners finish, drop and lose their scopes; no job or daemon outlives one"}),
      with_hosts<OwnershipLoad>(
          {"ownership", "trees of scopes, supervisors and links end in order, and leave nothing"},
          400 * kMillisecond, 200 * kMillisecond),
      {.info = {"lock", "holders crash, pause and give up; only the current one's writes commit"},
       .clients = 1,
       .duration = 12 * kSecond,
       .cluster = {.client_machines = 3, .clients_fail = true},
       .pause_mean = 200 * kMillisecond,
       .script = writer,
       .every = 70 * kMillisecond,
       .load = load<LockLoad>},
      {.info = {"mesh", "nodes change their records, crash and leave; all catalogs converge"},
       .clients = 1,
       .duration = 15 * kSecond,
       .cluster = {.client_machines = 5, .clients_fail = true},
       .pause_mean = 200 * kMillisecond,
       .script = writer,
       .every = 250 * kMillisecond,
       .load = load<MeshLoad>},
      {.info = {"queue", "producers, takers and workers fail; no item is lost and keys keep their order"},
       .clients = 1,
       .duration = 12 * kSecond,
       .cluster = {.client_machines = 2, .clients_fail = true},
       .pause_mean = 200 * kMillisecond,
       .script = writer,
       .every = 100 * kMillisecond,
       .load = load<QueueLoad>},
      {.info = {"jobs", "workers, workflows, a schedule and a hook under faults; each job has one result"},
       .clients = 1,
       .duration = 10 * kSecond,
       .cluster = {.client_machines = 2, .clients_fail = true},
       .pause_mean = 300 * kMillisecond,
       .script = writer,
       .every = 120 * kMillisecond,
       .load = load<JobLoad>},
      {.info = {"carts", "signals that start workflows, and a broken release, under faults; no item is lost"},
       .clients = 1,
       .duration = 6 * kSecond,
       .cluster = {.client_machines = 2, .clients_fail = true},
       .pause_mean = 300 * kMillisecond,
       .script = writer,
       .every = 100 * kMillisecond,
       .load = load<CartLoad>},
      {.info = {"workflows",
                "branches, races, signals and changed code under faults; no recorded effect repeats"},
       .clients = 1,
       .duration = 10 * kSecond,
       .cluster = {.client_machines = 2, .clients_fail = true},
       .pause_mean = 300 * kMillisecond,
       .script = writer,
       .every = 120 * kMillisecond,
       .load = load<BothLoads<WorkflowLoad, BranchLoad>>},
      {.info = {"revocation", "a ticket is revoked under faults; its work stops, and another's goes on"},
       .clients = 1,
       .duration = 6 * kSecond,
       .pause_mean = 500 * kMillisecond,
       .script = writer,
       .every = 80 * kMillisecond,
       .load = load<RevocationLoad>},
      {.info = {"eventlog", "logs lose power everywhere and rot on a minority; no record is lost or wrong"},
       .clients = 1,
       .duration = 12 * kSecond,
       .cluster = {.client_machines = 2, .clients_fail = true, .log_entries_max = 40},
       .pause_mean = 500 * kMillisecond,
       .script = writer,
       .every = 30 * kMillisecond,
       .happens = strike_logs,
       .load = load<EventLogLoad>},
      {.info = {"channel", "delivery classes, queue groups and late joiners; every loss is reported"},
       .clients = 1,
       .duration = 12 * kSecond,
       .cluster = {.client_machines = 3, .clients_fail = true},
       .pause_mean = 500 * kMillisecond,
       .script = writer,
       .every = 120 * kMillisecond,
       .happens = isolate_machine,
       .load = load<ChannelLoad>},
      {.info = {"operations",
                "members are replaced, backups restored and disks filled under one application"},
       .clients = 1,
       .duration = 9 * kSecond,
       .cluster = {.clients_fail = true,
                   .log_entries_max = 100,
                   .history = {.keep_revisions = 400},
                   .blob_chunk_bytes = operations::kChunkBytes,
                   .disk_bytes = operations::kDiskBytes},
       .pause_mean = 500 * kMillisecond,
       .script = writer,
       .operates = true,
       .has_zones = true},
      {.info = {"scaling", "a cluster with named stores grows to twelve members and shrinks again"},
       .clients = 1,
       .duration = 12 * kSecond,
       .cluster = {.clients_fail = true, .log_entries_max = 100},
       .pause_mean = 500 * kMillisecond,
       .script = writer,
       .scales = true,
       .has_zones = true},
      {.info = {"replicas", "a store's replicas move, rot and are lost, while members are removed"},
       .nodes = 1,
       .clients = 1,
       .duration = 20 * kSecond,
       .faults = only(
           {Fault::partition, Fault::one_way, Fault::latency, Fault::reset, Fault::crash, Fault::power_cut}),
       .cluster = {.client_machines = 0, .data_members = 5},
       .pause_mean = 500 * kMillisecond,
       .script = writer,
       .load = load<ReplicaLoad>},
      {.info = {"ageing", "every capability, with weekly restarts; a virtual minute counts as 60 weeks"},
       .clients = 1,
       .duration = 3 * kSecond,
       .faults = only({Fault::power_cut}),
       .cluster = {.clients_fail = true, .log_entries_max = 1000, .configure = operations::scale_limits_down},
       .pause_mean = 5 * kSecond,
       .script = writer,
       .ages = true},
      {.info = {"liveness", "a fault does not heal; the others make progress, and no call fails needlessly"},
       .clients = 1,
       .duration = 2 * kSecond,
       .faults = only({Fault::partition, Fault::one_way, Fault::loss, Fault::reset, Fault::pause,
                       Fault::crash, Fault::power_cut}),
       .pause_mean = 200 * kMillisecond,
       .script = writer,
       .load = liveness::make_drill,
       .adapt = liveness::adapt_cluster},
      {.info = {"cancel-injection", "a client's work, cancelled at the suspension point that the seed says"},
       .faults = FaultSet::none(),
       .injects_cancel = true},
  };
  return scenarios;
}

// About every so often.
void happen_again(World& world, DurationNs every, std::shared_ptr<Random> random, TimeNs end,
                  std::function<void(Random&)> happens) {
  world.events().after(random->exponential(every),
                       [&world, every, random, end, happens = std::move(happens)] {
                         if (world.now() >= end) return;
                         happens(*random);
                         happen_again(world, every, random, end, happens);
                       });
}

class OneCall final : public Script {
 public:
  explicit OneCall(WriteCall call) : call_(std::move(call)) {}
  Operation::Call next(Random&) override { return call_; }

 private:
  WriteCall call_;
};

void set_up(World& world, Cluster& cluster, const WriteCall& call) {
  cluster.add_clients(1, [&](uint64_t) { return std::make_unique<OneCall>(call); },
                      {.timeout = kSetUpLimit, .hurry = 0, .operations_max = 1});
  if (!world.run_until([&] { return cluster.clients_idle(); }, kSetUpLimit) ||
      !cluster.history().at(0).ok()) {
    world.violate("liveness", "the first write did not succeed");
  }
}

// Reads all that the history has to do with, a page after the other, again and again.
class Reader final : public Script {
 public:
  explicit Reader(bool stale) : stale_(stale) {}
  Operation::Call next(Random&) override {
    return RangeCall{.request = {.start = start_, .end = kLoadPrefix},
                     .freshness = stale_ ? node::kAnyAge : node::Freshness{}};
  }
  void done(const Operation& operation) override {
    const auto& range = std::get<RangeCall>(operation.call);
    start_ = operation.ok() && range.reply.more ? range.reply.continuation : Bytes();
  }

 private:
  bool stale_;
  Bytes start_;
};

// What was acknowledged must still be there at the end, at every member: the history is judged with what they
// say then. Their states are equal when this begins.
void read_everything(World& world, Cluster& cluster) {
  constexpr uint64_t kReads = 8;  // pages may be short
  size_t readers = cluster.size() + cluster.client_machines().size();
  cluster.add_clients(readers, [](uint64_t client) { return std::make_unique<Reader>(client % 2 == 0); },
                      {.pause_mean = kMillisecond, .hurry = 0, .operations_max = kReads});
  if (world.run_until([&] { return cluster.clients_idle(); }, kSetUpLimit)) return;
  world.violate("liveness", "the last reads did not end");
}

void check_history(World& world, const History& history) {
  KvReport report = check_kv(history);
  if (report.linearizable()) return;
  world.violate("linearizability", fmt::format("{}: {}", report.rule, report.text));
}

Result<> write_trace(const std::string& path, const Trace& trace) {
  std::ofstream file(path, std::ios::binary);
  file << trace.text();
  file.close();
  if (!file) return fail(Code::IO, "cannot write the trace to {}: {}", path, std::strerror(errno));
  return {};
}

// Where a run happens: in which world, and with a cancel at which point of it, if any.
struct Site {
  uint64_t seed;
  uint64_t point = 0;
};

// Errors: LIMIT_EXCEEDED when there are more points than seeds for them.
Result<Site> site_of(const Scenario& scenario, const RunOptions& options, size_t members) {
  if (!scenario.injects_cancel) return Site{options.seed};
  uint64_t seed = 1 + options.seed / kInjectionSeeds;
  ASPEN_TRY(uint64_t points, count_injection_points(seed, members));
  if (points == 0 || points > kInjectionSeeds) {
    return fail(Code::LIMIT_EXCEEDED, "{} suspension points to cancel at; at least 1, at most {}", points,
                kInjectionSeeds);
  }
  return Site{seed, 1 + options.seed % kInjectionSeeds % points};
}

uint64_t inject_cancel(World& world, Cluster& cluster, uint64_t point) {
  CancelInjection injection(world, cluster, point);
  injection.run();
  return injection.injected() ? 1 : 0;
}

const Scenario* find(const std::string& name) {
  auto found = std::ranges::find(table(), name, [](const Scenario& scenario) { return scenario.info.name; });
  return found == table().end() ? nullptr : &*found;
}

uint64_t run(World& world, Cluster& cluster, const Scenario& scenario, const RunOptions& options) {
  std::unique_ptr<Load> load = scenario.load ? scenario.load(world, cluster) : nullptr;
  if (!cluster.form()) return 0;
  if (scenario.set_up) set_up(world, cluster, *scenario.set_up);
  FaultInjector injector(world, cluster, scenario.faults & options.faults);
  ClientOptions client{.pause_mean = scenario.pause_mean};
  if (injector.chosen().has(Fault::cancel)) client.cancel = 0.1;
  if (options.operations_max > 0) client.operations_max = options.operations_max / scenario.clients + 1;
  cluster.add_clients(scenario.clients, scenario.script, client);
  if (load) load->start();
  injector.start();
  DurationNs duration = options.duration > 0 ? options.duration : scenario.duration;
  if (scenario.happens && !options.faults.empty()) {
    happen_again(world, scenario.every, std::make_shared<Random>(world.random("happens")),
                 world.now() + duration, [&](Random& random) { scenario.happens(world, cluster, random); });
  }
  if (load) {
    happen_again(world, scenario.every, std::make_shared<Random>(world.random("visits")),
                 world.now() + duration, [&load](Random& random) { load->visit(random); });
  }
  BackupDrill drill(world, cluster);
  if (scenario.backs_up) {
    happen_again(world, scenario.every, std::make_shared<Random>(world.random("backups")),
                 world.now() + duration, [&](Random& random) { drill.begin(random); });
  }
  std::optional<operations::Operator> op;
  std::optional<operations::Scaling> scaling;
  if (scenario.operates) op.emplace(world, cluster, injector).run(duration);
  if (scenario.scales) scaling.emplace(world, cluster, injector).run(duration);
  if (scenario.ages)
    operations::age_cluster(world, cluster, injector, std::max<size_t>(duration / kSecond, 1));
  if (!op && !scaling && !scenario.ages) world.run_for(duration);
  injector.stop();
  if (load) load->stop();
  if (!world.violation() && cluster.settle()) {
    if (load) load->finish();
    if (op) op->audit();
    if (scaling) scaling->audit();
    read_everything(world, cluster);
    drill.collect();
    check_history(world, cluster.history());
    if (scenario.check) scenario.check(world, cluster);
    drill.restore();
    if (options.oracle) options.oracle(world, cluster);
    if (!world.violation()) cluster.close();
    if (op) op->restore_backups();
  }
  return injector.count();
}

std::string note_of(World& world, Cluster& cluster) {
  std::string note;
  if (cluster.history().full()) {
    note = fmt::format("clients stopped, and nothing was read at the end: at most {} operations are recorded",
                       cluster.history().size());
  }
  if (world.trace().truncated()) {
    note += fmt::format("{}the trace has the first {} of {} events", note.empty() ? "" : "; ",
                        world.trace().lines().size(), world.trace().count());
  }
  return note;
}

}  // namespace

const std::vector<ScenarioInfo>& scenarios() {
  static const std::vector<ScenarioInfo> infos = [] {
    std::vector<ScenarioInfo> all;
    for (const Scenario& scenario : table()) {
      all.push_back(scenario.info);
      all.back().faults = scenario.faults;
    }
    return all;
  }();
  return infos;
}

Result<> check_options(const RunOptions& options) {
  const Scenario* scenario = find(options.scenario);
  if (scenario == nullptr) {
    std::vector<std::string> names;
    for (const ScenarioInfo& info : scenarios()) names.push_back(info.name);
    return fail(Code::INVALID_ARGUMENT, "there is no scenario '{}'; there are: {}", options.scenario,
                fmt::join(names, ", "));
  }
  if (options.nodes > kNodesMax) {
    return fail(Code::INVALID_ARGUMENT, "{} nodes; at most {}", options.nodes, kNodesMax);
  }
  if (options.duration < 0 || options.duration > kDurationMax) {
    return fail(Code::INVALID_ARGUMENT, "{} virtual seconds; at most {}", options.duration / kSecond,
                kDurationMax / kSecond);
  }
  bool some = !options.faults.empty() && options.faults.to_string() != "all";
  if (some && (options.faults & scenario->faults).empty()) {
    return fail(Code::INVALID_ARGUMENT, "no fault of '{}' belongs to {}; its faults are: {}",
                options.faults.to_string(), options.scenario, scenario->faults.to_string());
  }
  return {};
}

Result<RunReport> run_scenario(const RunOptions& options) {
  ASPEN_CHECK(check_options(options));
  const Scenario* found = find(options.scenario);
  auto started = std::chrono::steady_clock::now();
  bool record = !options.trace_file.empty();
  ClusterOptions cluster_options = found->cluster;
  cluster_options.members = options.nodes > 0 ? options.nodes : found->nodes;
  cluster_options.history_max = options.history_max;
  if (found->adapt != nullptr) found->adapt(options.seed, cluster_options);
  ASPEN_TRY(Site site, site_of(*found, options, cluster_options.members));
  World world({.seed = site.seed,
               .recording = record ? Trace::Recording::on : Trace::Recording::off,
               .trace_lines_max = options.trace_lines_max});
  shrink_limits(world, found->faults & options.faults);
  if (found->has_zones) cluster_options.configure = std::bind_front(operations::give_zone, std::cref(world));
  RunReport report{.scenario = options.scenario, .seed = options.seed};
  {
    Cluster cluster(world, cluster_options);
    std::optional<ModelEvents> events;
    if (!options.model_events_file.empty()) events.emplace(cluster, options.model_events_file);
    TimeNs begin = world.now();
    report.faults = found->injects_cancel ? inject_cancel(world, cluster, site.point)
                                          : run(world, cluster, *found, options);
    report.virtual_time = world.now() - begin;
    report.operations = cluster.operations();
    report.note = note_of(world, cluster);
    if (events) ASPEN_CHECK(events->finish());
  }
  report.events = world.events().count();
  report.trace_hash = to_hex(world.trace().hash());
  report.buggified = world.buggified();
  if (record) ASPEN_CHECK(write_trace(options.trace_file, world.trace()));
  report.ok = !world.violation();
  if (!report.ok) {
    report.oracle = world.violation()->oracle;
    report.detail = world.violation()->detail;
    report.replay = replay_command(options);
  }
  report.wall_time = std::chrono::nanoseconds(std::chrono::steady_clock::now() - started).count();
  return report;
}

}  // namespace aspen::lab
