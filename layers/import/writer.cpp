#include "layers/import/writer.hpp"

#include <deque>
#include <span>

namespace layers::etcd {
namespace {

constexpr size_t kBatchKeysMax = 1000;
constexpr size_t kBatchBytesMax = 1 << 20;      // unless one key needs more
constexpr size_t kReplacedBytesMax = 16 << 20;  // half of what the store allows a transaction
constexpr size_t kReadsInFlightMax = 32;
constexpr int kAttemptsMax = 20;

}  // namespace

void Writer::add(Record record) {
  record.key.insert(0, options_.prefix);
  if (record.leased && options_.lease_ttl == aspen::Duration::zero()) return skip(record.key, "leased");
  if (record.key.size() > aspen_limit_get(ASPEN_LIMIT_KEY_BYTES) ||
      record.value.size() > aspen_limit_get(ASPEN_LIMIT_VALUE_BYTES))
    return skip(record.key, "too_large");
  if (record.key.starts_with('\xfe')) return skip(record.key, "reserved");
  const size_t bytes = record.key.size() + record.value.size();
  // Pages of overlapping ranges repeat keys. A batch in ascending order cannot have one twice.
  const bool ordered = pending_.empty() || pending_.back().record.key < record.key;
  if (!ordered || pending_.size() == kBatchKeysMax || pending_bytes_ + bytes > kBatchBytesMax) flush();
  pending_bytes_ += bytes;
  pending_.push_back({std::move(record)});
}

void Writer::flush() {
  for (int attempt = 1; !pending_.empty();) {
    if (write()) continue;
    if (attempt++ == kAttemptsMax)
      throw aspen::Error(aspen::Code::kUnavailable,
                         "another program keeps changing the keys; stop it and repeat");
    compare_with_store();
  }
  pending_bytes_ = 0;
  lease_ = 0;
}

void Writer::skip(const std::string& key, const std::string& reason) {
  ++counts_.skipped[reason];
  skipped_(key.substr(options_.prefix.size()), reason);
}

bool Writer::write() {
  auto end = pending_.begin();
  for (size_t replaced = 0; end != pending_.end() && replaced < kReplacedBytesMax; ++end)
    replaced += end->replaced_bytes;
  const std::span<const Pending> part(pending_.begin(), end);
  aspen::Batch batch;
  for (const auto& [record, replaces, bytes] : part)
    batch.check(record.key, replaces == 0 ? aspen::If::absent() : aspen::If::revision(replaces));
  for (const auto& [record, replaces, bytes] : part) {
    if (record.leased && lease_ == 0)
      lease_ = node_.lease_grant(options_.lease_ttl, {.timeout = options_.timeout}).get().id;
    batch.put(record.key, record.value, record.leased ? lease_ : 0);
  }
  try {
    if (!node_.kv_apply(batch, {.timeout = options_.timeout}).get().succeeded) return false;
  } catch (const aspen::Error& error) {
    if (error.code != aspen::Code::kNotFound || std::exchange(lease_, 0) == 0) throw;
    return false;  // the lease expired
  }
  for (const Pending& each : part) counts_.with_ttl += each.record.leased ? 1 : 0;
  counts_.imported += part.size();
  pending_.erase(pending_.begin(), end);
  return true;
}

void Writer::compare_with_store() {
  std::vector<Pending> left;
  std::deque<aspen::Op<std::optional<aspen::Entry>>> reads;
  size_t asked = 0;
  for (Pending& each : pending_) {
    for (; asked < pending_.size() && reads.size() < kReadsInFlightMax; ++asked)
      reads.push_back(node_.kv_get(pending_[asked].record.key, {.timeout = options_.timeout}));
    const std::optional<aspen::Entry> stored = reads.front().get();
    reads.pop_front();
    if (stored && stored->value == each.record.value && (stored->lease != 0) == each.record.leased) {
      ++counts_.unchanged;
    } else if (stored && !options_.overwrite) {
      skip(each.record.key, "differs");
    } else {
      left.push_back(
          {std::move(each.record), stored ? stored->mod_revision : 0, stored ? stored->value.size() : 0});
    }
  }
  pending_ = std::move(left);
}

}  // namespace layers::etcd
