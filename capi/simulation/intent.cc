#include "capi/simulation/intent.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/base/utf8.h"

namespace aspen::simulation {
namespace {

constexpr size_t kObjectBytesShown = 64;
constexpr std::string_view kKeySpace = "keys";

enum Trait : uint8_t {
  kUnordered = 1,
  kReads = 2,
  kByName = 4,  // its order, and its part of the space, are those of the object that it names
  kPassive = 8,
  kLeases = 16,
  kLosable = 32,
  kShared = 64,
};

struct Known {
  std::string_view name;
  int traits = 0;
  std::string_view space = {};  // empty: everything, unless its keys were announced
};

constexpr Known kKnown[] = {
    // Those of a transaction are not announced: the first one fixes the snapshot of all keys.
    {"get", kUnordered | kReads, kKeySpace},
    {"range", kUnordered | kReads, kKeySpace},
    {"begin", kUnordered | kReads, kKeySpace},
    {"index scan", kUnordered | kReads, kKeySpace},
    {"write", kUnordered | kLosable},
    {"commit", kUnordered | kLosable},
    {"erase range", kUnordered | kLosable},
    {"watch", kUnordered | kPassive},
    {"keep lease", kPassive | kLeases},
    {"counter_get", kUnordered | kByName | kReads, "counters"},
    {"counter_add", kUnordered | kByName | kLosable, "counters"},
    {"counter_set", kUnordered | kByName | kLosable, "counters"},
    {"collection_read", kUnordered},
    {"collection_write", kUnordered | kLosable},
    {"lock_acquire", kUnordered | kLeases, "locks"},
    {"semaphore_acquire", kUnordered | kLeases, "locks"},
    {"election_campaign", kUnordered | kLeases, "locks"},
    {"held_info", kUnordered | kPassive | kReads, "locks"},
    {"held_release", kUnordered, "locks"},
    {"queue_put", kByName | kLosable},
    {"queue_ack", kByName},
    {"queue_take", kUnordered | kLeases | kShared},
    {"queue_try_take", kUnordered | kLeases},
    {"queue_work", kPassive | kLeases},
    {"jobs_submit", kByName | kLosable},
    {"jobs_work", kPassive | kLeases},
    {"event_log_append", kByName | kLosable},
    {"daemon_call", kByName | kLosable},
    {"daemon_send", kByName},
    {"actor_call", kUnordered | kLosable},
    {"actor_register", kPassive | kLeases},
    {"daemon_register", kPassive | kLeases},
    {"rpc_serve", kPassive},
    {"rpc_call", kUnordered | kLosable, "calls"},
    {"service_next", kPassive | kShared, "calls"},
    {"worker_next", kShared},
    {"jobs_worker_next", kShared},
    {"actor_host_next", kShared},
    {"daemon_host_next", kShared},
    {"subscription_next", kShared},
    {"bus_subscription_next", kShared},
};

struct Announced {
  std::optional<Footprint> footprint;
  bool read_only = false;
};
thread_local Announced announced;

void add_keys(Footprint& footprint, const kv::Transaction& write) {
  using enum kv::Op::Kind;
  for (const kv::Compare& compare : write.compares)
    footprint.ranges.push_back({kKeySpace, false, compare.key, compare.end.value_or(compare.key + '\0')});
  for (const auto* branch : {&write.then, &write.otherwise}) {
    for (const kv::Op& op : *branch) {
      if (op.kind == put || op.kind == erase || op.kind == get) {
        footprint.add_name(kKeySpace, op.kind != get, op.key);
      } else if (op.kind == range || op.kind == erase_range) {
        footprint.ranges.push_back({kKeySpace, op.kind != range, op.range.start, op.range.end});
      } else {
        footprint.everything = true;
      }
    }
  }
}

}  // namespace

void Intent::announce_keys(BytesView start, std::optional<BytesView> end) {
  announced.footprint.emplace().ranges.push_back(
      {kKeySpace, false, Bytes(start), end ? Bytes(*end) : Bytes(start) + '\0'});
}

void Intent::announce(const kv::Transaction& transaction) {
  add_keys(announced.footprint.emplace(), transaction);
}

void Intent::announce_read_only() {
  announced.read_only = true;
}

Intent Intent::of(const char* name, std::string_view object, bool waits) {
  Announced details = std::exchange(announced, {});
  Intent intent{name, std::string(object)};
  const Known* found = std::ranges::find(kKnown, intent.name, &Known::name);
  const Known known = found != std::end(kKnown) ? *found : Known{};
  const auto has = [&](int traits) { return (known.traits & traits) != 0; };
  const bool awaits_work = waits && intent.name.ends_with("_next");
  intent.passive = has(kPassive) || awaits_work || (waits && details.read_only);
  intent.ordered = !has(kUnordered) && !awaits_work;
  intent.effect = !has(kReads | kLeases) && !details.read_only && !intent.passive;
  intent.by_name = has(kByName);
  intent.leases = has(kLeases);
  intent.losable = has(kLosable);
  intent.listens = intent.passive && (waits || intent.name == "watch");
  intent.shared = has(kShared);
  intent.batched = intent.name.starts_with("jobs_") || intent.name.starts_with("queue_") ||
                   intent.name.starts_with("worker_");
  if (details.footprint) {
    intent.footprint = *std::move(details.footprint);
  } else if (intent.by_name && !known.space.empty()) {
    intent.footprint = {};
    intent.footprint.add_name(known.space, !has(kReads), object);
  } else if (!known.space.empty()) {
    intent.footprint = {.ranges = {{known.space, !has(kReads)}}};
  }
  return intent;
}

bool Intent::follows(const Intent& earlier) const {
  return ordered && earlier.ordered && !(by_name && earlier.by_name && object != earlier.object);
}

std::string Intent::text() const {
  const std::string what = fmt::format("{}{}", delivery ? "delivery to " : "", name);
  return object.empty() ? what : fmt::format("{} {}", what, aspen::quoted(object, kObjectBytesShown));
}

}  // namespace aspen::simulation
