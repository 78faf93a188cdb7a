#include "core/replicas/host.h"

#include <ranges>

#include "core/base/log.h"
#include "core/module/tasks.h"

namespace aspen::replicas {
namespace {

constexpr DurationNs kComparePeriod = kSecond;
constexpr DurationNs kCompareTime = 10 * kSecond;
constexpr DurationNs kListTime = 2 * kSecond;

}  // namespace

Host::Host(const char* noun, const char* remedy, module::Area area, const module::Context& context,
           module::Host& node)
    : Kind(noun, remedy),
      context(context),
      node(node),
      area_(area),
      mirror_(*context.store, module::Span::prefix(area, {}),
              {.local = true, .on_row = std::bind_front(&Host::on_row, this)}) {}

void Host::start(rt::Region& region) {
  for (const auto& [group, end] : node.groups()->log_ends()) {
    if (owns(group)) note_files(group);
  }
  region.spawn("catalog rows", [this](rt::Cx& cx) { return mirror_.run(cx); });
  region.spawn("catalog", [this](rt::Cx& cx) { return follow(cx); });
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

// The row without a name is the kind's own.
void Host::on_row(const Bytes& name, const kv::Record* row) {
  if (row == nullptr) {
    entries_.erase(name);
    learn(name, nullptr, mirror_.revision());
  } else if (Result<Entry> entry = decode(*row); entry && !name.empty()) {
    learn(name, &(entries_[name] = *std::move(entry)), mirror_.revision());
  }
}

rt::Task<Result<>> Host::fetch(rt::Cx& cx, std::string name) {
  ASPEN_CO_TRY(const kv::GetReply reply, co_await context.store->get(cx, {module::system_key(area_, name)}));
  Entry entry;
  if (reply.record) {
    ASPEN_CO_TRY(entry, decode(*reply.record));
  }
  learn(name, reply.record ? &entry : nullptr, reply.revision);
  co_return Result<>();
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
  if (mirror_.revision() == 0) ASPEN_CO_CHECK(co_await mirror_.refresh(cx, /*local=*/true));
  looked_ = true;
  if (std::exchange(compared_at_, mirror_.revision()) == mirror_.revision()) co_return Result<>();
  // A node that has never had such an object gets no folder for them.
  if (!listed_files_ && !(stored_.empty() && mirror_.rows().empty())) {
    ASPEN_CO_TRY(Stored files, co_await list_files(cx));
    stored_.merge(files);
    listed_files_ = true;
  }
  std::vector<Entry> restored;
  for (const auto& [name, entry] : entries_) {
    learn(name, &entry, mirror_.revision());
    if (is_to_take_over(entry)) restored.push_back(entry);
  }
  for (const Entry& entry : restored) ASPEN_CO_CHECK(co_await take_over(cx, entry));
  // Files are made after their row, so a later linearizable read without the row proves the deletion.
  const std::set<raft::GroupId> suspects = orphans();
  if (suspects.empty()) co_return Result<>();
  ASPEN_CO_CHECK(co_await mirror_.refresh(cx));
  for (const raft::GroupId group : orphans()) {
    if (!suspects.contains(group)) continue;
    const std::shared_ptr<Replica> replica = replica_of(group);
    ASPEN_CO_CHECK(
        co_await (replica != nullptr ? fetch(cx, replica->listing().name) : erase_replica(cx, group, true)));
  }
  co_return Result<>();
}

std::set<raft::GroupId> Host::orphans() const {
  // A row that cannot be decoded may be of any of them.
  if (entries_.size() + mirror_.rows().count(module::system_key(area_, {})) < mirror_.rows().size())
    return {};
  const auto groups = std::views::keys(stored_);
  std::set<raft::GroupId> unlisted(groups.begin(), groups.end());
  for (const auto& [name, entry] : entries_) unlisted.erase(entry.group);
  return unlisted;
}

rt::Task<Result<>> Host::erase_replica(rt::Cx& cx, raft::GroupId group, bool deleted) {
  if (node.groups()->find(group) != nullptr)
    co_return fail(Code::IN_USE, "a program has a group of this number");
  const Result<> left = co_await node.groups()->leave(cx, group);
  if (!left && left.error().code != Code::NOT_FOUND) co_return left;
  ASPEN_CO_CHECK(co_await erase_files(cx, group, deleted));
  stored_[group] = false;
  if (deleted) stored_.erase(group);
  co_return Result<>();
}

rt::Task<Result<std::vector<Entry>>> Host::list(rt::Cx& cx, bool stale) {
  const Result<> read =
      co_await module::within(cx, kListTime, [&](rt::Cx& task) { return mirror_.refresh(task, stale); });
  // A leader of an earlier release refuses the area, in which there is nothing then.
  if (!read && read.error().code != Code::UNSUPPORTED &&
      !(read.error().code == Code::PERMISSION_DENIED && read.error().message.contains("area")))
    co_return std::unexpected(read.error());
  const auto all = std::views::values(entries_);
  co_return std::vector(all.begin(), all.end());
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
  counters["replicas_joining"] = std::ranges::count_if(entries_, [this](const auto& one) {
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
