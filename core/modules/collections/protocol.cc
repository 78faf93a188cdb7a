#include "core/modules/collections/protocol.h"

#include "core/module/system_store.h"

namespace aspen::collections {
namespace {

constexpr int kFirstObjectKind = std::to_underlying(coord::Kind::map);
static_assert(kFirstObjectKind + std::to_underlying(Kind::priority_queue) ==
              std::to_underlying(coord::Kind::priority_queue));

bool fits_kind(Kind kind, const Write& write) {
  const size_t keys = write.keys.size();
  const size_t values = write.values.size();
  const bool keyed = kind == Kind::map || kind == Kind::set || kind == Kind::priority_queue;
  if ((!keyed && keys > 0) || write.expected.size() > (write.action == Action::swap ? 1 : 0)) return false;
  switch (write.action) {
    case Action::put:
      if (kind == Kind::set) return values == 0;
      return values == (keyed ? keys : 1);
    case Action::remove:
      return keyed && values == 0;
    case Action::swap:
      return (kind == Kind::cell || (kind == Kind::map && keys == 1)) && values <= 1;
    case Action::append:
    case Action::insert:
      return kind == Kind::list;
    case Action::pop:
      if (keys + values > 0) return false;
      return kind == Kind::list ||
             (kind == Kind::priority_queue && (write.number == 0 || write.number == UINT64_MAX));
    case Action::clear:
      return keys + values == 0;
  }
  return false;
}

Result<> add_sizes(const char* what, const std::vector<Bytes>& items, size_t each_max, size_t& total) {
  for (const Bytes& item : items) {
    if (item.size() > each_max)
      return fail(Code::LIMIT_EXCEEDED, "{} is {} bytes; at most {}", what, item.size(), each_max);
    total += item.size();
  }
  if (items.size() <= kBatchItemsMax && total <= kBatchBytesMax) return {};
  return fail(Code::LIMIT_EXCEEDED, "one write takes at most {} items and {} bytes; split it", kBatchItemsMax,
              kBatchBytesMax);
}

}  // namespace

coord::Kind object_kind(Kind kind) {
  return static_cast<coord::Kind>(std::to_underlying(kind) + kFirstObjectKind);
}

Kind collection_kind(coord::Kind kind) {
  return static_cast<Kind>(std::to_underlying(kind) - kFirstObjectKind);
}

Result<> check_write(Kind kind, const Write& write) {
  if (!fits_kind(kind, write)) {
    return fail(Code::INVALID_ARGUMENT,
                "a {} has no action {} with {} keys, {} values and number {}; see aspen_collection_write",
                coord::to_string(object_kind(kind)), std::to_underlying(write.action), write.keys.size(),
                write.values.size(), static_cast<int64_t>(write.number));
  }
  size_t total = 0;
  ASPEN_CHECK(add_sizes("key", write.keys, kKeyBytesMax, total));
  ASPEN_CHECK(add_sizes("value", write.values, kValueBytesMax, total));
  return add_sizes("expected value", write.expected, kValueBytesMax, total);
}

Layout::Layout(Kind of, std::string_view name)
    : kind(of), summary(module::system_key(module::Area::collection, name) + '\0' + static_cast<char>(of)) {}

Item Layout::parse(BytesView row, Bytes value) const {
  constexpr size_t kRankBytes = 16;
  Item parsed{.value = std::move(value)};
  row.remove_prefix(std::min(row.size(), summary.size() + 1));
  if (kind == Kind::priority_queue && row.size() >= kRankBytes) {
    parsed.priority = static_cast<int64_t>(coord::from_sortable(row) ^ kSignBit);
    row.remove_prefix(kRankBytes);
  }
  if (kind != Kind::list) parsed.key = row;
  return parsed;
}

}  // namespace aspen::collections
