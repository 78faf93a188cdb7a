#include "core/modules/blob/shards.h"

#include "core/base/mutant.h"
#include "core/modules/blob/reader.h"

namespace aspen::blob {
namespace {

std::unexpected<Error> shards_changed(const std::string& digest) {
  return fail(Code::UNAVAILABLE, "the shards of blob {} have changed meanwhile", digest);
}

Result<> check_place(const Entry& entry, const HoldShard& request, const NodeId& self) {
  if (!entry.coding || entry.coding->code != request.shard.code) return shards_changed(entry.digest);
  const std::optional<Shard> own = entry.coding->shard_of(self);
  const bool allowed =
      own ? *own == request.shard : entry.coding->holders[request.shard.number] == request.replaces;
  return allowed ? Result<>() : shards_changed(entry.digest);
}

}  // namespace

rt::Task<Result<size_t>> Shards::build(rt::Cx& cx, Entry entry, Shard shard, double capacity_share) {
  ASPEN_CO_TRY(const Layout blob, co_await parts_.catalog.layout(cx, entry));
  const Layout layout = shard.layout(blob);
  const bool had = parts_.files.has(layout.digest);
  if (had) received_bytes_ += layout.size;  // verifying counts as progress too
  if (!had && !parts_.files.has(layout.digest + kPartSuffix))
    ASPEN_CO_CHECK(parts_.files.check_space(layout.size, capacity_share));
  entry.keep_holders(parts_.members.all());  // a removed one is not waited for
  Reader reader(parts_, std::move(entry), blob, true);
  const auto compute = [&](rt::Cx& task, size_t number) -> rt::Task<Result<Chunk>> {
    ASPEN_CO_TRY(const Chunk chunk, co_await reader.chunk(task, number, had ? number : SIZE_MAX));
    received_bytes_ += chunk->size();
    co_return co_await parts_.hashing->run(task, [&]() -> Result<Chunk> {
      Bytes piece = shard.code.piece(*chunk, shard.number);
      piece += layout.seal(number, piece);
      return std::make_shared<Bytes>(std::move(piece));
    });
  };
  ASPEN_CO_TRY(const size_t written, co_await parts_.files.mend(cx, layout, compute));
  (had ? parts_.totals.repaired_chunks : parts_.totals.fetched_chunks) += written;
  if (had && written > 0) log(LogLevel::info, "repaired {} pieces of shard {}", written, layout.digest);
  co_return written;
}

rt::Task<Result<>> Shards::hold(rt::Cx& cx, HoldShard request) {
  const NodeId& self = parts_.self();
  ASPEN_CO_TRY(const auto lock, co_await parts_.files.lock(cx, request.digest));
  ASPEN_CO_TRY(const std::optional<Entry> entry,
               co_await parts_.catalog.find(cx, request.digest, Catalog::From::quorum));
  if (!entry) co_return no_such_blob(request.digest);
  ASPEN_CO_CHECK(check_place(*entry, request, self));
  Result<size_t> built =
      co_await build(cx, *entry, request.shard, request.below_low_water.value_or(false) ? kLowWater : 1);
  // Listed without a file, this member would count as a shard.
  if (!built && (parts_.files.has(request.shard.file(request.digest)) || !entry->coding->shard_of(self) ||
                 is_transient(built.error())))
    co_return forward_error(std::move(built));
  const auto relist = [&](Entry& current) -> Result<bool> {
    ASPEN_CHECK(check_place(current, request, self));
    std::optional<NodeId>& holder = current.coding->holders[request.shard.number];
    ASPEN_ASSERT(built.has_value() == parts_.files.has(request.shard.file(request.digest)));
    if (built) holder = self;
    if (!built && holder == self) holder.reset();
    return true;
  };
  ASPEN_CO_CHECK(co_await parts_.catalog.update(cx, request.digest, relist));
  if (!built) co_return forward_error(std::move(built));
  co_return Result<>();
}

rt::Task<Result<>> Shards::tidy(rt::Cx& cx, const Entry& entry, const View& view) {
  const Shard shard = *untidy_shard(entry, view);
  if (!entry.coding || entry.coding->code != shard.code) co_return co_await discard(cx, entry.digest);
  const std::optional<NodeId> holder = entry.coding->holders[shard.number];
  const HoldShard request{entry.digest, shard, holder};
  if (!holder || holder == view.self || !view.staying.contains(*holder)) co_return co_await hold(cx, request);
  const Result<> confirmed = co_await parts_.members.order(cx, *holder, request);
  if (!confirmed && (is_transient(confirmed.error()) || entry.coding->shard_of(view.self)))
    co_return confirmed;
  if (!confirmed) co_return co_await hold(cx, request);  // this file may be the better one
  const auto check = [&](Entry& current) -> Result<bool> {
    if (current.coding && current.coding->shard_of(*holder) == shard) return true;
    return shards_changed(entry.digest);
  };
  ASPEN_CO_TRY(const auto lock, co_await parts_.files.lock(cx, entry.digest));
  ASPEN_CO_TRY(const Entry left, co_await parts_.catalog.update(cx, entry.digest, check));
  ASPEN_ASSERT(left.coding->shard_of(parts_.self()) != shard);
  parts_.files.remove(shard.file(entry.digest));
  ++parts_.totals.dropped_copies;
  co_return Result<>();
}

rt::Task<Result<>> Shards::encode(rt::Cx& cx, Entry entry, const View& view) {
  const Coding before = *entry.coding;
  const bool has_copies = std::ranges::any_of(
      entry.holders, [&](const NodeId& node) { return node == view.self || view.available.contains(node); });
  Coding done = before;  // what needs no more work
  for (std::optional<NodeId>& holder : done.holders) {
    if (holder && !view.staying.contains(*holder)) holder.reset();
  }
  std::set<NodeId> willing = view.staying;
  Result<> last = fail(Code::UNAVAILABLE, "no other member is available");
  bool failed = false;
  // After a failure, the next round asks other spare members.
  for (bool first = true, asked = true; asked; first = false) {
    const Holders chosen = place_shards(entry.digest, done.holders, willing, view.topology.domains);
    asked = false;
    rt::Region asking(cx);
    for (uint32_t number = 0; number < chosen.size(); ++number) {
      const bool is_new = chosen[number] != done.holders[number];
      if (!chosen[number] || !(is_new || (first && has_copies))) continue;
      asked = true;
      asking.spawn("blob shard", [&, number, is_new](rt::Cx& task) -> rt::Task<Result<>> {
        const HoldShard request{entry.digest, {before.code, number}, before.holders[number]};
        const Result<> held = co_await parts_.members.order(task, *chosen[number], request);
        if (held) done.holders[number] = chosen[number];
        if (!held) last = held;
        if (!held && is_new) willing.erase(*chosen[number]);
        failed |= !held && !is_new;
        co_return Result<>();
      });
    }
    co_await asking.close();
    ASPEN_CO_CHECK(cx.checkpoint());
  }
  if (failed || done.count(view.staying) < done.code.shards()) co_return last;
  ASPEN_TEST_ASSERT(done.nodes().size() == done.code.shards());
  Result<> dropped;
  for (const NodeId& node : entry.holders) {
    if (node != view.self && !view.available.contains(node)) continue;
    if (Result<> one = co_await parts_.members.order(cx, node, DropCopy{entry.digest, done}); !one)
      dropped = std::move(one);
  }
  co_return dropped;
}

rt::Task<Result<>> Shards::drop_copy(rt::Cx& cx, DropCopy request) {
  const auto unlist = [&](Entry& current) -> Result<bool> {
    if (!current.coding || !current.coding->wanted || *current.coding != request.verified)
      return shards_changed(request.digest);
    current.holders.erase(parts_.self());
    current.replicas = current.coding->code.replicas();
    return true;
  };
  ASPEN_CO_TRY(const auto lock, co_await parts_.files.lock(cx, request.digest));
  ASPEN_CO_CHECK(co_await parts_.catalog.update(cx, request.digest, unlist));
  parts_.totals.dropped_copies += parts_.files.has(request.digest);
  parts_.files.remove(request.digest);
  co_return co_await parts_.files.settle(cx);
}

rt::Task<Result<>> Shards::retire(rt::Cx& cx, const Entry& entry, const View& view) {
  std::set<NodeId> confirmed;
  Result<> last;
  for (const NodeId& node : view.staying) {
    if (!entry.holders.contains(node)) continue;
    Result<> one = co_await parts_.members.tend(cx, node, {entry.digest, Chore::confirm});
    one ? void(confirmed.insert(node)) : void(last = std::move(one));
  }
  const auto end_code = [&](Entry& current) -> Result<bool> {
    if (current.coding && current.coding->wanted) return shards_changed(entry.digest);
    const size_t copies =
        std::ranges::count_if(confirmed, [&](const NodeId& node) { return current.holders.contains(node); });
    if (copies < copies_wanted(current, view))
      return fail(Code::UNAVAILABLE, "too few copies are confirmed{}",
                  last ? "" : ": " + last.error().message);
    current.coding.reset();
    return true;
  };
  ASPEN_CO_CHECK(co_await parts_.catalog.update(cx, entry.digest, end_code));
  for (const NodeId& node : entry.coding->nodes()) {
    // A holder that misses this finds the file in its next sweep.
    if (view.available.contains(node) && !parts_.members.shunned(node))
      (void)co_await parts_.members.tend(cx, node, {entry.digest, Chore::discard});
  }
  co_return Result<>();
}

rt::Task<Result<>> Shards::discard(rt::Cx& cx, std::string digest) {
  ASPEN_CO_TRY(auto lock, co_await parts_.files.lock(cx, digest));
  if (ASPEN_MUTANT("blob-discards-unlocked")) lock.reset();
  ASPEN_CO_TRY(const std::optional<Entry> entry,
               co_await parts_.catalog.find(cx, digest, Catalog::From::quorum));
  for (const std::string& name : parts_.files.names_of(digest)) {
    const std::optional<Shard> shard = Shard::of_file(without_part_suffix(name));
    const bool in_use = entry && (!shard || (entry->coding && entry->coding->code == shard->code));
    if (!in_use) parts_.files.remove(name);
  }
  co_return co_await parts_.files.settle(cx);
}

}  // namespace aspen::blob
