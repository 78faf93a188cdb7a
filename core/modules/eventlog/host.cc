#include "core/modules/eventlog/host.h"

#include "core/rt/timeout.h"

namespace aspen::eventlog {
namespace {

// Less than kAttemptTime, so that a member without a quorum sends its callers on.
constexpr DurationNs kCatalogTime = 1500 * kMillisecond;
static_assert(kFirstLogGroup == node::kEngineGroupsAfter && kUnlimited < node::kEngineGroups);
constexpr Geometry kSmallGeometry{.page_bytes = 1024, .segment_pages = 8};
// They are large, and a transaction may replace only so many bytes.
constexpr uint32_t kFoldRowsPerErase = 16;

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
                     logs_, context, hosting.node),
      hosting(hosting),
      links(links),
      router(router),
      reads(context.disk->open_lane()),
      writes(context.disk->open_lane()),
      region_(region) {
  start(region);
}

std::shared_ptr<Replica> Host::find(const std::string& name) const {
  const auto found = by_name().find(name);
  return found != by_name().end() ? std::static_pointer_cast<Replica>(found->second) : nullptr;
}

rt::Task<Result<Reply>> Host::handle(rt::Cx& cx, const module::Caller& caller, const std::string& name,
                                     const Request& request) {
  ASPEN_CO_CHECK(authorize(caller.ticket, name, request));
  if (const auto* wanted = std::get_if<List>(&request)) {
    const auto read = [&](rt::Cx& task) { return list_page(task, caller.ticket, name, *wanted); };
    const Result<Reply> page = co_await rt::timeout(cx, kCatalogTime, read);
    co_return page ? page : catalog_error(page.error());
  }
  const uint64_t id = id_in(request);
  const auto* erasure = std::get_if<Erase>(&request);
  const auto erase_entry = [&](rt::Cx& task) { return erase(task, name, id); };
  std::shared_ptr<Replica> replica = find(name);
  const bool forced = erasure != nullptr && erasure->force;
  if (!forced && (replica == nullptr || replica->is_sealed() || (id != 0 && id != replica->id()))) {
    const Result<Listed> found = co_await rt::timeout(
        cx, kCatalogTime, [&](rt::Cx& task) { return resolve(task, caller, name, creates(request)); });
    if (!found) co_return catalog_error(found.error());
    const Listed& entry = *found;
    if (!entry || (id != 0 && kFirstLogGroup + id != entry->group)) {
      if (erasure != nullptr) co_return Data{};
      co_return id == 0 ? no_such_log(name) : fail(Code::NOT_FOUND, "{} was deleted", title(name));
    }
    if (entry->awaited) co_return fail(Code::UNAVAILABLE, "{} is being restored", title(name));
    replica = find(name);
    if (replica == nullptr || replica->listing().group != entry->group) co_return Redirect{entry->nodes};
  }
  Result<Reply> reply = Reply(Data{});
  if (!forced) reply = co_await replica->handle(cx, caller, request);
  if (erasure == nullptr || !reply || !std::holds_alternative<Data>(*reply)) co_return reply;
  const Result<> erased = co_await rt::timeout(cx, kCatalogTime, erase_entry);
  if (erased) co_return reply;
  co_return std::unexpected(
      Error(Code::UNAVAILABLE, Applied::MAYBE, catalog_error(erased.error()).error().message));
}

rt::Task<Result<Reply>> Host::list_page(rt::Cx& cx, const crypto::Membership& who, const std::string& name,
                                        const List& wanted) {
  kv::RangeRequest rest{.start = catalog.key_of(wanted.after), .end = all_logs().end, .limit = 4 * kListPage};
  if (!name.empty()) rest = {.start = catalog.key_of(name), .end = catalog.key_of(name) + '\0'};
  for (Entries page;;) {
    module::SystemStore& rows = *context.store;
    ASPEN_CO_TRY(auto some, co_await (wanted.stale ? rows.range_local(cx, rest) : rows.range(cx, rest)));
    for (const kv::KeyRecord& row : some.entries) {
      const std::string one = row.key.substr(1);
      if (one <= wanted.after || !(shows(who, one) || who.allows(crypto::Permission::admin, {}))) continue;
      ASPEN_CO_TRY(page.entries.emplace_back(), codec::decode<Entry>(row.record.value, "entry of a log"));
      if (page.entries.size() == lab_limit("eventlog-list-page", kListPage, 1)) co_return page;
    }
    if (!some.more) co_return page;
    rest.start = std::move(some.continuation);
  }
}

rt::Task<Result<Host::Listed>> Host::resolve(rt::Cx& cx, const module::Caller& caller, std::string name,
                                             std::optional<LogOptions> options) {
  if (const auto replica = find(name); replica != nullptr && replica->is_sealed()) {
    ASPEN_CO_CHECK(co_await erase(cx, name, replica->id()));
  }
  ASPEN_CO_TRY(const Listed listed, co_await catalog.find(cx, name));
  if (listed && is_to_take_over(*listed)) co_return co_await found(cx, log_of(*listed), listed->revision);
  if (listed || !options) co_return listed;
  ASPEN_CO_TRY(const Admission::Names creating, admission.begin_creating(caller.ticket, name));
  ASPEN_CO_CHECK(co_await admission.check_new_log(cx, caller.ticket, creating));
  const Geometry geometry = hosting.small_files ? kSmallGeometry : Geometry();
  co_return co_await found(
      cx, {.name = name, .geometry = geometry, .settings = Settings::of_new_log(*options)}, 0);
}

rt::Task<Result<Host::Listed>> Host::found(rt::Cx& cx, Entry entry, uint64_t revision) {
  const raft::GroupId before = kFirstLogGroup + entry.id();
  entry.nodes = {self()};
  if (revision == 0 || entry.settings.durability == Durability::memory) {
    entry.geometry.id = cx.env().random_u64() % (node::kNamedStoreGroupsAfter - kFirstLogGroup) + 1;
    entry.nodes = placer.choose(*this, entry.name, entry.settings.replicas);
  }
  if (entry.nodes.empty()) co_return fail(Code::UNAVAILABLE, "this member does not know the members yet");
  entry.network = context.identity.network;
  entry.founders = replicas::encode_founders(entry.nodes, node.roster());
  entry.first_settings = entry.settings;
  std::vector<kv::Op> pins;
  if (const raft::GroupId group = kFirstLogGroup + entry.id(); revision != 0 && group != before) {
    ASPEN_CO_TRY(pins, co_await placer.pass_pins(cx, *this, entry.name, {before, group}));
  }
  co_return co_await catalog.replace(cx, entry.name, revision, codec::encode(entry), std::move(pins));
}

// The leader checks the version of both branches, and this comparison never holds.
rt::Task<Result<>> Host::require_newest_version(rt::Cx& cx) {
  const Bytes key = module::system_key(module::Area::store_upkeep, {});
  const Result<kv::WriteReply> reply =
      co_await context.store->write(cx, {.compares = {kv::mod_revision_is(key, 1)}, .then = {{.key = key}}});
  co_return reply ? Result<>() : catalog_error(reply.error());
}

rt::Task<Result<>> Host::erase(rt::Cx& cx, std::string name, uint64_t id) {
  const Bytes prefix = module::system_key(module::Area::fold, name) + '\0';
  const kv::RangeRequest folds{
      .start = prefix, .end = prefix_end(prefix), .limit = kFoldRowsPerErase, .keys_only = true};
  for (;;) {
    ASPEN_CO_TRY(const auto found, co_await catalog.find(cx, name));
    if (!found || found->group != kFirstLogGroup + id) co_return Result<>();
    ASPEN_CO_TRY(const kv::RangeReply some, co_await context.store->range(cx, folds));
    kv::Transaction change{.compares = {kv::mod_revision_is(catalog.key_of(name), found->revision)}};
    for (const kv::KeyRecord& one : some.entries)
      change.then.push_back({.kind = kv::Op::Kind::erase, .key = one.key});
    if (!some.more) change.then.push_back({.kind = kv::Op::Kind::erase, .key = catalog.key_of(name)});
    // A leader of an earlier release refuses the area, in which there is nothing then.
    const Result<kv::GetReply> size = co_await context.store->get(cx, {size_key(name)});
    if (!size && size.error().code != Code::PERMISSION_DENIED) co_return std::unexpected(size.error());
    if (size) change.then.push_back({.kind = kv::Op::Kind::erase, .key = size_key(name)});
    ASPEN_CO_CHECK(co_await context.store->write(cx, std::move(change)));
  }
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
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), replicas::kUpkeepPeriod)));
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
