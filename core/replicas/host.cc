#include "core/replicas/host.h"

#include <ranges>

#include "core/base/log.h"
#include "core/base/model_event.h"
#include "core/module/tasks.h"

namespace aspen::replicas {
namespace {

constexpr DurationNs kComparePeriod = kSecond;
constexpr DurationNs kCompareTime = 10 * kSecond;

}  // namespace

void Host::start(rt::Region& region) {
  for (const auto& [group, end] : node.groups()->log_ends()) {
    if (owns(group)) note_files(group);
  }
  catalog.on_entry = std::bind_front(&Host::learn, this);
  catalog.follow(region);
  region.spawn("replicas", [this](rt::Cx& cx) { return follow(cx); });
}

rt::Task<void> Host::stop() {
  stopped_ = true;
  for (const auto& [group, replica] : by_group_) replica->stop();
  co_await running_.close();
}

std::shared_ptr<Replica> Host::replica_of(raft::GroupId group) const {
  const auto found = by_group_.find(group);
  return found != by_group_.end() ? found->second : nullptr;
}

rt::Task<Result<>> Host::store(rt::Cx& cx, Entry entry) {
  const Bytes row = encode(entry);
  ASPEN_CO_TRY(const auto now, co_await catalog.replace(cx, entry.name, entry.revision, row));
  co_return now && now->row == row ? Result<>() : fail(Code::UNAVAILABLE, "{} has changed", title_of(entry));
}

rt::Task<Result<>> Host::receive(rt::Cx& cx, std::string name, raft::GroupId group,
                                 module::BackupSource source) {
  for (bool written = false;; written = true) {
    ASPEN_CO_TRY(const std::optional<Entry> entry, co_await catalog.find(cx, name));
    // A log in memory gets another group.
    if (!entry || (entry->group != group && entry->durable))
      co_return fail(Code::NOT_FOUND, "{} was deleted during its restore", module::object_title(noun, name));
    if (!entry->awaited) co_return Result<>();
    if (node.roster().find(context.identity.id()) == nullptr || incoming_.contains(group))
      co_return fail(Code::UNAVAILABLE, "this member cannot take {} yet", title_of(*entry));
    if (!written) {
      incoming_.insert(group);
      note_files(group);
      const Result<> whole = co_await write_restored(cx, *entry, source);
      if (!whole) (void)co_await erase_replica(cx, group, true);
      incoming_.erase(group);
      compared_at_ = 0;
      ASPEN_CO_CHECK(whole);
    }
    ASPEN_CO_CHECK(co_await take_over(cx, *entry));
  }
}

void Host::learn(const std::string& name, const Entry* entry, uint64_t revision) {
  if (const auto known = by_name_.find(name); known != by_name_.end()) {
    Replica& replica = *known->second;
    if (entry != nullptr && entry->group == replica.listing().group) return replica.update(*entry);
    if (replica.listing().revision > revision) return;
    replica.retire();
    by_name_.erase(known);
  }
  if (entry == nullptr || entry->restored || stopped_ || by_group_.contains(entry->group)) return;
  if (incoming_.contains(entry->group)) return;
  if (!entry->places_on(context.identity.id()) && !holds(entry->group)) return;
  const std::shared_ptr<Replica> replica = by_name_[name] = by_group_[entry->group] = make_replica(*entry);
  compared_at_ = 0;
  running_.spawn("replica", [replica](rt::Cx& cx) { return replica->run(cx); })
      .then([this, name, replica](const rt::Outcome<>&) {
        if (by_name_.contains(name) && by_name_.at(name) == replica) by_name_.erase(name);
        by_group_.erase(replica->listing().group);
        compared_at_ = 0;
      });
}

rt::Task<Result<>> Host::follow(rt::Cx& cx) {
  for (;;) {
    if (const Result<> done =
            co_await module::within(cx, kCompareTime, std::bind_front(&Host::compare, this));
        !done) {
      log(LogLevel::debug, "the catalog of {}s is read again later: {}", noun, done.error().to_string());
      compared_at_ = 0;
    }
    looked_ = true;  // a cluster that is too old has no catalog
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), kComparePeriod)));
  }
}

// Finds what no change of a row tells: replicas to make again, and files of deleted objects.
rt::Task<Result<>> Host::compare(rt::Cx& cx) {
  if (catalog.revision() == 0) ASPEN_CO_CHECK(co_await catalog.mirror().refresh(cx, /*local=*/true));
  looked_ = true;
  if (std::exchange(compared_at_, catalog.revision()) == catalog.revision()) co_return Result<>();
  // A node that has never had such an object gets no folder for them.
  if (!listed_files_ && !(stored_.empty() && catalog.mirror().rows().empty())) {
    ASPEN_CO_TRY(Stored files, co_await list_files(cx));
    stored_.merge(files);
    listed_files_ = true;
  }
  std::vector<Entry> restored;
  for (const auto& [name, entry] : catalog.entries()) {
    learn(name, &entry, catalog.revision());
    if (is_to_take_over(entry)) restored.push_back(entry);
  }
  for (const Entry& entry : restored) ASPEN_CO_CHECK(co_await take_over(cx, entry));
  // Files are made after their row, so a later linearizable read without the row proves the deletion.
  const std::set<raft::GroupId> suspects = orphans();
  if (suspects.empty()) co_return Result<>();
  ASPEN_CO_CHECK(co_await catalog.mirror().refresh(cx));
  for (const raft::GroupId group : orphans()) {
    if (const std::shared_ptr<Replica> replica = replica_of(group)) {
      ASPEN_CO_CHECK(co_await catalog.find(cx, replica->listing().name));
    } else if (suspects.contains(group)) {
      ASPEN_TEST_ASSERT(orphans().contains(group) || !stored_.contains(group));
      ASPEN_CO_CHECK(co_await erase_replica(cx, group, true));
    }
  }
  co_return Result<>();
}

std::set<raft::GroupId> Host::orphans() const {
  // A row that cannot be decoded may be of any of them.
  const auto& rows = catalog.mirror().rows();
  if (catalog.entries().size() + rows.count(catalog.key_of({})) < rows.size()) return {};
  const auto groups = std::views::keys(stored_);
  std::set<raft::GroupId> unlisted(groups.begin(), groups.end());
  for (const auto& [name, entry] : catalog.entries()) unlisted.erase(entry.group);
  for (const raft::GroupId group : incoming_) unlisted.erase(group);
  return unlisted;
}

rt::Task<Result<>> Host::erase_replica(rt::Cx& cx, raft::GroupId group, bool deleted) {
  if (node.groups()->find(group) != nullptr)
    co_return fail(Code::IN_USE, "a program has a group of this number");
  ASPEN_MODEL_EVENT("replica {} erase {}", group, context.identity.id().to_string());
  const Result<> left = co_await node.groups()->leave(cx, group);
  if (!left && left.error().code != Code::NOT_FOUND) co_return left;
  ASPEN_CO_CHECK(co_await erase_files(cx, group, deleted));
  stored_[group] = false;
  if (deleted) stored_.erase(group);
  co_return Result<>();
}

std::vector<Fault> Host::faults() const {
  std::vector<Fault> all;
  for (const auto& [group, replica] : by_group_) {
    if (const auto& cause = replica->failure() ? replica->failure() : replica->damage())
      all.push_back(fault_of(group, *cause));
  }
  return all;
}

uint64_t Host::size_of(node::Group& group) {
  const std::shared_ptr<Replica> replica = replica_of(group.id());
  return replica != nullptr && replica->group() != nullptr ? replica->stored_bytes() : 0;
}

uint64_t Host::received_bytes() const {
  uint64_t bytes = 0;
  for (const auto& [group, replica] : by_group_) bytes += replica->progress() + replica->received_bytes();
  return bytes;
}

bool Host::report(module::Counters& counters) const {
  for (const char* gauge : {"replicas", "replicas_stopped", "replicas_leaderless", "leading"})
    counters[gauge] = 0;
  counters["replicas_rebuilt_total"] = rebuilt;
  counters["replicas_joining"] = std::ranges::count_if(catalog.entries(), [this](const auto& one) {
    return one.second.places_on(context.identity.id()) && !by_name_.contains(one.first);
  });
  for (const auto& [name, replica] : by_name_) replica->report(counters);
  return looked_;
}

Bytes encode_founders(const std::vector<NodeId>& nodes, const raft::Config& members) {
  raft::Config founders;
  for (const NodeId& node : nodes)
    founders.members.emplace_back(*members.find(node)).role = raft::MemberRole::voter;
  std::ranges::sort(founders.members, {}, &raft::Member::peer);
  return raft::encode(founders);
}

}  // namespace aspen::replicas
