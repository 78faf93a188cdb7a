// An item is a key.
#include "core/lab/operations/part.h"

namespace aspen::lab::operations {
namespace {

constexpr const char* kItemKeys = "~item/";

rt::Task<Result<>> add_key(rt::Cx& cx, Visit at, Item item) {
  return put_key(cx, at, kItemKeys + item_text(item), item_text(item));
}

rt::Task<Result<>> remove_key(rt::Cx& cx, Visit at, Item item) {
  const kv::Op erase{.kind = kv::Op::Kind::erase, .key = kItemKeys + item_text(item)};
  ASPEN_CO_CHECK(co_await at.router().write(cx, {.transaction = {.then = {erase}}}));
  co_return Result<>();
}

rt::Task<Result<Items>> audit_keys(rt::Cx& cx, Visit at) {
  ASPEN_CO_TRY(const auto keys, co_await read_keys(cx, at, kItemKeys));
  Bytes values;
  for (const kv::KeyRecord& key : keys) values += key.record.value;
  co_return parse_items(values);
}

}  // namespace

const Part kKeysPart{.name = "keys", .add = add_key, .remove = remove_key, .audit = audit_keys};

rt::Task<Result<>> put_key(rt::Cx& cx, Visit at, Bytes key, Bytes value) {
  const kv::Op put{.key = std::move(key), .value = std::move(value)};
  ASPEN_CO_CHECK(co_await at.router().write(cx, {.transaction = {.then = {put}}}));
  co_return Result<>();
}

rt::Task<Result<std::vector<kv::KeyRecord>>> read_keys(rt::Cx& cx, Visit at, Bytes prefix) {
  std::vector<kv::KeyRecord> keys;
  for (kv::RangeRequest request{prefix, prefix_end(prefix)};;) {
    ASPEN_CO_TRY(kv::RangeReply page, co_await at.router().range(cx, request));
    std::ranges::move(page.entries, std::back_inserter(keys));
    if (!page.more) co_return keys;
    request.start = page.continuation;
  }
}

}  // namespace aspen::lab::operations
