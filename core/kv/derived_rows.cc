#include "core/kv/derived_rows.h"

#include <cstring>

#include "core/base/hash.h"
#include "core/kv/indexes.h"
#include "core/kv/quotas.h"
#include "core/kv/range_read.h"

namespace aspen::kv {
namespace {

constexpr uint64_t kRowsBetweenStops = 1000;

// Of a set, whatever the order in which it is told.
struct Sum {
  uint64_t entries = 0;
  uint64_t hashes = 0;

  void add(BytesView entry) {
    const Hash hash = aspen::hash("aspen/kv/index-entry", {entry});
    uint64_t part = 0;
    std::memcpy(&part, hash.data(), sizeof part);
    ++entries;
    hashes += part;
  }
  bool operator==(const Sum&) const = default;
};

class Check {
 public:
  Check(const store::Reader& store, uint32_t generation, const std::function<bool()>& stop)
      : store_(store), generation_(generation), stop_(stop) {}

  Result<std::vector<Error>> run() {
    ASPEN_TRY(quotas_, Quotas::load(store_, generation_));
    ASPEN_TRY(indexes_, Indexes::load(store_, generation_));
    all_ = indexes_.all();
    ASPEN_CHECK(for_each_record(store_, generation_, {}, {},
                                [this](BytesView key, const RecordView& record) -> Result<bool> {
                                  ASPEN_CHECK(go_on());
                                  add(key, record);
                                  return true;
                                }));
    compare_quotas();
    for (const Index& index : all_) {
      if (index.state != Index::State::dropping) ASPEN_CHECK(compare(index));
    }
    return std::move(problems_);
  }

 private:
  Result<> go_on() {
    if (++rows_ % kRowsBetweenStops == 0 && stop_()) return fail(Code::CANCELLED, "the check was cancelled");
    return {};
  }

  void add(BytesView key, const RecordView& record) {
    quotas_.count(key, {static_cast<int64_t>(key.size() + record.value.size()), 1}, usage_);
    for (const Index& index : all_) {
      const bool in =
          index.state == Index::State::ready || (index.state == Index::State::building && key < index.cursor);
      if (!in || !key.starts_with(index.prefix)) continue;
      const std::vector<Bytes> values = indexes_.stored(index.id, key, record.value).values;
      for (const Bytes& value : values) {
        expected_[index.id].add(index_entry(value, key));
      }
    }
  }

  void compare_quotas() {
    for (const Quota& quota : quotas_.all()) {
      const Quotas::Growth& counted = usage_[quota.prefix];
      const auto bytes = static_cast<uint64_t>(counted.bytes), keys = static_cast<uint64_t>(counted.keys);
      if (quota.bytes == bytes && quota.keys == keys) continue;
      problems_.emplace_back(
          Code::CORRUPT,
          fmt::format("the quota of \"{}\" says {} keys and {} bytes, and there are {} and {}; "
                      "remove it and set it again",
                      quota.prefix, quota.keys, quota.bytes, keys, bytes));
    }
  }

  Result<> compare(const Index& index) {
    Sum found;
    const Bytes prefix = layout::index_entry_key(generation_, index.id, {});
    std::unique_ptr<store::Iterator> it = store_.iterate_prefix(prefix);
    for (it->seek(prefix); it->valid() && it->key().starts_with(prefix); it->next()) {
      ASPEN_CHECK(go_on());
      found.add(it->key().substr(prefix.size()));
    }
    ASPEN_CHECK(it->status());
    const Sum& expected = expected_[index.id];
    if (found == expected) return {};
    problems_.emplace_back(
        Code::CORRUPT,
        fmt::format("the index \"{}\" has {} entries, and its records say {}{}; drop it and create it again",
                    index.name, found.entries, expected.entries,
                    found.entries == expected.entries ? " others" : ""));
    return {};
  }

  const store::Reader& store_;
  const uint32_t generation_;
  const std::function<bool()>& stop_;
  Quotas quotas_;
  Indexes indexes_;
  std::vector<Index> all_;
  Quotas::Growths usage_;
  std::map<uint64_t, Sum> expected_;  // by index
  uint64_t rows_ = 0;
  std::vector<Error> problems_;
};

}  // namespace

Result<std::vector<Error>> check_derived_rows(const store::Reader& store, uint32_t generation,
                                              const std::function<bool()>& stop) {
  return Check(store, generation, stop).run();
}

}  // namespace aspen::kv
