#include "core/modules/rpc/reply_cache.h"

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/base/limit_settings.h"
#include "core/base/loss.h"

namespace aspen::rpc {

size_t ReplyCache::Reply::cost() const {
  if (!metadata) return part_cost(body.data);
  return part_cost(body.data) + module::header_bytes(metadata->headers) +
         module::header_bytes(metadata->trailers);
}

size_t ReplyCache::capacity() {
  const size_t bytes = limit_setting(LimitSetting::replies_mib, kReplyCacheBytesMax >> 20) << 20;
  return lab_limit("rpc-reply-cache", bytes, 3 * kPartOverheadBytes);
}

Hash ReplyCache::fingerprint(const NodeId& caller, const frame::Call& call) {
  std::map<std::string_view, std::string_view> sorted;
  for (const module::Header& header : call.headers) {
    if (header.name != "traceparent" && header.name != "tracestate" && header.name != "baggage")
      sorted.emplace(header.name, header.value);
  }
  wire::Writer writer;
  for (const auto& [name, value] : sorted) {
    writer.bytes(name);
    writer.bytes(value);
  }
  const Bytes headers = writer.take();
  return hash("aspen rpc repeat", {caller.view(), call.service, call.method, call.idempotency_key, headers,
                                   call.body.encoding == Encoding::json ? "json" : "raw", call.body.data});
}

const ReplyCache::Reply* ReplyCache::find(const Hash& fingerprint) const {
  const auto found = replies_.find(fingerprint);
  return found != replies_.end() ? &found->second : nullptr;
}

void ReplyCache::insert(const Hash& fingerprint, Share share, const BodyView& reply, TimeNs now,
                        std::unique_ptr<const ReplyMetadata> metadata) {
  const auto [entry, is_new] =
      replies_.try_emplace(fingerprint, Reply{{Bytes(reply.data), reply.encoding}, std::move(metadata)});
  if (!is_new) return;
  expiries_[share].emplace_back(now + kReplyCacheTime, fingerprint);
  cost_.add(share, entry->second.cost());
  if (cost_.total() > capacity() && now >= report_after_) {
    report_after_ = now + 10 * kReplyCacheTime;
    report_loss(
        "the kept replies of idempotent calls exceed {} MiB, so a repeat of an older call runs again; raise "
        "replies_mib in ASPEN_LIMITS",
        capacity() >> 20);
  }
  while (cost_.total() > capacity()) drop_oldest(cost_.largest());
}

TimeNs ReplyCache::expire(TimeNs now) {
  TimeNs next = kNever;
  for (const auto& [share, queue] : expiries_) {
    while (!queue.empty() && queue.front().first <= now) drop_oldest(share);
    if (!queue.empty()) next = std::min(next, next_multiple(queue.front().first, kSecond));
  }
  std::erase_if(expiries_, [](const auto& entry) { return entry.second.empty(); });
  ASPEN_TEST_ASSERT(expiries_.empty() == replies_.empty() && replies_.empty() == (cost_.total() == 0));
  return next;
}

void ReplyCache::drop_oldest(Share share) {
  auto& queue = expiries_.at(share);
  cost_.remove(share, replies_.extract(queue.front().second).mapped().cost());
  queue.pop_front();
}

}  // namespace aspen::rpc
