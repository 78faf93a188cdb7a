#include "core/modules/eventlog/host.h"

#include "core/base/log.h"
#include "core/rt/timeout.h"

namespace aspen::eventlog {
namespace {

constexpr DurationNs kCatalogPeriod = kSecond;
constexpr DurationNs kCatalogPassTime = 10 * kSecond;
// Less than kAttemptTime, so that a member without a quorum sends its callers on.
constexpr DurationNs kCatalogTime = 1500 * kMillisecond;
constexpr DurationNs kKeptPeriod = 100 * kMillisecond;
static_assert(kFirstLogGroup == node::kEngineGroupsAfter && kUnlimited < node::kEngineGroups);
constexpr Geometry kSmallGeometry{.page_bytes = 1024, .segment_pages = 8};

// The log that the request is about; 0: whichever has the name.
uint64_t id_in(const Request& request) {
  const auto id = [](const auto& one) -> uint64_t {
    if constexpr (requires { one.id; }) return one.id;
    return 0;
  };
  return std::visit(id, request);
}

// The options with which the request creates a log that is missing.
std::optional<LogOptions> creates(const Request& request) {
  if (const auto* write = std::get_if<Write>(&request)) {
    for (const Item& item : write->items) {
      if (const auto* settings = std::get_if<Configure>(&item)) return LogOptions(*settings);
      if (std::holds_alternative<Append>(item)) return LogOptions();
    }
  }
  return std::nullopt;
}

bool is_log_group(raft::GroupId group) {
  return group > kFirstLogGroup && group <= node::kNamedStoreGroupsAfter;
}

uint64_t new_id(rt::Env& env) {
  return env.random_u64() % (node::kNamedStoreGroupsAfter - kFirstLogGroup) + 1;
}

// An error of the catalog says nothing about the request, which another member may be able to serve.
std::unexpected<Error> catalog_error(const Error& error) {
  if (error.code == Code::UNSUPPORTED || error.code == Code::LIMIT_EXCEEDED ||
      error.code == Code::OVERLOADED || error.code == Code::QUOTA_EXCEEDED) {
    return std::unexpected(Error(error.code, Applied::NO, error.message));
  }
  return fail(Code::UNAVAILABLE, "the store, which lists the logs, is unavailable ({})", error.message);
}

}  // namespace

Host::Host(const module::Context& context, const Hosting& hosting, rt::Region& region, Links& links,
           Router& router)
    : context(context),
      hosting(hosting),
      links(links),
      router(router),
      catalog(*context.store),
      reads(context.disk->open_lane()),
      writes(context.disk->open_lane()),
      region_(region),
      had_logs_(std::ranges::any_of(hosting.journal_groups(), is_log_group)) {
  placer.offer(placed_logs_);
  region_.spawn("log catalog rows", [this](rt::Cx& cx) { return mirror_.run(cx); });
  region_.spawn("log catalog", [this](rt::Cx& cx) { return follow_catalog(cx); });
}

std::shared_ptr<Replica> Host::find(const std::string& name) const {
  const auto found = replicas_.find(name);
  return found != replicas_.end() ? found->second : nullptr;
}

std::shared_ptr<Replica> Host::find_group(raft::GroupId group) const {
  const auto name = names_.find(group - kFirstLogGroup);
  const std::shared_ptr<Replica> replica = name != names_.end() ? find(name->second) : nullptr;
  return replica != nullptr && replica->id() == name->first ? replica : nullptr;
}

std::shared_ptr<const void> Host::keep_files(uint64_t id) {
  if (kept_.size() > 2 * replicas_.size())
    std::erase_if(kept_, [](const auto& one) { return one.second.expired(); });
  std::shared_ptr<const void> token = kept_[id].lock();
  if (token == nullptr) kept_[id] = token = std::make_shared<bool>();
  return token;
}

uint64_t Host::received_bytes() const {
  uint64_t bytes = 0;
  for (const auto& [name, replica] : replicas_) bytes += replica->received_bytes();
  return bytes;
}

rt::Task<Result<Reply>> Host::handle(rt::Cx& cx, const module::Caller& caller, const std::string& name,
                                     const Request& request) {
  ASPEN_CO_CHECK(authorize(caller.ticket, name, request));
  if (const auto* wanted = std::get_if<List>(&request)) co_return co_await list(cx, caller, name, *wanted);
  const uint64_t id = id_in(request);
  const auto* erasure = std::get_if<Erase>(&request);
  const auto erase_entry = [&](rt::Cx& task) { return erase(task, name, id); };
  std::shared_ptr<Replica> replica = find(name);
  const bool forced = erasure != nullptr && erasure->force;
  if (!forced && (replica == nullptr || replica->is_sealed() || (id != 0 && id != replica->id()))) {
    const Result<Rows> found = co_await rt::timeout(
        cx, kCatalogTime, [&](rt::Cx& task) { return resolve(task, caller, name, creates(request)); });
    if (!found) co_return catalog_error(found.error());
    if (found->rows.empty() || (id != 0 && id != found->rows[0].entry.id())) {
      if (erasure != nullptr) co_return Data{};
      co_return id == 0 ? no_such_log(name) : fail(Code::NOT_FOUND, "{} was deleted", title(name));
    }
    replica = find(name);
    if (replica == nullptr || replica->id() != found->rows[0].entry.id())
      co_return Redirect{found->rows[0].entry.nodes};
  }
  Result<Reply> reply = Reply(Data{});
  if (!forced) reply = co_await replica->handle(cx, caller, request);
  if (erasure == nullptr || !reply || !std::holds_alternative<Data>(*reply)) co_return reply;
  const Result<> erased = co_await rt::timeout(cx, kCatalogTime, erase_entry);
  if (erased) co_return reply;
  co_return std::unexpected(
      Error(Code::UNAVAILABLE, Applied::MAYBE, catalog_error(erased.error()).error().message));
}

rt::Task<Result<Reply>> Host::list(rt::Cx& cx, const module::Caller& caller, const std::string& name,
                                   const List& wanted) {
  const auto visible = [&who = caller.ticket, &wanted](std::string_view one) {
    return one > wanted.after &&
           (who.allows(crypto::Permission::log_read, one) || who.allows(crypto::Permission::log_write, one) ||
            who.allows(crypto::Permission::admin, {}));
  };
  Result<Rows> found = co_await rt::timeout(cx, kCatalogTime, [&](rt::Cx& task) {
    return name.empty() ? catalog.page(task, wanted.after, wanted.stale, visible) : catalog.find(task, name);
  });
  if (!found) co_return catalog_error(found.error());
  Entries page;
  for (Row& row : found->rows) {
    if (visible(row.entry.name)) page.entries.push_back(std::move(row.entry));
  }
  co_return std::move(page);
}

rt::Task<Result<Rows>> Host::resolve(rt::Cx& cx, const module::Caller& caller, std::string name,
                                     std::optional<LogOptions> options) {
  if (const auto replica = find(name); replica != nullptr && replica->is_sealed()) {
    ASPEN_CO_CHECK(co_await erase(cx, name, replica->id()));
  }
  ASPEN_CO_TRY(Rows found, co_await catalog.find(cx, name));
  if (found.rows.empty() && options) co_return co_await create(cx, caller, std::move(name), *options);
  if (!found.rows.empty() && is_to_take_over(found.rows[0].entry)) {
    ASPEN_CO_CHECK(co_await found_again(cx, found.rows[0]));
    co_return co_await catalog.find(cx, name);
  }
  learn(name, found.rows.empty() ? nullptr : found.rows.data(), found.revision);
  co_return found;
}

rt::Task<Result<Rows>> Host::create(rt::Cx& cx, const module::Caller& caller, std::string name,
                                    LogOptions options) {
  ASPEN_CO_TRY(const Admission::Names creating, admission.begin_creating(caller.ticket, name));
  ASPEN_CO_CHECK(co_await admission.check_new_log(cx, caller.ticket, creating));
  Entry entry{.name = std::move(name),
              .geometry = hosting.small_files ? kSmallGeometry : Geometry(),
              .settings = Settings::of_new_log(options)};
  entry.geometry.id = new_id(cx.env());
  std::vector<NodeId> nodes = placer.choose(placed_logs_, entry.name, entry.settings.replicas);
  if (nodes.empty()) co_return fail(Code::UNAVAILABLE, "this member does not know the members yet");
  co_return co_await replace(cx, 0, new_group(std::move(entry), std::move(nodes)));
}

rt::Task<Result<>> Host::found_again(rt::Cx& cx, Row row) {
  std::vector<NodeId> nodes{self()};
  if (row.entry.settings.durability == Durability::memory) {
    row.entry.geometry.id = new_id(cx.env());
    nodes = placer.choose(placed_logs_, row.entry.name, row.entry.settings.replicas);
    log(LogLevel::info, "{} was in memory only, and begins empty", title(row.entry.name));
  }
  if (nodes.empty()) co_return fail(Code::UNAVAILABLE, "this member does not know the members yet");
  co_return co_await publish(cx, row.revision, new_group(std::move(row.entry), std::move(nodes)));
}

// The first of `nodes` campaigns at once. Requires: they are members.
Entry Host::new_group(Entry entry, std::vector<NodeId> nodes) const {
  raft::Config founders;
  for (const NodeId& node : nodes) {
    founders.members.push_back(*hosting.members().find(node));
    founders.members.back().role = raft::MemberRole::voter;
  }
  std::ranges::sort(founders.members, {}, &raft::Member::peer);
  entry.network = context.identity.network;
  entry.founders = raft::encode(founders);
  entry.first_settings = entry.settings;
  entry.nodes = std::move(nodes);
  return entry;
}

// A restored node is the founder of its network, and the only one that has the logs' files.
bool Host::is_to_take_over(const Entry& entry) const {
  return entry.network != context.identity.network && context.identity.chain.size() == 1;
}

bool Host::was_removed(const NodeId& node) const {
  const raft::Config& members = hosting.members();
  return members.find(node) == nullptr &&
         std::ranges::count(members.removed, node, &raft::RemovedMember::node) > 0;
}

rt::Task<Result<Rows>> Host::replace(rt::Cx& cx, uint64_t revision, Entry entry) {
  const std::string name = entry.name;
  ASPEN_CO_TRY(Rows after, co_await catalog.replace(cx, revision, std::move(entry)));
  learn(name, after.rows.empty() ? nullptr : after.rows.data(), after.revision);
  if (after.rows.empty() || region_.state() != rt::Region::State::open) co_return after;
  // Otherwise they would notice within kCatalogPeriod.
  for (const NodeId& node : after.rows[0].entry.nodes) {
    if (node == self()) continue;
    region_.spawn("announce log",
                  [this, node, name, probe = Request(Probe{after.rows[0].entry.id()})](rt::Cx& task) {
                    return links.ask(task, node, name, probe, kAttemptTime);
                  });
  }
  co_return after;
}

rt::Task<Result<>> Host::publish(rt::Cx& cx, uint64_t revision, Entry entry) {
  ASPEN_CO_CHECK(co_await replace(cx, revision, std::move(entry)));
  co_return Result<>();
}

rt::Task<Result<>> Host::erase(rt::Cx& cx, std::string name, uint64_t id) {
  ASPEN_CO_CHECK(co_await catalog.erase(cx, name, id));
  ASPEN_CO_TRY(const Rows found, co_await catalog.find(cx, name));
  learn(name, found.rows.empty() ? nullptr : found.rows.data(), found.revision);
  co_return Result<>();
}

void Host::learn(const std::string& name, const Row* row, uint64_t revision) {
  if (const auto replica = find(name)) {
    if (row != nullptr && row->entry.id() == replica->id()) return replica->update(*row);
    if (replica->row().revision > revision) return;
    replica->retire();
    replicas_.erase(name);
    retired_at_ = std::max(retired_at_, revision);
  }
  if (row != nullptr && row->entry.places_on(self()) && revision >= retired_at_) start(*row);
}

void Host::start(const Row& row) {
  const uint64_t id = row.entry.id();
  if (stored_[id].busy || region_.state() != rt::Region::State::open) return;
  stored_[id] = {.busy = true, .revision = row.revision};
  const auto replica = std::make_shared<Replica>(*this, row);
  replicas_[row.entry.name] = replica;
  names_[id] = row.entry.name;
  agreed_at_ = 0;
  region_.spawn("log replica", [replica](rt::Cx& cx) { return replica->run(cx); })
      .then([this, replica](const rt::Outcome<>&) {
        if (find(replica->row().entry.name) == replica) replicas_.erase(replica->row().entry.name);
        names_.erase(replica->id());
        agreed_at_ = 0;
        if (const auto found = stored_.find(replica->id()); found != stored_.end())
          found->second.busy = false;
      });
  if (!std::exchange(scrubbing_, true)) region_.spawn("log scrub", [this](rt::Cx& cx) { return scrub(cx); });
  if (!std::exchange(nudging_, true))
    region_.spawn("log turns", [this](rt::Cx& cx) { return nudge_replicas(cx); });
}

rt::Task<Result<>> Host::open_folder(rt::Cx& cx) {
  if (folder_ != nullptr) co_return Result<>();
  std::shared_ptr<journal::Directory> directory;
  const auto list = [&]() -> Result<Files::Names> {
    ASPEN_TRY(directory, context.disk->open_files(kFolder));
    return Files::list(*directory);
  };
  ASPEN_CO_TRY(Files::Names files, co_await writes->run(cx, list));
  if (folder_ != nullptr) co_return Result<>();
  folder_ = std::move(directory);
  first_files_ = std::move(files);
  for (const auto& [id, names] : first_files_) stored_.try_emplace(id, Stored{Files::has_checkpoint(names)});
  agreed_at_ = 0;
  co_return Result<>();
}

Host::OpenFiles Host::files_of(uint64_t id) {
  if (!touched_.insert(id).second) return [folder = folder_, id] { return Files::open(folder, id); };
  std::vector<std::string> names = std::move(first_files_[id]);
  first_files_.erase(id);
  return [folder = folder_, id, names] { return Files::open(folder, id, names); };
}

rt::Task<Result<>> Host::discard(rt::Cx& cx, uint64_t id, bool gone) {
  ASPEN_CO_CHECK(co_await open_folder(cx));
  while (kept_.contains(id) && !kept_.at(id).expired()) ASPEN_CO_CHECK(co_await cx.sleep(kKeptPeriod));
  const auto with_files = [&](auto action) {
    return writes->run(cx, [open = files_of(id), action]() -> Result<> {
      ASPEN_TRY(const auto files, open());
      return action(*files);
    });
  };
  if (!gone) ASPEN_CO_CHECK(co_await with_files([](Files& files) { return files.mark_left(); }));
  node::Groups& groups = hosting.groups();
  if (groups.find(kFirstLogGroup + id) != nullptr)
    co_return fail(Code::IN_USE, "a program has a group of this number");
  const Result<> left = co_await groups.leave(cx, kFirstLogGroup + id);
  if (!left && left.error().code != Code::NOT_FOUND) co_return left;
  ASPEN_CO_CHECK(co_await with_files([gone](Files& files) { return files.erase(gone); }));
  if (gone) {
    stored_.erase(id);
    touched_.erase(id);
  }
  co_return Result<>();
}

rt::Task<Result<>> Host::follow_catalog(rt::Cx& cx) {
  for (;;) {
    const Result<> done =
        co_await rt::timeout(cx, kCatalogPassTime, [this](rt::Cx& task) { return compare_catalog(task); });
    if (!done) log(LogLevel::debug, "the catalog of logs is read again later: {}", done.error().to_string());
    missing_ = missing_.value_or(0);  // a cluster that is too old for logs has no catalog
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), kCatalogPeriod)));
  }
}

rt::Task<Result<>> Host::compare_catalog(rt::Cx& cx) {
  if (mirror_.revision() < std::max<uint64_t>(retired_at_, 1))
    ASPEN_CO_CHECK(co_await mirror_.refresh(cx, /*local=*/true));
  if (agreed_at_ != 0 && agreed_at_ == mirror_.revision()) co_return Result<>();
  ASPEN_CO_TRY(const Rows local, rows_of(mirror_));
  // A node that has never had a log gets no folder for them.
  if (had_logs_ || !local.rows.empty()) ASPEN_CO_CHECK(co_await open_folder(cx));
  const bool agrees = reopen_replicas(local);
  count_missing(local);
  agreed_at_ = agrees && missing_ == 0U && local.revision >= retired_at_ ? local.revision : 0;
  if (agrees) co_return Result<>();
  ASPEN_CO_TRY(const Rows all, co_await catalog.list(cx, false));
  std::set<uint64_t> ids;
  std::set<std::string> unlisted;
  for (const auto& [name, replica] : replicas_) unlisted.insert(name);
  for (const Row& row : all.rows) {
    ids.insert(row.entry.id());
    unlisted.erase(row.entry.name);
    learn(row.entry.name, &row, std::max(all.revision, row.revision));
  }
  for (const std::string& name : unlisted) learn(name, nullptr, all.revision);
  count_missing(all);
  for (const Row& row : all.rows) {
    if (is_to_take_over(row.entry)) ASPEN_CO_CHECK(co_await found_again(cx, row));
  }
  for (const auto& [id, before] : std::map(stored_)) {
    const auto stored = stored_.find(id);
    if (stored == stored_.end() || stored->second.busy || ids.contains(id) ||
        stored->second.revision > all.revision)
      continue;
    retired_at_ = std::max(retired_at_, all.revision);
    ASPEN_CO_CHECK(co_await discard(cx, id, true));
  }
  co_return Result<>();
}

// Returns whether this member then has exactly the replicas that the rows call for.
bool Host::reopen_replicas(const Rows& local) {
  bool agrees = true;
  size_t listed = 0;
  for (const Row& row : local.rows) {
    const auto stored = stored_.find(row.entry.id());
    const bool known = stored != stored_.end();
    listed += known ? 1 : 0;
    const auto replica = find(row.entry.name);
    if (replica != nullptr && replica->id() == row.entry.id()) {
      replica->update(row);
    } else if (replica == nullptr && known && stored->second.has_state &&
               row.entry.network == context.identity.network && local.revision >= retired_at_) {
      start(row);
    } else if (replica != nullptr || row.entry.places_on(self()) || is_to_take_over(row.entry)) {
      agrees = false;
    }
  }
  return agrees && listed == stored_.size();
}

void Host::count_missing(const Rows& all) {
  missing_ = std::ranges::count_if(all.rows, [this](const Row& row) {
    return row.entry.places_on(self()) && find(row.entry.name) == nullptr;
  });
}

rt::Task<Result<>> Host::scrub(rt::Cx& cx) {
  std::string last;
  for (int steps = 0; !replicas_.empty();) {
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), kScrubPeriod)));
    const auto is_due = [&](const auto& one) { return one.second->wants_scrub(cx.now()); };
    // Or a large log would get only one step for each of thousands of small ones.
    const auto from = steps < kScrubStepsMax ? replicas_.lower_bound(last) : replicas_.upper_bound(last);
    auto next = std::find_if(from, replicas_.end(), is_due);
    if (next == replicas_.end()) next = std::ranges::find_if(replicas_, is_due);
    if (next == replicas_.end()) continue;
    steps = next->first == last ? steps % kScrubStepsMax + 1 : 1;
    last = next->first;
    const std::shared_ptr<Replica> replica = next->second;
    (void)co_await replica->scrub(cx);
  }
  scrubbing_ = false;
  co_return Result<>();
}

// Retention by age, new quotas and changes of the members give a quiet log no event of its own.
rt::Task<Result<>> Host::nudge_replicas(rt::Cx& cx) {
  for (std::string last; !replicas_.empty();) {
    auto next = replicas_.upper_bound(last);
    for (size_t left = std::min(kUpkeepsMax, replicas_.size()); left > 0; --left, ++next) {
      if (next == replicas_.end()) next = replicas_.begin();
      next->second->nudge();
      if (left == 1) last = next->first;
    }
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), kUpkeepPeriod)));
  }
  nudging_ = false;
  co_return Result<>();
}

void Host::report(module::Counters& counters) const {
  for (const char* gauge : {"replicas", "replicas_stopped", "replicas_leaderless", "replicas_quiet",
                            "leading", "under_replicated", "damaged_pages"}) {
    counters[gauge] = 0;
  }
  counters["replicas_joining"] = missing_.value_or(0);
  counters["damage_found_total"] = counts.damage_found;
  counters["pages_repaired_total"] = counts.pages_repaired;
  counters["replicas_rebuilt_total"] = counts.replicas_rebuilt;
  for (const auto& [name, replica] : replicas_) replica->report(counters);
  if (!missing_) return;
  counters["degraded"] = counters["replicas_joining"] + counters["replicas_stopped"] +
                         counters["replicas_leaderless"] + counters["under_replicated"];
}

}  // namespace aspen::eventlog
