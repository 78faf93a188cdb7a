#include "layers/secrets/view.hpp"

#include "layers/secrets/stamp.hpp"
#include "layers/support/basics.hpp"

namespace secrets {
namespace {

constexpr size_t kCacheBytesMax = size_t{64} << 20U;
constexpr size_t kCacheItemBytes = 512;

}  // namespace

std::optional<Cache::Item> Cache::find(const string& key) {
  const std::lock_guard lock(mutex_);
  const auto found = items_.find(key);
  return found == items_.end() ? std::nullopt : std::optional(found->second);
}

void Cache::add(const string& key, const Item& item, size_t bytes) {
  const std::lock_guard lock(mutex_);
  if (bytes_ > kCacheBytesMax) items_.clear(), bytes_ = 0;
  if (items_.emplace(key, item).second) bytes_ += key.size() + bytes + kCacheItemBytes;
}

aspen::Duration View::timeout() const {
  if (deadline_ == nullptr) throw MustWait();
  return deadline_->left();
}

uint64_t View::version_floor() const {
  const uint64_t floor = keyring().version_floor_at(snapshot_.revision);
  return floor != 0 ? floor : read_version_floor(node_, place_, keyring(), timeout());
}

uint64_t View::floor_of_new_version() {
  const uint64_t floor = version_floor();
  stamps_ = floor == 0;
  return floor;
}

Json View::opened(const string& key, const string& value) const {
  const std::optional<string> text = snapshot_.cache->keyring->open_row(key, value);
  if (!text) {
    fail(Code::kCorrupt,
         "the key `" + layers::display(place_.rows() + key) + "` is damaged or forged; restore or delete it");
  }
  return Json::parse(*text);
}

Row View::get(const string& key) {
  std::optional<Cache::Item> item = snapshot_.cache->find(key);
  if (!item) {
    const std::optional<aspen::Entry> entry =
        node_.kv_get(place_.rows() + key, {.timeout = timeout(), .revision = snapshot_.revision}).get();
    item.emplace();
    if (entry) *item = {std::make_shared<const Json>(opened(key, entry->value)), entry->mod_revision};
    snapshot_.cache->add(key, *item, entry ? entry->value.size() : 0);
  }
  if (deadline_ != nullptr) read_.emplace_back(key, item->revision);
  return item->row;
}

aspen::Strings View::keys(const string& start, const string& end, size_t limit) {
  const string rows = place_.rows();
  aspen::Strings found;
  if (start >= end) return found;
  const aspen::RangeOptions range{.timeout = timeout(),
                                  .start = rows + start,
                                  .end = rows + end,
                                  .limit = limit,
                                  .keys_only = true,
                                  .revision = snapshot_.revision};
  for (const aspen::Entry& entry : node_.kv_scan(range)) {
    found.push_back(entry.key.substr(rows.size()));
    if (found.size() == limit) break;
  }
  return found;
}

void View::scan(const string& start, const string& end,
                const std::function<void(const string&, const Json&)>& visit) {
  const string rows = place_.rows();
  const aspen::RangeOptions range{
      .timeout = timeout(), .start = rows + start, .end = rows + end, .revision = snapshot_.revision};
  for (const aspen::Entry& entry : node_.kv_scan(range)) {
    const string key = entry.key.substr(rows.size());
    visit(key, opened(key, entry.value));
  }
}

void View::put_uncached(const string& key, const Json& row) {
  if (deadline_ == nullptr) throw MustWait();
  changes_.push_back({key, snapshot_.cache->keyring->seal_row(key, row.dump())});
}

void View::erase_uncached(const string& key) {
  if (deadline_ == nullptr) throw MustWait();
  changes_.push_back({key});
}

void View::put(const string& key, const Json& row) {
  put_uncached(key, row);
  invalidates_ = true;
}

void View::erase(const string& key) {
  erase_uncached(key);
  invalidates_ = true;
}

void View::erase_range(const string& start, const string& end) {
  erase(start);
  changes_.back().end = end;
}

bool View::commit() {
  using aspen::If;
  const string rows = place_.rows();
  aspen::Batch batch;
  batch.check(place_.vault_key(), If::revision(snapshot_.cache->vault_revision));
  for (const auto& [key, revision] : read_)
    batch.check(rows + key, revision == 0 ? If::absent() : If::revision(revision));
  bool puts = false;
  for (const Change& change : changes_) {
    if (!change.value.empty()) {
      batch.put(rows + change.key, change.value);
      puts = true;
    } else if (change.end.empty()) {
      batch.erase(rows + change.key);
    } else {
      batch.erase_range(rows + change.key, rows + change.end);
    }
  }
  if (stamps_) add_stamp(batch, place_, keyring().create_revision());
  if (invalidates_)
    puts ? batch.put(place_.changed_key(), layers::random_hex(16)) : batch.erase(place_.changed_key());
  if (!node_.kv_apply(batch, {.timeout = timeout()}).get().succeeded) return false;
  if (!afterwards_.key.empty()) {
    aspen::Batch later;
    later.check(place_.vault_key(), If::revision(snapshot_.cache->vault_revision));
    for (const auto& [key, revision] : read_) {
      if (key == afterwards_.key) later.check(rows + key, If::revision(revision));
    }
    later.put(rows + afterwards_.key, afterwards_.value);
    later.put(place_.changed_key(), layers::random_hex(16));
    static_cast<void>(node_.kv_apply(later, {.timeout = timeout() / 4}).result());
  }
  for (const string& prefix : sweeps_)
    node_.kv_delete_range(rows + prefix, end_of(rows + prefix), {.timeout = 60s}).get();
  return true;
}

}  // namespace secrets
