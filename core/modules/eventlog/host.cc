#include "core/modules/eventlog/host.h"

#include "core/base/log.h"
#include "core/rt/timeout.h"

namespace aspen::eventlog {
namespace {

// Less than kAttemptTime, so that a member without a quorum sends its callers on.
constexpr DurationNs kCatalogTime = 1500 * kMillisecond;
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
    : replicas::Host("log",
                     "run `aspen log recover` if a replica is left; else restore a backup, or delete the log",
                     module::Area::event_log, context, hosting.node),
      hosting(hosting),
      links(links),
      router(router),
      catalog(*context.store),
      reads(context.disk->open_lane()),
      writes(context.disk->open_lane()),
      region_(region) {
  start(region);
}

std::shared_ptr<Replica> Host::find(const std::string& name) const {
  const auto found = by_name().find(name);
  return found != by_name().end() ? std::static_pointer_cast<Replica>(found->second) : nullptr;
}

std::shared_ptr<const void> Host::keep_files(uint64_t id) {
  if (kept_.size() > 2 * by_name().size())
    std::erase_if(kept_, [](const auto& one) { return one.second.expired(); });
  std::shared_ptr<const void> token = kept_[id].lock();
  if (token == nullptr) kept_[id] = token = std::make_shared<bool>();
  return token;
}

rt::Task<Result<Reply>> Host::handle(rt::Cx& cx, const module::Caller& caller, const std::string& name,
                                     const Request& request) {
  ASPEN_CO_CHECK(authorize(caller.ticket, name, request));
  if (const auto* wanted = std::get_if<List>(&request))
    co_return co_await list_page(cx, caller, name, *wanted);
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

rt::Task<Result<Reply>> Host::list_page(rt::Cx& cx, const module::Caller& caller, const std::string& name,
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
  if (!found.rows.empty() && is_to_take_over(listing_of(found.rows[0]))) {
    ASPEN_CO_CHECK(co_await found_again(cx, found.rows[0]));
    co_return co_await catalog.find(cx, name);
  }
  act_on(name, found);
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
  std::vector<NodeId> nodes = placer.choose(*this, entry.name, entry.settings.replicas);
  if (nodes.empty()) co_return fail(Code::UNAVAILABLE, "this member does not know the members yet");
  co_return co_await replace(cx, 0, new_group(std::move(entry), std::move(nodes)));
}

rt::Task<Result<>> Host::found_again(rt::Cx& cx, Row row) {
  std::vector<NodeId> nodes{self()};
  if (row.entry.settings.durability == Durability::memory) {
    row.entry.geometry.id = new_id(cx.env());
    nodes = placer.choose(*this, row.entry.name, row.entry.settings.replicas);
    log(LogLevel::info, "{} was in memory only, and begins empty", title(row.entry.name));
  }
  if (nodes.empty()) co_return fail(Code::UNAVAILABLE, "this member does not know the members yet");
  co_return co_await publish(cx, row.revision, new_group(std::move(row.entry), std::move(nodes)));
}

// The first of `nodes` campaigns at once. Requires: they are members.
Entry Host::new_group(Entry entry, std::vector<NodeId> nodes) const {
  entry.network = context.identity.network;
  entry.founders = replicas::encode_founders(nodes, node.roster());
  entry.first_settings = entry.settings;
  entry.nodes = std::move(nodes);
  return entry;
}

bool Host::was_removed(const NodeId& node) const {
  const raft::Config& members = hosting.node.roster();
  return members.find(node) == nullptr &&
         std::ranges::count(members.removed, node, &raft::RemovedMember::node) > 0;
}

rt::Task<Result<Rows>> Host::replace(rt::Cx& cx, uint64_t revision, Entry entry) {
  const std::string name = entry.name;
  ASPEN_CO_TRY(Rows after, co_await catalog.replace(cx, revision, std::move(entry)));
  act_on(name, after);
  if (after.rows.empty() || region_.state() != rt::Region::State::open) co_return after;
  // Their copies of the catalog may lag.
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
  co_return co_await fetch(cx, name);
}

void Host::act_on(const std::string& name, const Rows& found) {
  const replicas::Entry entry = found.rows.empty() ? replicas::Entry() : listing_of(found.rows[0]);
  learn(name, found.rows.empty() ? nullptr : &entry, found.revision);
}

std::shared_ptr<replicas::Replica> Host::make_replica(const replicas::Entry& entry) {
  if (!std::exchange(scrubbing_, true)) region_.spawn("log scrub", [this](rt::Cx& cx) { return scrub(cx); });
  if (!std::exchange(nudging_, true))
    region_.spawn("log turns", [this](rt::Cx& cx) { return nudge_replicas(cx); });
  return std::make_shared<Replica>(*this, entry);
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
  co_return Result<>();
}

Host::OpenFiles Host::files_of(uint64_t id) {
  if (!touched_.insert(id).second) return [folder = folder_, id] { return Files::open(folder, id); };
  std::vector<std::string> names = std::move(first_files_[id]);
  first_files_.erase(id);
  return [folder = folder_, id, names] { return Files::open(folder, id, names); };
}

rt::Task<Result<>> Host::with_files(rt::Cx& cx, uint64_t id, std::function<Result<>(Files&)> action) {
  ASPEN_CO_CHECK(co_await open_folder(cx));
  co_return co_await writes->run(cx, [open = files_of(id), &action]() -> Result<> {
    ASPEN_TRY(const auto files, open());
    return action(*files);
  });
}

rt::Task<Result<>> Host::scrub(rt::Cx& cx) {
  std::string last;
  for (int steps = 0; !by_name().empty();) {
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), kScrubPeriod)));
    const auto is_due = [&](const auto& one) { return as_log(*one.second).wants_scrub(cx.now()); };
    // Or a large log would get only one step for each of thousands of small ones.
    const auto from = steps < kScrubStepsMax ? by_name().lower_bound(last) : by_name().upper_bound(last);
    auto next = std::find_if(from, by_name().end(), is_due);
    if (next == by_name().end()) next = std::ranges::find_if(by_name(), is_due);
    if (next == by_name().end()) continue;
    steps = next->first == last ? steps % kScrubStepsMax + 1 : 1;
    last = next->first;
    const std::shared_ptr<Replica> replica = find(last);
    (void)co_await replica->scrub(cx);
  }
  scrubbing_ = false;
  co_return Result<>();
}

// Retention by age, new quotas and changes of the members give a quiet log no event of its own.
rt::Task<Result<>> Host::nudge_replicas(rt::Cx& cx) {
  for (std::string last; !by_name().empty();) {
    auto next = by_name().upper_bound(last);
    for (size_t left = std::min(kUpkeepsMax, by_name().size()); left > 0; --left, ++next) {
      if (next == by_name().end()) next = by_name().begin();
      as_log(*next->second).nudge();
      if (left == 1) last = next->first;
    }
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), kUpkeepPeriod)));
  }
  nudging_ = false;
  co_return Result<>();
}

void Host::report(module::Counters& counters) const {
  for (const char* gauge : {"replicas_quiet", "under_replicated", "damaged_pages"}) counters[gauge] = 0;
  counters["damage_found_total"] = counts.damage_found;
  counters["pages_repaired_total"] = counts.pages_repaired;
  if (!replicas::Host::report(counters)) return;
  counters["degraded"] = counters["replicas_joining"] + counters["replicas_stopped"] +
                         counters["replicas_leaderless"] + counters["under_replicated"];
}

}  // namespace aspen::eventlog
