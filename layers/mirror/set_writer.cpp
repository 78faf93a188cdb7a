#include "layers/mirror/set_writer.hpp"

#include "layers/mirror/expiries.hpp"

namespace mirror {
namespace {

constexpr size_t kBatchPinsMax = 200;
constexpr size_t kFetchesAtOnce = 8;
constexpr Duration kFetchedPinTime = 24h;  // until the batch makes the pin permanent

string digest_in(string_view key) {
  return string(key.substr(1, 64));
}

}  // namespace

SetWriter::SetWriter(Pull& pull)
    : pull_(pull),
      catalog_(pull.catalog),
      subject_(pull.definition.subject(pull.definition.into)),
      areas_(areas_of(catalog_, pull.definition)) {}

string SetWriter::row_of(string_view key) const {
  if (key.starts_with(kExpiryTag))
    return expiry_area(catalog_, pull_.definition).prefix + string(key.substr(1));
  for (const Area& area : areas_) {
    if (key.starts_with(area.tag) && (area.tag != kPinTag || is_hex_digest(digest_in(key))))
      return area.prefix + string(key.substr(1));
  }
  throw Error(Code::kProtocol, "the source sent the entry " + ticked(key) + ", which is of another kind");
}

string SetWriter::pin_name(string_view key) const {
  const string name = subject_.name + string(key.substr(65));
  if (name.find(layers::kStoreMark) != name.npos)
    throw Error(Code::kProtocol, "the source sent the pin " + ticked(name) + ", which names a store");
  return layers::StoredName{name, catalog_.store_of(subject_)}.marked();
}

// A named store's batch cannot change the node's pins. So these go before their rows do, and become permanent
// after their rows are stored: restore_pins() repairs what an interruption leaves.
bool SetWriter::pins_apart() const {
  return catalog_.store_of(subject_) != catalog_.node.store_name();
}

void SetWriter::apply_apart(Writes writes, bool pinning) const {
  std::map<string_view, bool> wanted;
  for (const auto& [key, value] : writes) {
    if (key[0] == kPinTag) wanted[key] = value.has_value();
  }
  for (const auto& [key, pinned] : wanted) {
    if (pinned && pinning) catalog_.wait(catalog_.node.blob_pin(digest_in(key), pin_name(key)));
    if (pinned || pinning) continue;
    const auto unpinned = catalog_.node.blob_unpin(digest_in(key), pin_name(key)).result();
    if (!unpinned && unpinned.error().code != Code::kNotFound) throw unpinned.error();
  }
}

void SetWriter::guard(uint64_t checked, std::set<uint64_t> own) {
  own_ = std::move(own);
  if (areas_.back().tag != kKeyTag) return;
  guard_.emplace(
      catalog_, aspen::WatchOptions{.prefix = areas_.back().prefix, .revision = checked + 1, .progress = 1s});
}

void SetWriter::check() {
  // The watch may be ahead of a commit's reply, but this never runs during a commit.
  while (guard_ && guard_->ready()) {
    for (const aspen::WatchEvent& event : guard_->take(0s)) {
      if (own_.contains(event.revision)) continue;
      pull_.term.progress.update([](Status& status) { ++status.repairs; });
      throw Reset();
    }
  }
  own_.erase(own_.begin(), guard_ ? own_.upper_bound(guard_->revision()) : own_.end());
}

void SetWriter::prefetch(const Strings& pins) {
  fetch_blobs(pins);
  prefetched_ = {pins.begin(), pins.end()};
}

void SetWriter::add(const Change& change) {
  const size_t bytes = row_of(change.key).size() + change.value.value_or("").size() + 16;
  if (writes_.size() + pins_ >= kBatchOperationsMax || pins_ == kBatchPinsMax ||
      bytes_ + bytes > kBatchBytesMax)
    flush({{"seal", nullptr}});
  writes_.push_back({string(change.key), std::optional<string>(change.value)});
  bytes_ += bytes;
  if (change.key[0] == kPinTag) ++pins_;
}

void SetWriter::flush(const Json& position) {
  Strings pins;
  for (const Write& write : writes_) {
    if (write.key[0] == kPinTag && write.value && prefetched_.erase(write.key) == 0)
      pins.push_back(write.key);
  }
  fetch_blobs(pins);
  commit(writes_, position);
  writes_.clear();
  bytes_ = pins_ = 0;
}

void SetWriter::commit(Writes writes, const Json& position) {
  aspen::Batch batch = pull_.batch();
  for (const auto& [key, value] : writes) {
    value ? batch.put(row_of(key), *value) : batch.erase(row_of(key));
    if (key[0] != kPinTag || pins_apart()) continue;
    value ? batch.pin(digest_in(key), pin_name(key)) : batch.unpin(digest_in(key), pin_name(key));
  }
  pull_.position.update(position);
  pull_.position["wrote_expiries"] =
      std::ranges::any_of(writes, [](const Write& write) { return write.key[0] == kExpiryTag; });
  pull_.position.update({{"checked", guard_ ? guard_->revision() : 0}, {"own", own_}});
  if (pins_apart()) apply_apart(writes, false);
  try {
    own_.insert(pull_.commit(batch));
    if (pins_apart()) apply_apart(writes, true);
  } catch (const Error& error) {
    // The store also limits the bytes that a transaction replaces, which are not known here.
    if (error.code != Code::kLimitExceeded || writes.size() < 2) throw;
    commit(writes.first(writes.size() / 2), {{"seal", nullptr}});
    commit(writes.subspan(writes.size() / 2), position);
  }
  check();
}

void SetWriter::restore_pins() {
  if (areas_.front().tag != kPinTag) return;
  const Pins present = list_pins(catalog_, subject_);
  for (const aspen::Entry& row : catalog_.node.kv_scan({.prefix = areas_.front().prefix})) {
    const string key = areas_.front().entry_key(row.key);
    if (present.contains(key)) continue;
    fetch_blobs({key});
    if (pins_apart()) {
      catalog_.wait(catalog_.node.blob_pin(digest_in(key), pin_name(key)));
    } else {
      pull_.term.commit(pull_.batch().pin(digest_in(key), pin_name(key)));
    }
    pull_.term.progress.update([](Status& status) { ++status.repairs; });
  }
}

void SetWriter::drop_other_pins() const {
  if (!catalog_.get(pull_.term.key("replace"))) return;
  if (subject_.has_pins()) {
    Pins others = list_pins(catalog_, subject_);
    scan_area(catalog_, areas_.front(), 0,
              [&](const string& key, const aspen::Entry&) { others.erase(key); });
    pull_.term.commit(pull_.batch().put(pull_.term.key("replace"), ""));  // they were listed under the fence
    for (const auto& [key, expires_ms] : others)
      if_found(catalog_.node.blob_unpin(digest_in(key), pin_name(key)));
  }
  pull_.term.commit(pull_.batch().erase(pull_.term.key("replace")));
}

// Fetches all that it can before it reports a failure, so a later attempt has only the rest to do.
void SetWriter::fetch_blobs(const Strings& pins) {
  Progress& progress = pull_.term.progress;
  progress.update([&](Status& status) { status.behind = pins.size(); });
  std::atomic<size_t> next = 0;
  string failure;  // under the lock of `progress`
  const auto work = [&] {
    for (size_t i = next++; i < pins.size(); i = next++) {
      try {
        fetch_blob(pins[i]);
        progress.update([](Status& status) { --status.behind; });
      } catch (const std::exception& error) {
        progress.update(
            [&](Status&) { failure = "cannot copy the blob " + digest_in(pins[i]) + ": " + error.what(); });
      }
    }
  };
  std::vector<std::jthread> workers;
  while (workers.size() < std::min(pins.size(), kFetchesAtOnce)) workers.emplace_back(work);
  workers.clear();
  if (!failure.empty()) throw Error(Code::kUnavailable, failure);
}

void SetWriter::fetch_blob(const string& key) {
  const string digest = digest_in(key), pin = pin_name(key);
  // Only a blob that the mirror has already: by naming a digest, a source must not get to pin any other.
  const aspen::Result<aspen::BlobInfo> local = catalog_.node.blob_stat(digest).result();
  const auto mirrored = [&](const string& name) { return pin_within(catalog_, subject_, name).has_value(); };
  if (local && std::ranges::any_of(local->pins, mirrored)) {
    catalog_.wait(catalog_.node.blob_pin(digest, pin, {.ttl = kFetchedPinTime}));
    return;
  }
  const aspen::BlobReader reader = catalog_.wait(pull_.remote.blob_open(digest));
  const uint64_t size = catalog_.wait(reader.info()).size;
  const aspen::BlobWriter writer =
      catalog_.wait(catalog_.node.blob_create({.pin = pin, .ttl = kFetchedPinTime}));
  for (uint64_t offset = 0; offset < size; offset += kMiB) {
    const string part = catalog_.wait(reader.read(offset, kMiB, {1min}));
    pull_.term.progress.received(part.size());
    catalog_.wait(writer.write(part, {1min}));
  }
  const string stored = catalog_.wait(writer.finish({1min})).digest;
  if (stored == digest) return;
  catalog_.wait(catalog_.node.blob_unpin(stored, pin));
  throw Error(Code::kCorrupt, "the source sent other content");
}

}  // namespace mirror
