#include "core/modules/blob/keeper.h"

#include <cmath>

#include "core/base/model_event.h"
#include "core/base/mutant.h"
#include "core/module/peer_table.h"
#include "core/module/usage.h"
#include "core/modules/blob/objects.h"
#include "core/modules/blob/reader.h"

namespace aspen::blob {

using From = Catalog::From;

namespace {

constexpr size_t kWorkers = 16;
constexpr size_t kLargeCopiesMax = 4;  // of blobs with several chunks, each of which has a window in memory
constexpr DurationNs kMembersPeriod = 200 * kMillisecond;
constexpr DurationNs kRetainMargin = 10 * kSecond;  // for the clocks of the members that stamp an unpin

}  // namespace

Keeper::Keeper(Parts& parts, mesh::Mesh& mesh)
    : parts_(parts), mesh_(mesh), large_copies_(parts.context.background, kLargeCopiesMax, "blob copies") {}

void Keeper::leave_until(const NodeId& node, TimeNs until) {
  leaving_[node] = until;
  std::erase_if(leaving_, [this](const auto& one) { return one.second <= parts_.context.executor.now(); });
}

std::set<NodeId> Keeper::leaving() const {
  std::set<NodeId> nodes;
  for (const auto& [node, until] : leaving_) {
    if (until > parts_.context.executor.now()) nodes.insert(node);
  }
  return nodes;
}

Result<> Keeper::check_staying() const {
  if (!leaving().contains(parts_.self())) return {};
  return fail(Code::UNAVAILABLE, "node {} is being removed", parts_.self().short_string());
}

std::set<NodeId> Keeper::live_members() const {
  std::set<NodeId> nodes{parts_.self()};
  for (const crypto::TicketPeer& member : parts_.context.peers.members()) {
    const mesh::Peer* peer = mesh_.peer(member.node);
    if (parts_.context.peers.find(member.node) != nullptr || (peer != nullptr && peer->live()))
      nodes.insert(member.node);
  }
  return nodes;
}

View Keeper::leaving_view(const std::string& digest) const {
  View view{parts_.self(), live_members(), parts_.wall_now(),          parts_.files.has(digest),
            false,         true,           confirmed_.contains(digest)};
  view.available.erase(parts_.self());
  for (const NodeId& node : leaving()) view.available.erase(node);
  view.staying = view.available;
  view.members = staying_members_;
  view.topology = mover_.topology();
  return view;
}

std::vector<std::string> Keeper::beyond_repair() const {
  std::vector<std::string> digests;
  for (const auto& [digest, due] : due_) {
    if (due.verify && due.failure && due.failure->code == Code::CORRUPT) digests.push_back(digest);
  }
  return digests;
}

void Keeper::trust_others(const std::string& digest) {
  if (!check_staying()) confirmed_.insert(digest);
}

bool Keeper::has_to_hand_over(const Entry& entry) const {
  return next_step(entry, leaving_view(entry.digest)) != Step::none;
}

std::optional<NodeId> Keeper::moved_by(const Entry& entry) const {
  if (!mover_.topology().domains.any_shared()) return std::nullopt;
  const auto due = due_.find(entry.digest);
  if (due != due_.end() && due->second.failure && !is_transient(*due->second.failure)) return std::nullopt;
  View view = view_of(entry.digest);
  view.full = mover_.refusals(kNever);
  if (ASPEN_MUTANT("blob-health-awaits-full-member")) view.full.clear();
  const std::optional<Move> move = next_move(entry, view);
  return move ? std::optional(move->from) : std::nullopt;
}

void Keeper::prompt_move(const Entry& entry) {
  const std::optional<NodeId> node = moved_by(entry);
  if (!node) return;
  if (node != parts_.self()) return parts_.members.tell(*node, {entry.digest, Chore::review});
  const auto due = due_.find(entry.digest);
  review(entry.digest, due != due_.end() && due->second.failing ? kSecond : 0);
}

std::optional<Error> Keeper::expedite(const std::string& digest) {
  const auto found = due_.find(digest);
  // A failure from before the removal began says nothing about it.
  if (found != due_.end() && found->second.failure && !leaving().empty() && !members_changed_) {
    // The removal waits for this blob, and would give up during a long back-off.
    if (is_transient(*found->second.failure)) review(digest, kSecond);
    return found->second.failure;
  }
  if (!leaving().empty()) review(digest, 0);
  return std::nullopt;
}

size_t Keeper::failing() const {
  return std::ranges::count_if(due_, [](const auto& one) { return one.second.failing; });
}

void Keeper::review(const std::string& digest, DurationNs delay, bool verify) {
  if (due_.size() >= 2 * files_max()) return;  // the next sweep finds it
  Due& due = due_[digest];
  due.verify |= verify;
  // A failed repair tells its own node of the damage again, so such notices do not end the back-off.
  if (verify && due.failing) return;
  due.at = std::min(due.at, parts_.context.executor.now() + delay);
  if (delay > 0) return;
  urgent_ = true;
  wake();
}

double Keeper::heat(const std::string& digest) const {
  const auto found = heat_.find(digest);
  if (found == heat_.end()) return 0;
  const auto age = static_cast<double>(parts_.context.executor.now() - found->second.at);
  return found->second.value * std::exp2(-age / static_cast<double>(kHeatHalfLife));
}

void Keeper::on_read(const Entry& entry, double share) {
  const double before = heat(entry.digest);
  if (before == 0 && heat_.size() >= kHeatEntriesMax) {
    std::erase_if(heat_, [this](const auto& one) { return heat(one.first) < kHot; });
    if (heat_.size() >= kHeatEntriesMax / 2) heat_.clear();
  }
  heat_[entry.digest] = {before + share, parts_.context.executor.now()};
  if (before < kHot && before + share >= kHot && !parts_.files.has(entry.digest)) review(entry.digest, 0);
}

void Keeper::update_members() {
  const TimeNs now = parts_.context.executor.now();
  std::set<NodeId> available{parts_.self()};
  std::map<NodeId, TimeNs> failed_since;
  for (const crypto::TicketPeer& member : parts_.context.peers.members()) {
    const mesh::Peer* peer = mesh_.peer(member.node);
    if (peer == nullptr || !peer->live()) {
      const TimeNs since = failed_since[member.node] =
          failed_since_.try_emplace(member.node, now).first->second;
      if (now - since >= repair_after_) continue;
    }
    available.insert(member.node);
  }
  failed_since_ = std::move(failed_since);
  const bool leaves = !check_staying();
  std::set<NodeId> staying = available;
  size_t members = available.size();
  for (const auto& [node, since] : failed_since_) members += !available.contains(node);
  for (const NodeId& node : leaving()) members -= staying.erase(node) > 0 || failed_since_.contains(node);
  members_changed_ |= mover_.update(staying);
  if (available_ == available && staying_ == staying && staying_members_ == members && was_leaving_ == leaves)
    return;
  available_ = std::move(available);
  staying_ = std::move(staying);
  staying_members_ = members;
  was_leaving_ = leaves;
  if (!leaves) confirmed_.clear();
  members_changed_ = true;
}

View Keeper::view_of(const std::string& digest) const {
  if (!check_staying()) return leaving_view(digest);
  View view{parts_.self(), available_, parts_.wall_now(), parts_.files.has(digest), heat(digest) >= kHot};
  view.shards = parts_.files.shards_of(digest);
  view.staying = staying_;
  view.full = mover_.refusals(kRefusalTime);
  view.members = staying_members_;
  view.topology = mover_.topology();
  return view;
}

Step Keeper::step_for(const std::string& digest, const std::optional<Entry>& entry) const {
  return next_step(entry, view_of(digest));
}

rt::Task<Result<>> Keeper::run(rt::Cx& cx) {
  // A member without files sleeps long, and puts need the domains.
  mesh_.listen([this](const mesh::Change& change) {
    if (change.peer.membership.is_member()) wake();
  });
  TimeNs sweep_at = 0;
  TimeNs shed_at = 0;
  for (;;) {
    urgent_ = false;
    update_members();
    if (std::exchange(members_changed_, false)) {
      sweep_at = 0;
      for (auto& [digest, due] : due_) due = {.at = cx.now(), .failing = due.failing, .verify = due.verify};
    }
    if (co_await parts_.files.load(cx)) {
      if (cx.now() >= sweep_at) {
        // Notices can be lost and a sweep can be stale, so a small catalog is swept often.
        const Result<size_t> pages = co_await sweep(cx);
        const auto period = static_cast<DurationNs>(pages.value_or(0)) * kSweepPeriodPerPage;
        sweep_at = cx.after(std::clamp(period, kKeeperPeriod, kSweepPeriod));
      }
      ASPEN_CO_CHECK(co_await work(cx));
      if (cx.now() >= shed_at) {
        const Result<> moved = co_await shed(cx);
        if (!moved) shed_at = cx.after(repair_after_);
      }
    }
    ASPEN_CO_CHECK(cx.checkpoint());
    const DurationNs period =
        std::clamp(repair_after_, kRetryPause, parts_.files.all().empty() ? kKeeperPeriod : kMembersPeriod);
    if (!urgent_ && !members_changed_)
      ASPEN_CO_CHECK(co_await module::wait_until(cx, wake_, next_multiple(cx.now(), period)));
  }
}

rt::Task<Result<size_t>> Keeper::sweep(rt::Cx& cx) {
  // A replica that is catching up hides work until the next sweep, but a cluster without blobs stays idle.
  const From from = parts_.files.all().empty() ? From::replica : From::quorum;
  std::string after;
  size_t pages = 0;
  module::Counters use;
  do {
    ++pages;
    ASPEN_CO_TRY(const Page page, co_await parts_.catalog.page(cx, after, from));
    std::set<std::string> listed;
    for (const Entry& entry : page.entries) {
      listed.insert(entry.digest);
      module::note_use(use, "blob_pins", entry.pins.size(), kPinsMax, entry.digest);
      if (step_for(entry.digest, entry) != Step::none && !due_.contains(entry.digest))
        review(entry.digest, 0);
    }
    const auto& files = parts_.files.all();
    for (auto it = files.upper_bound(after); it != files.end(); ++it) {
      const std::string digest = it->first.substr(0, kDigestSize);
      if (!page.next.empty() && digest > page.next) break;
      const bool complete = is_digest(it->first) || Shard::of_file(it->first);
      if (complete && digest != after && !listed.contains(digest)) review(digest, 0);
    }
    after = page.next;
  } while (!after.empty());
  limit_use_ = std::move(use);
  std::vector<std::string> abandoned;
  for (const auto& [name, held] : parts_.files.all()) {
    if (name.ends_with(kPartSuffix) && cx.now() - held.used > kPartTime) abandoned.push_back(name);
  }
  for (const std::string& name : abandoned) {
    ASPEN_CO_TRY(const auto lock, co_await parts_.files.lock(cx, name.substr(0, kDigestSize)));
    parts_.files.remove(name);
  }
  co_return 1 + ((pages - 1) * page_entries_max() / kPageEntriesMax);
}

rt::Task<Result<>> Keeper::work(rt::Cx& cx) {
  const auto is_due = [&](const auto& one) { return one.second.at <= cx.now(); };
  const size_t workers =
      std::min<size_t>(std::ranges::count_if(due_, is_due), lab_limit("blob-workers", kWorkers, 2));
  if (workers == 0) co_return Result<>();
  std::string last;
  const TimeNs began = cx.now();
  rt::Region working(cx);
  for (size_t i = 0; i < workers; ++i)
    working.spawn("blob worker", [this, &last, began](rt::Cx& task) { return work_on(task, began, last); });
  co_await working.close();
  co_return cx.checkpoint();
}

// What becomes due later is left to the next pass, which has enough workers for it.
rt::Task<Result<>> Keeper::work_on(rt::Cx& cx, TimeNs began, std::string& last) {
  for (auto it = due_.upper_bound(last); it != due_.end(); it = due_.upper_bound(last)) {
    const std::string digest = last = it->first;
    Due due = it->second;
    if (due.at > began) continue;
    due_.erase(it);
    update_members();
    const Result<> done = co_await look_after(cx, digest, due.verify);
    ASPEN_CO_CHECK(cx.checkpoint());
    if (done) continue;
    log(is_transient(done.error()) ? LogLevel::info : LogLevel::warn, "cannot maintain blob {}: {}", digest,
        done.error().to_string());
    const TimeNs at = cx.after(due.backoff.next());
    due_[digest] = {at, true, due.verify || due_[digest].verify, done.error(), due.backoff};
  }
  co_return Result<>();
}

rt::Task<Result<>> Keeper::verify_own(rt::Cx& cx, std::string digest) {
  if (parts_.files.has(digest)) ASPEN_CO_CHECK(co_await hold(cx, digest, Chore::copy));
  if (parts_.files.shards_of(digest).empty()) co_return Result<>();
  ASPEN_CO_TRY(const std::optional<Entry> entry, co_await parts_.catalog.find(cx, digest, From::quorum));
  const std::optional<Shard> shard =
      entry && entry->coding ? entry->coding->shard_of(parts_.self()) : std::nullopt;
  if (!shard) co_return Result<>();
  co_return co_await shards_.hold(cx, {digest, *shard, parts_.self()});
}

rt::Task<Result<>> Keeper::lead(rt::Cx& cx, std::string digest) {
  update_members();
  co_return co_await look_after(cx, digest, false, true);
}

rt::Task<Result<std::optional<rt::Semaphore::Permit>>> Keeper::admit_copy(rt::Cx& cx, const Entry& entry) {
  if (entry.size <= entry.chunk_bytes) co_return std::nullopt;
  ASPEN_CO_TRY(auto permit, co_await large_copies_.acquire(cx));
  co_return std::optional(std::move(permit));
}

rt::Task<Result<>> Keeper::encode(rt::Cx& cx, const Entry& entry, const View& view) {
  ASPEN_CO_TRY(auto permit, co_await admit_copy(cx, entry));
  const Result<> encoded = co_await shards_.encode(cx, entry, view);
  permit.reset();
  if (!encoded && encoded.error().code == Code::QUOTA_EXCEEDED && !entry.holders.empty())
    (void)co_await turn_back(cx, entry.digest, false, view);
  co_return encoded;
}

rt::Task<Result<>> Keeper::turn_back(rt::Cx& cx, std::string digest, bool to_code, const View& view) {
  const auto turn = [&](Entry& entry) -> Result<bool> {
    if (!entry.coding) return true;
    const size_t copies =
        std::ranges::count_if(entry.holders, [&](const NodeId& node) { return view.staying.contains(node); });
    const bool whole = to_code ? entry.coding->count(view.staying) >= entry.coding->code.data
                               : copies >= copies_wanted(entry, view);
    if (whole) entry.coding->wanted = to_code;
    if (whole && to_code) entry.replicas = entry.coding->code.replicas();
    return true;
  };
  ASPEN_CO_TRY(const Entry entry, co_await parts_.catalog.update(cx, digest, turn));
  if (!entry.coding || entry.coding->wanted != to_code) co_return Result<>();
  log(LogLevel::warn, "the members have no space to convert blob {}, so it keeps its form", digest);
  co_return co_await (to_code ? shards_.encode(cx, entry, view) : shards_.retire(cx, entry, view));
}

rt::Task<Result<>> Keeper::look_after(rt::Cx& cx, std::string digest, bool verify, bool leads) {
  if (verify) {
    const Result<> held = co_await verify_own(cx, digest);
    if (!held && held.error().code != Code::NOT_FOUND) co_return held;
  }
  bool moved = false;
  for (size_t steps = 0; steps < kHoldersMax; ++steps) {
    ASPEN_CO_TRY(const std::optional<Entry> entry, co_await parts_.catalog.find(cx, digest, From::quorum));
    View view = view_of(digest);
    view.leads = leads;
    switch (next_step(entry, view)) {
      case Step::none:
        if (moved && entry) prompt_move(*entry);
        co_return Result<>();
      case Step::discard:
        if (const auto held = parts_.files.all().find(digest);
            held != parts_.files.all().end() && held->second.keep_until > cx.now()) {
          review(digest, held->second.keep_until - cx.now());
          co_return Result<>();
        }
        co_return co_await shards_.discard(cx, digest);
      case Step::collect:
        ASPEN_CO_CHECK(co_await collect(cx, digest, kCollectGrace));
        break;
      case Step::hold:
        ASPEN_CO_CHECK(co_await hold(cx, digest, Chore::copy));
        break;
      case Step::attract:
        if (!parts_.files.check_space(entry->size, kLowWater)) co_return Result<>();
        ASPEN_CO_CHECK(co_await hold(cx, digest, Chore::copy));
        break;
      case Step::spread:
        if (const Result<> copied = co_await spread(cx, *entry, Chore::copy); !copied) {
          if (copied.error().code == Code::QUOTA_EXCEEDED && entry->coding && !entry->coding->wanted)
            (void)co_await turn_back(cx, digest, true, view);
          co_return copied;
        }
        trust_others(digest);
        break;
      case Step::confirm:
        ASPEN_CO_CHECK(co_await confirm_other(cx, *entry));
        break;
      case Step::leave:
        ASPEN_CO_CHECK(co_await leave(cx, *entry, view.topology.domains));
        break;
      case Step::move: {
        if (members_changed_) co_return Result<>();  // a sweep is due, and may find blobs to repair
        ASPEN_CO_TRY(const auto permit, co_await admit_copy(cx, *entry));
        ASPEN_CO_TRY(moved, co_await mover_.offer(cx, digest, *next_move(*entry, view)));
        if (!moved) co_return Result<>();
        break;
      }
      case Step::tidy:
        ASPEN_CO_CHECK(co_await shards_.tidy(cx, *entry, view));
        break;
      case Step::encode:
        ASPEN_CO_CHECK(co_await encode(cx, *entry, view));
        break;
      case Step::vacate:
        ASPEN_CO_CHECK(co_await vacate(cx, parts_, *this, digest));
        break;
      case Step::retire:
        ASPEN_CO_CHECK(co_await shards_.retire(cx, *entry, view));
        break;
    }
  }
  co_return fail(Code::UNAVAILABLE, "its holders keep changing");
}

rt::Task<Result<>> Keeper::tend(rt::Cx& cx, std::string digest, Chore chore) {
  if (chore == Chore::discard) co_return co_await shards_.discard(cx, digest);
  if (chore >= Chore::confirm) {
    ASPEN_CO_CHECK(check_staying());  // the asker would count on this copy
    // The asker may be a member that is being removed, and that confirmed its own copy before it knew that.
    for (auto [one, end] = dropping_.equal_range(digest); chore == Chore::copy && one != end; ++one)
      one->second = true;
    co_return co_await hold(cx, digest, chore);
  }
  if (!parts_.files.names_of(digest).empty()) review(digest, 0, chore == Chore::damaged);
  co_return Result<>();
}

Result<> Keeper::enlist(Entry& entry) const {
  if (entry.holders.size() >= kHoldersMax && !available_.empty())
    std::erase_if(entry.holders, [this](const NodeId& node) { return !available_.contains(node); });
  ASPEN_ASSERT(parts_.files.has(entry.digest));
  entry.holders.insert(parts_.self());
  ASPEN_MODEL_EVENT("blob {} ask_to_list {}", entry.digest, parts_.self().to_string());
  if (entry.holders.size() <= kHoldersMax) return {};
  return fail(Code::LIMIT_EXCEEDED, "blob {} has {} copies, which is the limit", entry.digest, kHoldersMax);
}

rt::Task<Result<>> Keeper::hold(rt::Cx& cx, std::string digest, Chore chore) {
  Files& files = parts_.files;
  ASPEN_CO_TRY(const auto lock, co_await files.lock(cx, digest));
  const bool had = files.has(digest);
  if (!had && chore == Chore::confirm) {
    review(digest, 0);  // the asker takes this member for a holder
    co_return fail(Code::NOT_FOUND, "node {} has no copy", parts_.self().short_string());
  }
  ASPEN_CO_TRY(std::optional<Entry> entry, co_await parts_.catalog.find(cx, digest, From::quorum));
  if (!entry) co_return no_such_blob(digest);
  ASPEN_CO_TRY(const Layout layout, co_await parts_.catalog.layout(cx, *entry));
  if (had) received_bytes_ += layout.size;  // verifying counts as progress too
  // A removed holder is not waited for.
  Entry sources = *entry;
  sources.keep_holders(parts_.members.all());
  Reader reader(parts_, std::move(sources), layout, true);
  const auto from_others = [&](rt::Cx& task, size_t chunk) {
    received_bytes_ += layout.length(chunk);
    return reader.chunk(task, chunk, had ? chunk : SIZE_MAX);
  };
  const auto part = files.all().find(digest + kPartSuffix);
  const uint64_t missing =
      layout.size - std::min(layout.size, part != files.all().end() ? part->second.size : 0);
  Result<> space = had ? Result<>() : files.check_space(missing, chore == Chore::accept ? kLowWater : 1);
  Result<size_t> written = 0;
  if (!space) written = forward_error(std::move(space));
  if (written) written = co_await files.mend(cx, layout, from_others);
  // Listed without a file, this member would count as a copy.
  if (!written &&
      (files.has(digest) || !entry->holders.contains(parts_.self()) || is_transient(written.error())))
    co_return forward_error(std::move(written));
  (had ? parts_.totals.repaired_chunks : parts_.totals.fetched_chunks) += written.value_or(0);
  if (had && written.value_or(0) > 0) log(LogLevel::info, "repaired {} chunks of blob {}", *written, digest);
  if (!written) ASPEN_MODEL_EVENT("blob {} lost {}", digest, parts_.self().to_string());
  const auto relist = [&](Entry& current) -> Result<bool> {
    current.holders.erase(parts_.self());
    if (written) ASPEN_CHECK(enlist(current));
    return true;
  };
  const Result<Entry> listed = co_await parts_.catalog.update(cx, digest, relist);
  if (!listed) review(digest, kKeeperPeriod);
  if (!listed) co_return std::unexpected(listed.error());
  // The sender of an `accept` is about to drop its own copy; the other holders should keep theirs.
  const bool changed = listed->holders != entry->holders && chore != Chore::accept;
  for (const NodeId& node : listed->holders) {
    if (changed && node != parts_.self() && available_.contains(node))
      parts_.members.tell(node, {digest, Chore::review});
  }
  if (!written) co_return forward_error(std::move(written));
  co_return Result<>();
}

rt::Task<Result<bool>> Keeper::collect(rt::Cx& cx, std::string digest, DurationNs grace) {
  bool keep = true;
  const auto erase = [&](Entry& entry) -> Result<bool> {
    const WallNs now = parts_.wall_now();
    const DurationNs retained =
        retain_since_ == 0 ? 0 : std::max<DurationNs>(now - retain_since_, 0) + kRetainMargin;
    keep = !entry.collectable(now, std::max(grace, retained));
    ASPEN_TEST_ASSERT(keep || !entry.pinned(now));
    return keep;
  };
  Result<Entry> entry = co_await parts_.catalog.update(cx, digest, erase);
  if (!entry && entry.error().code != Code::NOT_FOUND) co_return forward_error(std::move(entry));
  if (!entry || keep) co_return false;
  ++parts_.totals.collected;
  const std::set<NodeId> holders = entry->nodes();
  for (const NodeId& node : parts_.members.all()) {
    // A holder that misses this finds the file in its next sweep.
    if (holders.contains(node) && !parts_.members.shunned(node))
      (void)co_await parts_.members.tend(cx, node, {digest, Chore::discard});
  }
  co_return true;
}

rt::Task<Result<>> Keeper::spread(rt::Cx& cx, const Entry& entry, Chore chore) {
  ASPEN_CO_TRY(auto permit, co_await admit_copy(cx, entry));
  Result<> copied = fail(Code::UNAVAILABLE, "no other member is available");
  std::set<NodeId> staying = entry.holders;
  std::erase_if(staying, [this](const NodeId& node) { return !staying_.contains(node); });
  if (chore == Chore::accept) staying.erase(parts_.self());
  std::vector<NodeId> nodes = parts_.members.candidates();
  for (std::span rest(nodes); !rest.empty(); rest = rest.subspan(1)) {
    parts_.members.choose(rest, staying);
    const NodeId node = rest.front();
    // Only for a coded blob can this member be without a copy.
    if ((node == parts_.self() && !entry.coding) || entry.holders.contains(node) ||
        !available_.contains(node) || leaving().contains(node))
      continue;
    copied = co_await parts_.members.tend(cx, node, {entry.digest, chore});
    if (copied || cx.cancelled()) break;
  }
  co_return copied;
}

rt::Task<Result<>> Keeper::confirm_other(rt::Cx& cx, const Entry& entry) {
  Result<> confirmed = fail(Code::UNAVAILABLE, "no other holder is available");
  const View view = leaving_view(entry.digest);
  for (const NodeId& node : view.available) {
    if (!entry.holders.contains(node)) continue;
    confirmed = co_await parts_.members.tend(cx, node, {entry.digest, Chore::copy});
    if (confirmed || cx.cancelled()) break;
  }
  if (confirmed) trust_others(entry.digest);
  co_return confirmed;
}

rt::Task<Result<>> Keeper::leave(rt::Cx& cx, const Entry& entry, const Domains& domains) {
  const auto dropping = dropping_.emplace(entry.digest, false);
  Result<> dropped = co_await drop_copy(cx, entry, domains, dropping->second);
  dropping_.erase(dropping);
  co_return dropped;
}

rt::Task<Result<>> Keeper::drop_copy(rt::Cx& cx, const Entry& entry, const Domains& domains,
                                     const bool& counted_on) {
  std::set<NodeId> confirmed;
  Result<> last;
  for (const NodeId& node : parts_.members.all()) {
    if (node == parts_.self() || !entry.holders.contains(node) || !available_.contains(node)) continue;
    last = co_await parts_.members.tend(cx, node, {entry.digest, Chore::confirm});
    if (last) confirmed.insert(node);
    if (domains.can_spare(parts_.self(), confirmed, entry.replicas)) break;
  }
  const auto unlist = [&](Entry& current) -> Result<bool> {
    if (counted_on) return fail(Code::UNAVAILABLE, "another member has just counted on this copy");
    // A member that has restarted does not know that it is being removed.
    std::set<NodeId> staying = confirmed;
    std::erase_if(staying, [&](const NodeId& node) {
      return !current.holders.contains(node) ||
             (leaving().contains(node) && !ASPEN_MUTANT("blob-counts-on-a-leaving-member"));
    });
    if (!domains.can_spare(parts_.self(), staying, std::max<size_t>(current.replicas, 1)))
      return fail(Code::UNAVAILABLE, "too few other copies are confirmed{}",
                  last ? "" : ": " + last.error().message);
    current.holders.erase(parts_.self());
    ASPEN_MODEL_EVENT("blob {} ask_to_unlist {}", entry.digest, parts_.self().to_string());
    return true;
  };
  ASPEN_CO_TRY(const auto lock, co_await parts_.files.lock(cx, entry.digest));
  if (ASPEN_MUTANT("blob-deletes-before-unlisting")) parts_.files.remove(entry.digest);
  ASPEN_CO_TRY(const Entry left, co_await parts_.catalog.update(cx, entry.digest, unlist));
  ASPEN_ASSERT(!left.holders.contains(parts_.self()) &&
               left.holders.size() >= std::max<size_t>(left.replicas, 1));
  parts_.files.remove(entry.digest);
  ++parts_.totals.dropped_copies;
  co_return Result<>();
}

// Moves the least recently read blobs to peers. Fails if that does not reach the low-water mark.
rt::Task<Result<>> Keeper::shed(rt::Cx& cx) {
  Files& files = parts_.files;
  if (available_.size() == 1 || files.all().empty() || files.check_space(0, kHighWater)) co_return Result<>();
  std::vector<std::pair<TimeNs, std::string>> coldest;
  for (const auto& [name, held] : files.all()) {
    if (is_digest(name)) coldest.emplace_back(held.used, name);
  }
  std::ranges::sort(coldest);
  size_t refusals = 0;
  for (const auto& [used, digest] : coldest) {
    if (files.check_space(0, kLowWater) || refusals == kPageEntriesMax || urgent_) break;
    ASPEN_CO_TRY(std::optional<Entry> entry, co_await parts_.catalog.find(cx, digest, From::replica));
    if (!entry || entry->coding || std::ranges::includes(entry->holders, available_)) continue;
    heat_.erase(digest);
    const Result<> accepted = co_await spread(cx, *entry, Chore::accept);
    refusals += !accepted;
    if (!accepted) continue;
    ASPEN_CO_TRY(entry, co_await parts_.catalog.find(cx, digest, From::quorum));
    // Free space comes before the spread.
    if (entry && !(co_await leave(cx, *entry, Domains()))) review(digest, kKeeperPeriod);
  }
  co_return urgent_ ? Result<>() : files.check_space(0, kLowWater);
}

rt::Task<Result<bool>> Keeper::is_intact(rt::Cx& cx, std::string name) {
  if (const std::optional<Shard> shard = Shard::of_file(name)) {
    ASPEN_CO_TRY(const std::optional<Entry> entry,
                 co_await parts_.catalog.find(cx, name.substr(0, kDigestSize), From::replica));
    if (!entry) co_return true;
    const Layout layout = shard->layout(entry->layout());
    for (size_t chunk = 0; chunk < layout.chunks(); ++chunk) {
      const Result<Bytes> bytes =
          co_await parts_.files.read(cx, name, layout.offset(chunk), layout.length(chunk));
      const auto check = [&]() -> Result<bool> { return bytes && layout.matches(chunk, *bytes); };
      ASPEN_CO_TRY(const bool intact, co_await parts_.hashing->run(cx, check));
      if (!intact) co_return false;
      ASPEN_CO_CHECK(co_await cx.sleep(kScrubPause / shard->code.data));
    }
    co_return true;
  }
  if (!is_digest(name)) co_return true;
  Hasher hasher;
  for (uint64_t offset = 0;; offset += kChunkBytes) {
    const Result<Bytes> bytes = co_await parts_.files.read(cx, name, offset, kChunkBytes);
    if (bytes) (void)co_await parts_.hashing->run(cx, [&] { return hasher.add(*bytes), Result<>(); });
    ASPEN_CO_CHECK(co_await cx.sleep(kScrubPause));
    if (!bytes || bytes->size() < kChunkBytes) co_return hasher.digest() == name;
  }
}

rt::Task<Result<>> Keeper::scrub(rt::Cx& cx) {
  for (DurationNs pause = kScrubDelay;; pause = kScrubPeriod) {
    ASPEN_CO_CHECK(co_await cx.sleep(pause));
    std::string name;
    const auto& files = parts_.files.all();
    for (auto it = files.begin(); it != files.end(); it = files.upper_bound(name)) {
      name = it->first;
      const Result<bool> intact = co_await is_intact(cx, name);
      ASPEN_CO_CHECK(cx.checkpoint());
      if (parts_.files.has(name) && !intact.value_or(false)) review(name.substr(0, kDigestSize), 0, true);
    }
  }
}

}  // namespace aspen::blob
