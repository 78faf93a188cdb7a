#include "layers/ci/step_log.hpp"

namespace ci {
namespace {

constexpr size_t kLogBytesMax = 16 << 20;
constexpr size_t kLogTailBytes = 64 << 10;
constexpr size_t kChunkBytesMax = 64 << 10;
// Later chunks are a second apart.
constexpr size_t kQuickChunks = 600;

}  // namespace

StepLog::StepLog(const Ledger& ledger, uint64_t run, const StepState& step, uint64_t lease)
    : ledger_(ledger),
      prefix_(ledger.logs(run, step.name, step.attempt)),
      claim_(ledger.claim(run, step.name)),
      pin_(ledger.pin(run)),
      lease_(lease) {}

void StepLog::hide(string_view secret) {
  const std::lock_guard lock(mutex_);
  secrets_.add(secret);
  masker_.add(secret);
}

string StepLog::masked(const string& text) const {
  Masker masker = secrets_;
  const string shown = masker.feed(text);
  return shown + masker.finish();
}

bool StepLog::mentions(string_view words) {
  const std::lock_guard lock(mutex_);
  return text_.find(words) != string::npos || tail_.find(words) != string::npos;
}

void StepLog::append(string_view shown) {
  const size_t fitting = std::min(shown.size(), kLogBytesMax - std::min(kLogBytesMax, text_.size()));
  text_ += shown.substr(0, fitting);
  tail_ += shown.substr(fitting);
  if (tail_.size() > kLogTailBytes) tail_.erase(0, tail_.size() - kLogTailBytes);
}

void StepLog::write(string_view bytes) {
  const std::lock_guard lock(mutex_);
  append(masker_.feed(bytes));
}

void StepLog::note(const string& text) {
  const std::lock_guard lock(mutex_);
  append(masker_.finish());
  const string& last = tail_.empty() ? text_ : tail_;
  append((last.empty() || last.ends_with('\n') ? "aspen: " : "\naspen: ") + masked(text) + "\n");
}

void StepLog::flush() {
  std::unique_lock lock(mutex_);
  if (stored_ == text_.size() || (chunks_ >= kQuickChunks && Clock::now() - flushed_at_ < 1s)) return;
  const string chunk = text_.substr(stored_, kChunkBytesMax);
  lock.unlock();
  aspen::Batch batch;
  batch.compare({.key = claim_, .target = aspen::Comparison::Target::kLease, .number = lease_});
  batch.put(prefix_ + padded(stored_ + chunk.size()), chunk);
  flushed_at_ = Clock::now();
  if (!ledger_.node.kv_apply(batch, {.timeout = 2s}).result()) return;
  stored_ += chunk.size();
  ++chunks_;
}

void StepLog::seal() {
  append(masker_.finish());
  if (!tail_.empty())
    text_ += "\naspen: the log is longer than 16 MiB; its end follows\n" + std::exchange(tail_, {});
  if (text_.size() > kChunkBytesMax)
    digest_ = ledger_.node.blob_put(text_, {.pin = pin_, .ttl = 24h}).get().digest;
}

void StepLog::commit(aspen::Transaction& txn) const {
  if (!digest_.empty()) {
    txn.put(prefix_ + "blob", digest_);
    txn.pin(digest_, pin_);
  } else if (stored_ < text_.size()) {
    txn.put(prefix_ + padded(text_.size()), string_view(text_).substr(stored_));
  }
}

void StepLog::drop_chunks() const {
  if (!digest_.empty()) ledger_.node.kv_delete_range(prefix_, prefix_ + "blob").get();
}

}  // namespace ci
