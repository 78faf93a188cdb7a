#include "core/modules/blob/reader.h"

#include <fmt/ranges.h>

#include "core/base/mutant.h"
#include "core/module/peer_table.h"
#include "core/modules/blob/outside.h"

namespace aspen::blob {
namespace {

constexpr DurationNs kNearRoundTrip = 3 * kMillisecond;
constexpr size_t kNearWindowChunks = 3;

// This node's own copy, then the holders in rotation. Other members may have a copy that is not listed yet.
std::vector<NodeId> sources_of(Parts& parts, const Entry& entry, size_t chunk) {
  std::vector<NodeId> nodes(entry.holders.begin(), entry.holders.end());
  std::erase(nodes, parts.self());
  const auto shunned =
      std::ranges::partition(nodes, [&](const NodeId& node) { return !parts.members.asked_last(node); });
  if (const size_t good = nodes.size() - shunned.size(); good > 0)
    std::rotate(nodes.begin(), nodes.begin() + (chunk + parts.self().key.front()) % good, shunned.begin());
  if (parts.files.has(entry.digest) || entry.holders.contains(parts.self()))
    nodes.insert(nodes.begin(), parts.self());
  if (entry.replicas == 0 || entry.coding) return nodes;
  for (const NodeId& node : parts.members.all()) {
    if (std::ranges::count(nodes, node) == 0) nodes.push_back(node);
  }
  return nodes;
}

// Chunks from one holder share its connection. Many of them arrive late and together, and by then have left
// the processor's cache. So the full window is used only with several holders, or a distant one.
size_t chunks_ahead(Parts& parts, const Entry& entry) {
  const net::Connection* sole =
      entry.holders.size() == 1 ? parts.context.peers.find(*entry.holders.begin()) : nullptr;
  return sole != nullptr && sole->round_trip() < kNearRoundTrip ? kNearWindowChunks
                                                                : parts.window_chunks(entry.nodes());
}

rt::Task<Result<Chunk>> verify_chunk(rt::Cx& cx, Parts& parts, const Layout& layout, size_t number,
                                     Result<Bytes> bytes, std::string source) {
  if (!bytes) co_return forward_error(std::move(bytes));
  const auto check = [&]() -> Result<bool> { return layout.matches(number, *bytes); };
  ASPEN_CO_TRY(const bool intact, co_await parts.hashing->run(cx, check));
  if (intact || ASPEN_MUTANT("blob-read-unverified")) co_return std::make_shared<Bytes>(*std::move(bytes));
  ++parts.totals.damaged_chunks;
  log(LogLevel::warn, "chunk {} of blob {} is damaged in {}", number, layout.digest, source);
  co_return fail(Code::CORRUPT, "it is damaged in {}", source);
}

rt::Task<Result<Bytes>> fetch_piece(rt::Cx& cx, Parts& parts, const Layout& blob, Shard shard, NodeId node,
                                    size_t number) {
  const Layout layout = shard.layout(blob);
  const ReadShard request{blob.digest, shard, layout.offset(number), layout.length(number)};
  Result<Bytes> bytes = co_await parts.members.read(cx, node, request);
  const Result<Chunk> piece = co_await verify_chunk(cx, parts, layout, number, std::move(bytes),
                                                    "the shard on node " + node.short_string());
  if (!piece && piece.error().code == Code::CORRUPT) parts.members.tell(node, {blob.digest, Chore::damaged});
  if (!piece) co_return std::unexpected(piece.error());
  (*piece)->resize((*piece)->size() - kHashBytes);
  co_return std::move(**piece);
}

// Errors: UNAVAILABLE if enough shards may return, otherwise CORRUPT; PERMISSION_DENIED.
rt::Task<Result<Chunk>> join_chunk(rt::Cx& cx, Parts& parts, const Coding& coding, const Layout& layout,
                                   size_t number) {
  if (!coding.valid()) co_return fail(Code::PROTOCOL, "a member sent an invalid code");
  std::deque<uint32_t> untried;
  for (const bool shunned : {false, true}) {
    for (uint32_t i = 0; i < coding.holders.size(); ++i) {
      if (coding.holders[i] && parts.members.asked_last(*coding.holders[i]) == shunned) untried.push_back(i);
    }
  }
  std::map<uint32_t, Bytes> pieces;
  std::vector<Error> errors;
  const auto fetch = [&](rt::Cx& task) -> rt::Task<Result<>> {
    while (!untried.empty() && !task.cancelled()) {
      const uint32_t i = untried.front();
      untried.pop_front();
      Result<Bytes> piece =
          co_await fetch_piece(task, parts, layout, {coding.code, i}, *coding.holders[i], number);
      if (piece) {
        pieces[i] = *std::move(piece);
        break;
      }
      errors.push_back(piece.error());
    }
    co_return Result<>();
  };
  rt::Region fetching(cx);
  for (uint32_t i = 0; i < coding.code.data; ++i) fetching.spawn("blob piece", fetch);
  co_await fetching.close();
  ASPEN_CO_CHECK(cx.checkpoint());
  if (pieces.size() == coding.code.data) {
    const auto join = [&] { return coding.code.join(pieces, layout.length(number)); };
    Result<Bytes> bytes = co_await parts.hashing->run(cx, join);
    co_return co_await verify_chunk(cx, parts, layout, number, std::move(bytes), "its joined shards");
  }
  std::string message = fmt::format("{} of the {} required shards are good", pieces.size(), coding.code.data);
  for (const Error& error : errors) {
    if (error.code == Code::PERMISSION_DENIED) co_return std::unexpected(error);
    message += ", " + error.message;
  }
  const auto awaited = std::ranges::count_if(errors, [](const Error& error) { return is_transient(error); });
  const bool transient = pieces.size() + awaited >= coding.code.data;
  co_return fail(transient ? Code::UNAVAILABLE : Code::CORRUPT, "{}", message);
}

rt::Task<Result<Chunk>> fetch_chunk(rt::Cx& cx, Parts& parts, std::shared_ptr<const Entry> entry,
                                    std::shared_ptr<const Layout> layout, size_t number) {
  const Read request{layout->digest, layout->offset(number), layout->length(number)};
  std::vector<std::string> reasons;
  bool transient = false;
  for (const NodeId& node : sources_of(parts, *entry, number)) {
    Result<Bytes> bytes = co_await parts.members.read(cx, node, request);
    Result<Chunk> chunk = co_await verify_chunk(cx, parts, *layout, number, std::move(bytes),
                                                "the copy on node " + node.short_string());
    ASPEN_CO_CHECK(cx.checkpoint());
    if (chunk || chunk.error().code == Code::PERMISSION_DENIED) co_return chunk;
    const bool damaged = chunk.error().code == Code::CORRUPT;
    if (damaged) parts.members.tell(node, {layout->digest, Chore::damaged});
    if (!damaged && !entry->holders.contains(node)) continue;
    transient |= is_transient(chunk.error());
    reasons.push_back(chunk.error().message);
  }
  if (entry->coding) {
    Result<Chunk> chunk = co_await join_chunk(cx, parts, *entry->coding, *layout, number);
    if (chunk || chunk.error().code == Code::PERMISSION_DENIED) co_return chunk;
    transient |= is_transient(chunk.error());
    reasons.push_back(chunk.error().message);
  }
  const std::vector<std::string> locations = entry->locations();
  for (const std::string& location : locations) {
    if (is_object(location)) continue;  // the members have tried
    Result<Bytes> bytes = co_await read_outside(cx, parts.rpc, location, request.offset, request.length);
    Result<Chunk> chunk =
        co_await verify_chunk(cx, parts, *layout, number, std::move(bytes), "outside storage");
    if (chunk || (reasons.empty() && locations.size() == 1 && chunk.error().code != Code::CORRUPT))
      co_return chunk;
    transient |= is_transient(chunk.error());
    reasons.push_back(chunk.error().message);
  }
  if (reasons.empty()) reasons.emplace_back("no member has a copy");
  co_return fail(transient ? Code::UNAVAILABLE : Code::CORRUPT,
                 "cannot read bytes {} to {} of blob {}: {}; {}", request.offset,
                 request.offset + request.length, layout->digest, fmt::join(reasons, ", "),
                 !transient                   ? "put the blob again, or restore a backup"
                 : is_object(entry->location) ? "start `aspen blob serve` for that storage"
                                              : "start a member that holds it");
}

}  // namespace

rt::Task<Result<std::shared_ptr<Reader>>> Reader::open(rt::Cx& cx, Parts& parts, std::string digest) {
  ASPEN_CO_TRY(digest, parse_digest(std::move(digest)));
  ASPEN_CO_TRY(Found found, co_await parts.members.ask<Found>(cx, Lookup{digest, true}));
  Layout layout = found.entry.layout(std::move(found.index));
  if (layout.digest != digest || layout.index.size() != layout.index_bytes())
    co_return fail(Code::PROTOCOL, "a member sent the wrong index for blob {}", digest);
  co_return std::make_shared<Reader>(parts, std::move(found.entry), std::move(layout), false);
}

Reader::Reader(Parts& parts, Entry entry, Layout layout, bool bulk)
    : parts_(parts),
      entry_(std::make_shared<Entry>(std::move(entry))),
      layout_(std::make_shared<Layout>(std::move(layout))),
      bulk_(bulk) {}

Reader::Fetch::~Fetch() {
  if (!done.is_set() && !task.done()) task.cancel({rt::CancelKind::user, "the chunk is no longer needed"});
}

std::shared_ptr<Reader::Fetch> Reader::begin(size_t number, bool cached) {
  std::shared_ptr<Fetch>& fetch = window_[number];
  if (fetch != nullptr) return fetch;
  fetch = std::make_shared<Fetch>();
  const ChunkCache::Key key{layout_->digest, number};
  if (Chunk chunk = bulk_ ? nullptr : parts_.cache.find(key)) {
    ++parts_.totals.cache_hits;
    fetch->result = std::move(chunk);
    fetch->done.set();
    return fetch;
  }
  fetch->task = parts_.context.background.spawn(
      "blob fetch", [&parts = parts_, entry = entry_, layout = layout_, number](rt::Cx& cx) {
        return fetch_chunk(cx, parts, entry, layout, number);
      });
  fetch->task.then([&parts = parts_, weak = std::weak_ptr(fetch), key, cached](rt::Outcome<Chunk> outcome) {
    const std::shared_ptr<Fetch> wanted = weak.lock();
    if (wanted == nullptr) return;
    wanted->result = std::move(outcome).result();
    if (wanted->result && cached) parts.cache.insert(key, *wanted->result);
    wanted->done.set();
  });
  return fetch;
}

rt::Task<Result<Chunk>> Reader::chunk(rt::Cx& cx, size_t number, size_t last_wanted) {
  ASPEN_CO_CHECK(cx.checkpoint());
  const size_t last =
      std::min({last_wanted, number + chunks_ahead(parts_, *entry_) - 1, layout_->chunks() - 1});
  // After a seek, nothing stays beyond the window.
  const size_t kept = window_.contains(number) ? kWindowChunksMax : kWindowChunks;
  std::erase_if(window_, [&](const auto& one) { return one.first < number || one.first >= number + kept; });
  // A scan of a large blob would only evict everything else.
  const bool cached = !bulk_ && (last_wanted == number || layout_->size <= parts_.cache.bytes_max() / 2);
  const std::shared_ptr<Fetch> fetch = begin(number, cached);
  for (size_t ahead = number + 1; ahead <= last; ++ahead) begin(ahead, cached);
  ASPEN_CO_CHECK(co_await fetch->done.wait(cx));
  if (!fetch->result) window_.clear();
  co_return fetch->result;
}

rt::Task<Result<Chunk>> Reader::insist(rt::Cx& cx, size_t number, size_t last_wanted) {
  for (Retries retries(cx);;) {
    const std::shared_ptr<const Entry> before = entry_;
    Result<Chunk> got = co_await chunk(cx, number, last_wanted);
    if (got) co_return got;
    Result<Found> found = co_await parts_.members.ask<Found>(cx, Lookup{layout_->digest});
    if (!found && !is_transient(found.error())) co_return forward_error(std::move(found));
    if (!found && !is_transient(got.error())) got = std::unexpected(found.error());  // it may have moved
    if (found) entry_ = std::make_shared<Entry>(std::move(found->entry));
    if (entry_->holders == before->holders && entry_->coding == before->coding)
      ASPEN_CO_CHECK(co_await retries.after(cx, got.error()));
  }
}

rt::Task<Result<Bytes>> Reader::read(rt::Cx& cx, uint64_t offset, uint64_t length, bool fetch_beyond) {
  const Layout& layout = *layout_;
  offset = std::min(offset, layout.size);
  if (length == 0 || length > layout.size - offset) length = layout.size - offset;
  if (length > kCallBytesMax) {
    co_return fail(Code::LIMIT_EXCEEDED, "the read is {} bytes; at most {}: read the blob in parts", length,
                   kCallBytesMax);
  }
  const uint64_t end = offset + length;
  // A short read at the start may be all that the program wants.
  const bool sequential = std::exchange(position_, end) == offset && end >= layout.chunk_bytes;
  Bytes bytes;
  for (uint64_t at = offset; at < end;) {
    const size_t number = at / layout.chunk_bytes;
    const size_t last_wanted = fetch_beyond && sequential ? layout.chunks() : (end - 1) / layout.chunk_bytes;
    ASPEN_CO_TRY(const Chunk got, co_await insist(cx, number, last_wanted));
    const BytesView part = BytesView(*got).substr(at - layout.offset(number), end - at);
    at += part.size();
    if (at == layout.offset(number) + got->size()) window_.erase(number);
    if (part.size() == length && length == got->size() && got.use_count() == 1) {
      bytes = std::move(*got);
    } else {
      bytes.reserve(length);
      bytes += part;
    }
  }
  parts_.totals.read_bytes += length;
  co_return bytes;
}

}  // namespace aspen::blob
