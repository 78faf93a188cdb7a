#include "core/modules/restore/object_restore.h"

#include "core/base/mutant.h"
#include "core/crypto/store_name.h"
#include "core/kv_service/named_store.h"
#include "core/module/custodian.h"
#include "core/module/steps/step.h"
#include "core/modules/blob/store_pin.h"
#include "core/modules/eventlog/event_logs.h"
#include "core/modules/projection/checkpoint.h"
#include "core/modules/stores/pins.h"
#include "core/modules/stores/stores.h"

namespace aspen::restore {
namespace {

constexpr DurationNs kReservePause = 100 * kMillisecond;
constexpr size_t kOmittedNamedMax = 100;
constexpr const char* kRestoredPin = ".restored";

// A pin also gives access. So one that was taken from a blob in use does not come back, nor does another
// store's.
std::vector<WantedPin> pins_of_others(std::vector<WantedPin> saved, const blob::Info& now) {
  for (WantedPin& pin : saved) {
    const bool returns = now.pins.empty() && !pin.name.contains(crypto::kStoreMark);
    if (std::ranges::count(now.permanent_pins, pin.name) > 0) {
      pin.ttl = 0;
    } else if (!returns && std::ranges::count(now.pins, pin.name) == 0) {
      pin = {kRestoredPin};
    }
  }
  return saved;
}

// The next id whose range of revisions is free. That range is above the saved store's if there is such a one,
// so that fencing tokens keep rising.
uint64_t choose_store_id(uint64_t id, uint64_t saved, const std::vector<replicas::Entry>& rows) {
  constexpr size_t kRanges =
      (node::kNamedRevisionsEnd - node::kNamedRevisionsBegin) / node::kNamedRevisionsApart;
  std::set<uint64_t> used;
  for (const replicas::Entry& row : rows) used.insert(node::first_revision_of_store(stores::id_of(row)));
  for (size_t tries = 0;; ++tries) {
    id = (id % stores::kIdBounds.max) + 1;
    const uint64_t first = node::first_revision_of_store(id);
    if (!used.contains(first) && (first > node::first_revision_of_store(saved) || tries > kRanges)) return id;
  }
}

}  // namespace

ObjectRestore::ObjectRestore(const module::Context& context, module::Host& node, rt::Lane& lane,
                             std::string kind, std::string name, std::string new_name)
    : context_(context),
      node_(node),
      kind_(std::move(kind)),
      name_(std::move(name)),
      new_name_(new_name.empty() ? std::string(name_) : std::move(new_name)),
      source_(lane) {}

std::optional<std::string> ObjectRestore::renamed(std::string_view name) const {
  if (!is_store()) return name == name_ ? std::optional(new_name_) : std::nullopt;
  const crypto::StoredName stored = crypto::split_store(name);
  return stored.store == name_ ? std::optional(crypto::name_in_store(new_name_, stored.name)) : std::nullopt;
}

void ObjectRestore::take_row(BytesView key, BytesView value) {
  if (key == stores::cursor_key(name_))
    forwarded_ =
        codec::decode<stores::PinCursor>(value, "cursor of pins").value_or(stores::PinCursor()).forwarded;
  const size_t end = key.find('\0');
  if (!key.starts_with(static_cast<char>(module::Area::fold)) || end == BytesView::npos) return;
  if (const std::optional<std::string> log = renamed(key.substr(1, end - 1)))
    fold_rows_[module::system_key(module::Area::fold, *log).append(key.substr(end))] = value;
}

rt::Task<Result<Restored>> ObjectRestore::run(rt::Cx& cx, std::string backup) {
  // A backup's rows may hold work that runs with any ticket.
  if (!context_.identity.membership.is_member())
    co_return fail(Code::PERMISSION_DENIED, "a restore needs a member's ticket");
  if (is_store() && name_.empty())
    co_return fail(
        Code::INVALID_ARGUMENT,
        "the default store is restored only with its cluster; to read it, use `aspen up --restore-from`");
  ASPEN_CO_CHECK(is_store() ? stores::check_store_name(new_name_)
                            : module::check_name("log name", new_name_));
  ASPEN_CO_CHECK(
      co_await source_.open(cx, node_.platform(), backup, std::bind_front(&ObjectRestore::take_row, this)));
  if (is_store() ? !source_.stores.contains(name_) : !source_.logs.contains(name_))
    co_return fail(Code::NOT_FOUND, "the backup has no {}", module::object_title(kind_, name_));
  for (const module::Omission& one : source_.manifest().omitted) {
    if (one.kind == kind_ && one.name == name_) co_return refuse_omitted();
  }
  std::erase_if(source_.logs, [this](const auto& one) { return !renamed(one.first); });
  ASPEN_CO_CHECK(co_await module::within(cx, kStepTime, std::bind_front(&ObjectRestore::check_names, this)));
  const Result<> filled = co_await fill(cx);
  if (!filled && reserved_ != 0) {
    const rt::Cx::Mask mask(cx);
    (void)co_await module::within(cx, kStepTime, [this](rt::Cx& task) { return release(task, reserved_); });
  }
  ASPEN_CO_CHECK(filled);
  outcome_.time = std::max<WallNs>(source_.manifest().contents.time, 0);
  outcome_.logs = source_.logs.size();
  co_return outcome_;
}

// A store that a cluster's backup lacked is awaited too, but has pins and logs of its own.
rt::Task<Result<std::optional<replicas::Entry>>> ObjectRestore::find_reserved(rt::Cx& cx) {
  ASPEN_CO_TRY(const auto entry, co_await (is_store() ? stores_ : logs_).find(cx, new_name_));
  if (!entry || (entry->awaited && (!is_store() || stores::store_of(*entry).request == 0))) co_return entry;
  co_return fail(Code::ALREADY_EXISTS, "{} exists; delete it first, or restore under another name (--as)",
                 module::object_title(kind_, new_name_));
}

rt::Task<Result<>> ObjectRestore::release(rt::Cx& cx, raft::GroupId group) {
  ASPEN_CO_TRY(const std::optional<replicas::Entry> entry, co_await find_reserved(cx));
  if (!entry || (group != 0 && entry->group != group)) co_return Result<>();
  if (is_store()) co_return co_await node_.modules().get<stores::Stores>().remove(cx, new_name_);
  co_return co_await node_.modules().get<eventlog::EventLogs>().erase(cx, new_name_);
}

rt::Task<Result<>> ObjectRestore::check_names(rt::Cx& cx) {
  // The leader checks the version of both branches, and this comparison never holds.
  const Result<kv::WriteReply> probe = co_await context_.store->write(
      cx, {.compares = {kv::mod_revision_is(founding_key(), 1)}, .then = {{.key = founding_key()}}});
  if (!probe && probe.error().code == Code::PERMISSION_DENIED)
    co_return fail(Code::UNSUPPORTED, "this restore needs cluster version 5; upgrade all members");
  ASPEN_CO_CHECK(probe);
  ASPEN_CO_CHECK(co_await release(cx, 0));
  // The pins and logs of a deleted store go in the background.
  while (is_store()) {
    ASPEN_CO_TRY(const kv::GetReply cursor,
                 co_await context_.store->get(cx, {stores::cursor_key(new_name_)}));
    if (!cursor.record) break;
    ASPEN_CO_CHECK(co_await cx.sleep(kReservePause));
  }
  ASPEN_CO_TRY(const std::vector<replicas::Entry> logs, co_await logs_.list(cx));
  ASPEN_CO_CHECK(co_await forget_gaps(cx, logs));
  if (logs.size() + source_.logs.size() > eventlog::logs_max())
    co_return fail(Code::LIMIT_EXCEEDED,
                   "the network would have more than {} logs; delete some, or raise logs in ASPEN_LIMITS",
                   eventlog::logs_max());
  for (const replicas::Entry& log : logs) {
    if (is_store() && crypto::split_store(log.name).store == new_name_)
      co_return fail(Code::ALREADY_EXISTS, "{} exists; delete it first",
                     module::object_title("log", log.name));
  }
  for (const auto& [name, entry] : source_.logs)
    ASPEN_CO_CHECK(module::check_name("log name", *renamed(name)));
  co_return Result<>();
}

rt::Task<Result<>> ObjectRestore::forget_gaps(rt::Cx& cx, const std::vector<replicas::Entry>& logs) {
  const Bytes prefix = module::log_gap_key({});
  ASPEN_CO_TRY(
      const kv::RangeReply page,
      co_await context_.store->range(cx, {.start = prefix, .end = prefix_end(prefix), .keys_only = true}));
  for (const kv::KeyRecord& row : page.entries) {
    if (std::ranges::count(logs, row.key.substr(prefix.size()), &replicas::Entry::name) == 0)
      ASPEN_CO_CHECK(
          co_await context_.store->write(cx, {.then = {{.kind = kv::Op::Kind::erase, .key = row.key}}}));
  }
  co_return Result<>();
}

std::unexpected<Error> ObjectRestore::refuse_omitted() {
  was_omitted_ = true;
  return fail(Code::NOT_FOUND, "the backup lists {}, but was made without its data; use another backup",
              module::object_title(kind_, name_));
}

rt::Task<Result<>> ObjectRestore::reserve_store(rt::Cx& cx) {
  for (;;) {
    ASPEN_CO_TRY(const kv::GetReply last, co_await context_.store->get(cx, {stores::entry_key({})}));
    ASPEN_CO_TRY(const std::vector<replicas::Entry> rows, co_await stores_.list(cx));
    if (std::ranges::count(rows, new_name_, &replicas::Entry::name) > 0)
      co_return fail(Code::ALREADY_EXISTS, "{} was made meanwhile", stores::title(new_name_));
    if (rows.size() >= stores::kStoresMax)
      co_return fail(Code::LIMIT_EXCEEDED, "the network has {} stores, its limit; delete one",
                     stores::kStoresMax);
    stores::Entry entry = source_.stores.at(name_);
    entry.id = choose_store_id(last.record ? coord::from_sortable(last.record->value) : 0, entry.id, rows);
    entry.name = new_name_;
    entry.network = {};
    entry.request = 0;
    const Bytes cursor = stores::cursor_key(new_name_);
    const kv::Transaction change{
        .compares = {kv::key_absent(cursor),
                     kv::mod_revision_is(stores::entry_key({}), last.record ? last.record->mod_revision : 0)},
        .then = {{.key = stores::entry_key({}), .value = coord::sortable(entry.id)},
                 {.key = stores::entry_key(new_name_), .value = codec::encode(entry)},
                 {.key = cursor, .value = codec::encode(stores::PinCursor{entry.id, forwarded_})}}};
    ASPEN_CO_TRY(const kv::WriteReply reply, co_await context_.store->write(cx, change));
    if (reply.succeeded) {
      reserved_ = entry.group();
      co_return Result<>();
    }
    ASPEN_CO_CHECK(co_await cx.sleep(kReservePause));
  }
}

// With the checkpoints of its folds, which may be all that is left of trimmed records.
rt::Task<Result<>> ObjectRestore::reserve_log(rt::Cx& cx, eventlog::Entry entry) {
  const uint64_t saved = entry.id();
  entry.name = *renamed(entry.name);
  entry.geometry.id = 1 + (cx.env().random_u64() % (node::kNamedStoreGroupsAfter - eventlog::kFirstLogGroup));
  entry.network = {};
  const raft::GroupId group = eventlog::kFirstLogGroup + entry.id();
  if (!is_store()) reserved_ = group;
  ASPEN_CO_TRY(const auto listed, co_await logs_.replace(cx, entry.name, 0, codec::encode(entry)));
  if (!listed || listed->group != group)
    co_return fail(Code::ALREADY_EXISTS, "{} was made meanwhile; stop its writers, and delete it",
                   module::object_title("log", entry.name));
  const module::Gap gap = module::Gap::between(source_.manifest().contents.time, cx.env().wall_now());
  ASPEN_CO_CHECK(co_await context_.store->write(
      cx, {.then = {{.key = module::log_gap_key(entry.name), .value = codec::encode(gap)}}}));
  log_targets_[eventlog::kFirstLogGroup + saved] = {"log", entry.name, group};
  const Bytes prefix = module::system_key(module::Area::fold, entry.name) + '\0';
  for (auto& [key, value] : fold_rows_) {
    if (!key.starts_with(prefix)) continue;
    auto header = codec::decode<projection::CheckpointHeader>(value, "checkpoint");
    if (key.find('\0', prefix.size()) == key.size() - 1 && header && header->log_id == saved) {
      header->log_id = entry.id();
      value = codec::encode(*header);
    }
    ASPEN_CO_CHECK(co_await context_.store->write(cx, {.then = {{.key = key, .value = value}}}));
  }
  co_return Result<>();
}

// Pins go on with the time that they had left, as leases do.
rt::Task<Result<WantedBlobs>> ObjectRestore::wanted_blobs(rt::Cx& cx) {
  const WallNs then = source_.manifest().contents.time;
  WantedBlobs wanted;
  for (const auto& [digest, entry] : source_.blobs) {
    std::vector<WantedPin> own, others;
    for (const blob::Pin& pin : entry.pins) {
      if (!pin.live(then)) continue;
      const DurationNs ttl = pin.expires == 0 ? 0 : std::min(pin.expires - then, blob::kTtlMax);
      const std::optional<std::string> name = is_store() ? renamed(pin.name) : std::nullopt;
      (name ? own : others).push_back({name.value_or(pin.name), ttl});
    }
    if (own.empty() && mentions_.has(digest) && !ASPEN_MUTANT("restore-forgets-named-blobs")) {
      const Result<blob::Info> now = co_await node_.modules().get<blob::Blobs>().stat(cx, digest);
      if (!now && now.error().code != Code::NOT_FOUND) co_return std::unexpected(now.error());
      own = pins_of_others(std::move(others), now.value_or(blob::Info()));
    }
    if (!own.empty()) wanted[digest] = own;
  }
  co_return wanted;
}

rt::Task<Result<>> ObjectRestore::fill(rt::Cx& cx) {
  if (is_store())
    ASPEN_CO_CHECK(
        co_await module::within(cx, kStepTime, std::bind_front(&ObjectRestore::reserve_store, this)));
  for (const auto& log : source_.logs)
    ASPEN_CO_CHECK(
        co_await module::within(cx, kStepTime, [&](rt::Cx& task) { return reserve_log(task, log.second); }));

  const SendOptions last{&mentions_, std::bind_front(&ObjectRestore::put_blobs, this)};
  ASPEN_CO_TRY(Targets lacking, co_await send_objects(cx, context_, source_, kLogsPart, log_targets_,
                                                      is_store() ? SendOptions{&mentions_} : last));
  if (is_store()) {
    for (const auto& [group, log] : lacking) {
      const std::string saved = crypto::name_in_store(name_, crypto::split_store(log.name).name);
      outcome_.omitted.push_back(module::object_title("log", saved));
    }
    ASPEN_CO_CHECK(co_await begin_empty_logs(cx, context_, lacking));
    const Targets store{{source_.stores.at(name_).group(), {kind_, new_name_, reserved_}}};
    ASPEN_CO_TRY(lacking, co_await send_objects(cx, context_, source_, kStoresPart, store, last));
  }
  co_return lacking.empty() ? Result<>() : refuse_omitted();
}

rt::Task<Result<>> ObjectRestore::put_blobs(rt::Cx& cx) {
  ASPEN_CO_TRY(WantedBlobs pinned, co_await wanted_blobs(cx));
  BlobSender blobs(context_, node_, source_, std::move(pinned));
  const size_t wanted = blobs.left().size();
  ASPEN_CO_CHECK(co_await blobs.pin_present(cx));
  ASPEN_CO_CHECK(co_await blobs.put_saved(cx));
  ASPEN_CO_CHECK(co_await blobs.put_linked(cx));
  outcome_.blobs = wanted - blobs.left().size();
  for (const auto& [digest, pins] : blobs.left()) {
    if (outcome_.omitted.size() < kOmittedNamedMax) outcome_.omitted.push_back("blob " + digest);
  }
  co_return Result<>();
}

}  // namespace aspen::restore
