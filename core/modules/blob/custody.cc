#include "core/modules/blob/custody.h"

#include "core/module/peer_table.h"
#include "core/rt/timeout.h"

namespace aspen::blob {
namespace {

constexpr size_t kSettlingMax = 128;  // blobs that may just be waiting for a slower holder of their upload
constexpr DurationNs kSettlePause = 50 * kMillisecond;
constexpr DurationNs kQuickScanTime = 250 * kMillisecond;

std::set<NodeId> among(const std::set<NodeId>& nodes, const std::set<NodeId>& others) {
  std::set<NodeId> both;
  std::ranges::set_intersection(nodes, others, std::inserter(both, both.end()));
  return both;
}

bool is_readable(const Entry& entry, const std::set<NodeId>& nodes) {
  return !among(entry.holders, nodes).empty() ||
         (entry.coding && entry.coding->count(nodes) >= entry.coding->code.data);
}

void judge_loss(const Entry& entry, const std::set<NodeId>& live, const std::set<NodeId>& lost,
                module::Shortfall& found) {
  std::set<NodeId> left = entry.nodes();
  if (std::erase_if(left, [&](const NodeId& node) { return lost.contains(node); }) == 0) return;
  left = among(left, live);
  if (is_readable(entry, left)) return;
  found.lost.add(entry.digest, !entry.coding
                                   ? "would have no copy left"
                                   : fmt::format("would have {} of the {} shards that it needs",
                                                 entry.coding->count(left), entry.coding->code.data));
}

}  // namespace

rt::Task<Result<module::Shortfalls>> Custody::inspect(rt::Cx& cx, std::optional<module::Departure> departure,
                                                      TimeNs until) {
  keeper_.update_members();
  Basis basis{
      departure, {parts_.self()}, keeper_.live_members(), keeper_.leaving(), keeper_.mover().topology()};
  for (const crypto::TicketPeer& member : parts_.context.peers.members()) basis.members.insert(member.node);
  std::erase_if(scans_,
                [&](const auto& one) { return one.second->outcome && one.second->good_until <= cx.now(); });
  std::shared_ptr<Scan>& slot = scans_[departure ? std::optional(departure->node) : std::nullopt];
  if (slot == nullptr || slot->basis != basis) {
    slot = std::make_shared<Scan>(basis);
    const TimeNs settle_until = cx.now() + (until - cx.now()) / 2;
    parts_.context.background
        .spawn("blob census",
               [this, basis, settle_until](rt::Cx& task) { return scan(task, basis, settle_until); })
        .then([this, made = slot, settle_until](rt::Outcome<module::Shortfall> outcome) {
          made->outcome = std::move(outcome).result();
          // Only a scan that its caller could not wait for is kept.
          const TimeNs now = parts_.context.executor.now();
          if (*made->outcome && now - settle_until > kQuickScanTime)
            made->good_until = now + std::max(3 * (now - settle_until), 3 * kSecond);
          made->done.notify_all();
        });
  }
  const std::shared_ptr<Scan> awaited = slot;
  while (!awaited->outcome && cx.now() < until)
    ASPEN_CO_CHECK(co_await module::wait_until(cx, awaited->done, until));
  const module::Shortfall unchecked{.kind = "blob", .unchecked = true};
  module::Shortfalls all{awaited->outcome ? awaited->outcome->value_or(unchecked) : unchecked};
  module::Shortfall damaged{"blob", "put the blob again, or restore a backup"};
  for (const std::string& digest : departure ? std::vector<std::string>() : keeper_.beyond_repair()) {
    if (damaged.lost.count == module::kShortfallsNamedMax) break;
    const Result<std::optional<Entry>> entry =
        co_await parts_.catalog.find(cx, digest, Catalog::From::replica);
    if (entry && *entry && !(*entry)->collectable(parts_.wall_now(), 0))
      damaged.lost.add(digest, "is damaged, and has no intact copy");
  }
  if (damaged.lost.count > 0) all.push_back(std::move(damaged));
  const module::Shortfall& outside = objects_.troubles();
  if (!departure && outside.lost.count + outside.lacking.count > 0) all.push_back(outside);
  co_return all;
}

rt::Task<Result<module::Shortfalls>> Custody::judge_losses(rt::Cx& cx, std::vector<std::set<NodeId>> sets,
                                                           TimeNs until) {
  module::Shortfalls all(
      sets.size(),
      {"blob", "give it more replicas or parity shards, or add members in other failure domains"});
  const std::set<NodeId> live = keeper_.live_members();
  const auto read_catalog = [&](rt::Cx& task) -> rt::Task<Result<>> {
    Page page;
    do {
      ASPEN_CO_TRY(page, co_await parts_.catalog.page(task, page.next, Catalog::From::quorum));
      for (const Entry& entry : page.entries) {
        if (!entry.location.empty() || !entry.object.empty() || !entry.pinned(parts_.wall_now())) continue;
        for (size_t i = 0; i < sets.size(); ++i) judge_loss(entry, live, sets[i], all[i]);
      }
    } while (!page.next.empty());
    co_return Result<>();
  };
  const Result<> read = co_await rt::timeout(cx, std::max<DurationNs>(until - cx.now(), 1), read_catalog);
  ASPEN_CO_CHECK(cx.checkpoint());
  for (module::Shortfall& one : all) one.unchecked = !read && read.error().code != Code::UNSUPPORTED;
  co_return all;
}

rt::Task<Result<module::Shortfall>> Custody::scan(rt::Cx& cx, Basis basis, TimeNs settle_until) {
  (void)co_await parts_.files.load(cx);  // if that fails, this member has no copy to offer
  const auto from = basis.departure ? Catalog::From::quorum : Catalog::From::replica;
  module::Shortfall found{"blob", "put the blob again, restore a backup, or unpin it"};
  if (basis.departure && basis.departure->node == parts_.self() && keeper_.sole_uploads > 0)
    found.lacking.add("upload", "with one replica is still open on the member; commit or close its writer");
  std::vector<std::string> settling;
  std::set<std::string> moving;  // of those
  Page page;
  do {
    Result<Page> next = co_await parts_.catalog.page(cx, page.next, from);
    if (!next && next.error().code == Code::UNSUPPORTED) break;  // the cluster is too old to have blobs
    ASPEN_CO_TRY(page, std::move(next));
    for (const Entry& entry : page.entries) {
      if (entry.replicas == 0) continue;
      if (basis.departure) {
        judge_departure(basis, entry, found);
        continue;
      }
      module::Shortfall one;
      judge_blob(basis, entry, false, one);
      if (one.lacking.count + one.lost.count == 0) continue;
      const bool settles = settling.size() < kSettlingMax && std::ranges::includes(basis.live, entry.nodes());
      if (settles && keeper_.moved_by(entry)) moving.insert(entry.digest);
      settles ? settling.push_back(entry.digest) : judge_blob(basis, entry, false, found);
    }
  } while (!page.next.empty());
  while (!settling.empty()) {
    ASPEN_CO_CHECK(co_await cx.sleep(kSettlePause));
    const bool last = cx.now() >= settle_until || found.lacking.count > 0;
    for (const std::string& digest : std::exchange(settling, {})) {
      ASPEN_CO_TRY(const std::optional<Entry> entry, co_await parts_.catalog.find(cx, digest, from));
      module::Shortfall one;
      if (entry) judge_blob(basis, *entry, moving.contains(digest), last ? found : one);
      if (one.lacking.count + one.lost.count > 0) settling.push_back(digest);
    }
  }
  co_return found;
}

size_t Custody::count_shards(const Entry& entry, std::set<NodeId> nodes) const {
  const std::optional<Shard> own = entry.coding->shard_of(parts_.self());
  if (own && !parts_.files.has(own->file(entry.digest))) nodes.erase(parts_.self());
  return entry.coding->count(nodes);
}

void Custody::judge_copies(const Basis& basis, const Entry& entry, module::Shortfall& found) const {
  if (entry.collectable(parts_.wall_now(), 0)) return;
  std::set<NodeId> holders = among(entry.holders, basis.members);
  const bool has_file = parts_.files.has(entry.digest);
  if (const std::optional<Coding>& coding = entry.coding) {
    const size_t left = count_shards(entry, basis.members);
    if (holders.empty() && !has_file && entry.location.empty() && left < coding->code.data) {
      return found.lost.add(entry.digest,
                            fmt::format("has {} shards left, and needs {}", left, coding->code.data));
    }
    if (coding->wanted && basis.members.size() >= coding->code.shards()) {
      if (const size_t up = count_shards(entry, basis.live); up < coding->code.shards())
        found.lacking.add(entry.digest, fmt::format("has {} of {} shards", up, coding->code.shards()));
      return;
    }
  } else if (holders.empty() && !has_file && entry.location.empty()) {
    return found.lost.add(entry.digest, "has no copy left");
  }
  if (!has_file) holders.erase(parts_.self());
  const size_t copies = among(holders, basis.live).size();
  const size_t wanted = std::min<size_t>(entry.replicas, basis.members.size());
  if (copies < wanted) found.lacking.add(entry.digest, fmt::format("has {} of {} copies", copies, wanted));
}

void Custody::judge_blob(const Basis& basis, const Entry& entry, bool follows, module::Shortfall& found) {
  const uint64_t before = found.lacking.count + found.lost.count;
  judge_copies(basis, entry, found);
  if (found.lacking.count + found.lost.count > before) return;
  const std::optional<NodeId> mover = keeper_.moved_by(entry);
  if (mover && (follows || mover == parts_.self())) {
    keeper_.prompt_move(entry);
    found.lacking.add(entry.digest, "is moving to another failure domain");
  } else if (keeper_.mover().awaits_record() && entry.pinned(parts_.wall_now()) &&
             !std::ranges::includes(entry.nodes(), basis.members)) {
    found.lacking.add(entry.digest, "may have to move: a member's failure domain is not known yet");
  }
}

void Custody::judge_departure(const Basis& basis, const Entry& entry, module::Shortfall& found) {
  const NodeId& node = basis.departure->node;
  const bool has_file = parts_.files.has(entry.digest);
  const bool is_self = node == parts_.self();
  const bool has_shard = entry.coding && entry.coding->shard_of(node);
  if (!has_shard && (is_self ? !has_file : !entry.holders.contains(node))) return;
  std::set<NodeId> staying = basis.members;
  std::erase_if(staying, [&](const NodeId& one) { return one == node || basis.leaving.contains(one); });
  std::set<NodeId> others = among(entry.holders, staying);
  const bool listed_wrongly = (!has_file && others.erase(parts_.self()) > 0) ||
                              (entry.coding && count_shards(entry, staying) < entry.coding->count(staying));
  const bool decodable = entry.coding && count_shards(entry, staying) >= entry.coding->code.data;
  const bool at_risk =
      others.empty() && !decodable && entry.location.empty() && !entry.collectable(parts_.wall_now(), 0);
  if (!basis.departure->moves) {
    if (at_risk)
      found.lost.add(entry.digest, entry.coding ? "has too few other shards" : "has no other copy");
    return;
  }
  if (!listed_wrongly && !(is_self && keeper_.has_to_hand_over(entry))) return;
  const std::optional<Error> failure = keeper_.expedite(entry.digest);
  if (!failure || is_transient(*failure)) {
    found.lacking.add(entry.digest,
                      failure ? "cannot be copied yet: " + failure->message : "is being copied");
  } else if (at_risk || (is_self && failure->code == Code::IO && !entry.collectable(parts_.wall_now(), 0))) {
    found.lost.add(entry.digest, "has no other intact copy, and cannot be copied: " + failure->message);
  }
}

}  // namespace aspen::blob
