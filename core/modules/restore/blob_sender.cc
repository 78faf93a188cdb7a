#include "core/modules/restore/blob_sender.h"

#include "core/base/mutant.h"
#include "core/module/peer_table.h"
#include "core/modules/blob/objects.h"

namespace aspen::restore {
namespace {

constexpr size_t kSmallPutsMax = 16;

// On members that are there.
bool is_stored(const blob::Info& info, const module::Context& context) {
  const auto is_there = [&](const NodeId& node) {
    return node == context.identity.id() || context.peers.find(node) != nullptr;
  };
  const Result<module::ErasureCode> code = module::ErasureCode::parse(info.code);
  return std::ranges::any_of(info.holders, is_there) ||
         (code && std::cmp_greater_equal(std::ranges::count_if(info.shard_holders, is_there), code->data)) ||
         ASPEN_MUTANT("restore-skips-listed-blobs");
}

}  // namespace

blob::PutOptions BlobSender::options_of(const std::string& digest) const {
  const blob::Entry& entry = source_.blobs.at(digest);
  const WantedPin& pin = left_.at(digest).front();
  blob::PutOptions options{.pin = pin.name, .ttl = pin.ttl};
  const size_t members = context_.peers.all_members().size() + (node_.is_member() ? 1 : 0);
  if (entry.coding && entry.coding->wanted && entry.coding->code.shards() <= members) {
    options.code = entry.coding->code.text();
  } else if (entry.replicas <= members) {
    options.replicas = entry.replicas;
  }
  return options;
}

// The blob has its first pin.
rt::Task<Result<>> BlobSender::finish(rt::Cx& cx, std::string digest, Result<blob::Info> stored) {
  if (stored && stored->digest != digest)
    stored = fail(Code::CORRUPT, "it is damaged; use another copy of the backup");
  for (const WantedPin& pin : std::span(left_.at(digest)).subspan(1)) {
    if (stored) stored = co_await blobs_.pin(cx, digest, pin.name, pin.ttl);
  }
  if (!stored)
    co_return fail(stored.error().code, "cannot restore blob {}: {}", digest, stored.error().message);
  left_.erase(digest);
  co_return Result<>();
}

rt::Task<Result<>> BlobSender::pin_present(rt::Cx& cx) {
  for (std::string after; !left_.empty();) {
    ASPEN_CO_TRY(const std::vector<blob::Info> page, co_await blobs_.list(cx, after));
    if (page.empty()) break;
    after = page.back().digest;
    for (const blob::Info& info : page) {
      if (!left_.contains(info.digest) || !is_stored(info, context_)) continue;
      const WantedPin pin = left_.at(info.digest).front();
      const Result<blob::Info> pinned = co_await blobs_.pin(cx, info.digest, pin.name, pin.ttl);
      if (pinned || pinned.error().code != Code::NOT_FOUND)
        ASPEN_CO_CHECK(co_await finish(cx, info.digest, pinned));
    }
  }
  co_return Result<>();
}

rt::Task<Result<>> BlobSender::put_saved(rt::Cx& cx) {
  for (source_.select(kBlobsPart); left_.size() > small_.size();) {
    ASPEN_CO_TRY(const Record record, co_await source_.next(cx));
    if (record.bytes.empty()) break;
    ASPEN_CO_TRY(const auto saved, codec::decode<blob::Saved>(record.bytes, "blob in a backup"));
    if (!left_.contains(saved.digest)) continue;
    if (saved.data.size() < saved.size) {
      ASPEN_CO_CHECK(co_await write(cx, source_.blobs.at(saved.digest), saved.offset, Bytes(saved.data)));
      continue;
    }
    small_[saved.digest] = saved.data;
    if (small_.size() == kSmallPutsMax) ASPEN_CO_CHECK(co_await put_small(cx));
  }
  co_return co_await put_small(cx);
}

rt::Task<Result<>> BlobSender::put_small(rt::Cx& cx) {
  Result<> outcome;
  rt::Region putting(cx);
  for (auto& one : small_) {
    putting.spawn("restore blob", [&](rt::Cx& task) -> rt::Task<Result<>> {
      const Result<blob::Info> stored =
          co_await blobs_.put(task, std::move(one.second), options_of(one.first));
      if (const Result<> done = co_await finish(task, one.first, stored); !done) outcome = done;
      co_return Result<>();
    });
  }
  co_await putting.close();
  small_.clear();
  ASPEN_CO_CHECK(cx.checkpoint());
  co_return outcome;
}

rt::Task<Result<>> BlobSender::write(rt::Cx& cx, const blob::Entry& entry, uint64_t offset, Bytes chunk) {
  if (offset == 0) {
    blobs_.close_writer(writer_);  // its blob may have broken off
    ASPEN_CO_TRY(writer_, co_await blobs_.create(cx, options_of(entry.digest)));
  }
  const bool last = offset + chunk.size() >= entry.size;
  module::Ordered<> written = blobs_.write(writer_, std::move(chunk));
  if (co_await written(cx) && !last) co_return Result<>();
  ASPEN_CO_CHECK(cx.checkpoint());
  module::Ordered<blob::Info> finished = blobs_.finish(writer_);  // it repeats the error of a write
  co_return co_await finish(cx, entry.digest, co_await finished(cx));
}

rt::Task<Result<>> BlobSender::put_linked(rt::Cx& cx) {
  for (const auto& [digest, pins] : WantedBlobs(left_)) {
    const blob::Entry& entry = source_.blobs.at(digest);
    if (entry.replicas > 0) continue;
    const Result<blob::Info> pinned = co_await blobs_.pin(cx, digest, pins.front().name, pins.front().ttl);
    if (pinned || pinned.error().code != Code::NOT_FOUND) {
      ASPEN_CO_CHECK(co_await finish(cx, digest, pinned));
    } else if (entry.object.empty()) {
      ASPEN_CO_CHECK(
          co_await finish(cx, digest, co_await blobs_.link(cx, entry.location, options_of(digest))));
    }
    for (uint64_t offset = 0; left_.contains(digest); offset += entry.chunk_bytes) {
      Result<Bytes> chunk;
      if (offset < entry.size)
        chunk =
            co_await blob::read_object(cx, node_.modules().get<rpc::Rpc>(), entry, offset, entry.chunk_bytes);
      ASPEN_CO_CHECK(chunk);
      ASPEN_CO_CHECK(co_await write(cx, entry, offset, *std::move(chunk)));
    }
  }
  co_return Result<>();
}

}  // namespace aspen::restore
