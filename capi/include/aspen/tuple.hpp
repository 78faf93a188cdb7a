// Keys of typed values, which sort as the values do.
//
//   node.kv_put(aspen::pack({"user", 9}), "ada");
//   std::get<int64_t>(aspen::unpack(key)[1]);
#pragma once

#include <array>
#include <variant>

#include "values.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

// Bytes in a tuple, where a std::string is UTF-8 text.
struct Binary {
  std::string data;
  bool operator==(const Binary&) const = default;
};
using Uuid = std::array<uint8_t, 16>;

struct TupleItem;
using Tuple = std::vector<TupleItem>;
// An unpacked integer is a uint64_t only above INT64_MAX.
struct TupleItem
    : std::variant<std::nullptr_t, Binary, std::string, Tuple, int64_t, uint64_t, float, double, bool, Uuid> {
  using variant::variant;
};

namespace detail {

class TupleCodec : public Handle<aspen_tuple_t, aspen_tuple_free> {
 public:
  TupleCodec() : Handle(make()) {}

  void check(int32_t status) const { detail::check(status, aspen_tuple_message(handle())); }

  void add(const Tuple& items) {
    for (const TupleItem& item : items) check(add_item(item));
  }

  // The items from `index` to the end of their tuple.
  Tuple take(size_t& index) const {
    Tuple items;
    aspen_tuple_item_t item;
    while (aspen_tuple_item(handle(), index++, &item) == ASPEN_OK && item.type != ASPEN_TUPLE_END) {
      items.push_back(item.type == ASPEN_TUPLE_BEGIN ? TupleItem(take(index)) : scalar(item));
    }
    return items;
  }

 private:
  static aspen_tuple_t* make() {
    aspen_tuple_t* tuple = nullptr;
    detail::check(aspen_tuple_new(&tuple));
    return tuple;
  }

  int32_t add_item(const TupleItem& item) {
    aspen_tuple_t* tuple = handle();
    if (auto* x = std::get_if<Binary>(&item))
      return aspen_tuple_add_bytes(tuple, x->data.data(), x->data.size());
    if (auto* x = std::get_if<std::string>(&item)) return aspen_tuple_add_text(tuple, x->data(), x->size());
    if (auto* x = std::get_if<int64_t>(&item)) return aspen_tuple_add_int(tuple, *x);
    if (auto* x = std::get_if<uint64_t>(&item)) return aspen_tuple_add_uint(tuple, *x);
    if (auto* x = std::get_if<float>(&item)) return aspen_tuple_add_float(tuple, *x);
    if (auto* x = std::get_if<double>(&item)) return aspen_tuple_add_double(tuple, *x);
    if (auto* x = std::get_if<bool>(&item)) return aspen_tuple_add_bool(tuple, *x);
    if (auto* x = std::get_if<Uuid>(&item)) return aspen_tuple_add_uuid(tuple, x->data());
    const auto* nested = std::get_if<Tuple>(&item);
    if (nested == nullptr) return aspen_tuple_add_null(tuple);
    check(aspen_tuple_begin(tuple));
    add(*nested);
    return aspen_tuple_end(tuple);
  }

  static TupleItem scalar(const aspen_tuple_item_t& item) {
    if (item.type == ASPEN_TUPLE_BYTES) return Binary{to_bytes(item.data, item.size)};
    if (item.type == ASPEN_TUPLE_TEXT) return to_bytes(item.data, item.size);
    if (item.type == ASPEN_TUPLE_INT) return item.int_value;
    if (item.type == ASPEN_TUPLE_UINT) return item.uint_value;
    if (item.type == ASPEN_TUPLE_FLOAT) return static_cast<float>(item.float_value);
    if (item.type == ASPEN_TUPLE_DOUBLE) return item.float_value;
    if (item.type == ASPEN_TUPLE_BOOL) return item.int_value != 0;
    if (item.type != ASPEN_TUPLE_UUID) return nullptr;
    Uuid uuid;
    for (size_t i = 0; i < uuid.size(); ++i) uuid[i] = item.data[i];
    return uuid;
  }
};

}  // namespace detail

// The key: `prefix` and the packed items.
inline std::string pack(const Tuple& items, std::string_view prefix = {}) {
  detail::TupleCodec codec;
  codec.add(items);
  const uint8_t* key = nullptr;
  size_t size = 0;
  codec.check(aspen_tuple_pack(codec.handle(), prefix.data(), prefix.size(), &key, &size));
  return detail::to_bytes(key, size);
}

// The start and the exclusive end of the keys of all tuples that begin with these items and have more.
inline std::pair<std::string, std::string> tuple_range(const Tuple& items, std::string_view prefix = {}) {
  detail::TupleCodec codec;
  codec.add(items);
  const uint8_t *start = nullptr, *end = nullptr;
  size_t start_size = 0, end_size = 0;
  codec.check(
      aspen_tuple_range(codec.handle(), prefix.data(), prefix.size(), &start, &start_size, &end, &end_size));
  return {detail::to_bytes(start, start_size), detail::to_bytes(end, end_size)};
}

inline Tuple unpack(std::string_view key, std::string_view prefix = {}) {
  detail::TupleCodec codec;
  codec.check(
      aspen_tuple_unpack(codec.handle(), prefix.data(), prefix.size(), detail::data(key), key.size()));
  size_t index = 0;
  return codec.take(index);
}

}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
