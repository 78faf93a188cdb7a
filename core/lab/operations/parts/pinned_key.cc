// An item is a key that names a blob. One transaction writes the key and pins the blob, and one removes both.
// Odd items are in a named store.
#include "core/crypto/store_name.h"
#include "core/lab/operations/part.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/blob/store_pin.h"

namespace aspen::lab::operations {
namespace {

constexpr const char* kPinnedKeys = "~pinned/";

std::string pin_of_key(Item item) {
  return fmt::format("key/{}", item);
}

Bytes blob_of_key(Item item) {
  return blob_content(pin_of_key(item), 100);
}

std::string store_of_key(Item item) {
  return item % 2 == 1 ? kItemStore : "";
}

rt::Task<Result<>> write_with_pin(rt::Cx& cx, Visit at, Item item, bool remove) {
  ASPEN_CO_TRY(const kv::Op pin,
               blob::pin_op(blob_digest(blob_of_key(item)), {.pin = pin_of_key(item), .remove = remove}));
  kv::Op key{.kind = kv::Op::Kind::erase, .key = kPinnedKeys + item_text(item)};
  if (!remove) key = {.key = key.key, .value = item_text(item)};
  node::StoreClient store{.router = &at.router()};
  if (!store_of_key(item).empty()) {
    ASPEN_CO_TRY(store, co_await open_store(cx, at, kItemStore));
  }
  ASPEN_CO_CHECK(co_await store.router->write(cx, {.transaction = {.then = {key, pin}}}));
  co_return Result<>();
}

// The put's own pin expires, so only the transaction's keeps the blob.
rt::Task<Result<>> add_pinned_key(rt::Cx& cx, Visit at, Item item) {
  const blob::PutOptions options{
      .replicas = blob_replicas_of(*at.world), .pin = pin_of_key(item), .ttl = 2 * kSecond};
  ASPEN_CO_CHECK(co_await module_at<blob::Blobs>(at).put(cx, blob_of_key(item), options));
  co_return co_await write_with_pin(cx, at, item, false);
}

rt::Task<Result<>> remove_pinned_key(rt::Cx& cx, Visit at, Item item) {
  return write_with_pin(cx, at, item, true);
}

rt::Task<Result<Items>> audit_pinned_keys(rt::Cx& cx, Visit at) {
  std::set<std::string> pins;
  for (std::string after;;) {
    ASPEN_CO_TRY(const std::vector<blob::Info> page, co_await module_at<blob::Blobs>(at).list(cx, after));
    if (page.empty()) break;
    after = page.back().digest;
    for (const blob::Info& info : page) {
      for (const std::string& pin : info.pins) {
        const auto [name, store] = crypto::split_store(pin);
        pins.insert(crypto::name_in_store(store, blob::held_name(name).value_or(name)));
      }
    }
  }
  ASPEN_CO_TRY(auto keys, co_await read_keys(cx, at, kPinnedKeys));
  ASPEN_CO_TRY(const node::StoreClient store, co_await open_store(cx, at, kItemStore));
  ASPEN_CO_TRY(const auto in_store, co_await read_store_keys(cx, store, kPinnedKeys));
  keys.insert(keys.end(), in_store.begin(), in_store.end());
  Items items;
  for (const kv::KeyRecord& key : keys) {
    const Item item = parse_items(key.record.value).at(0);
    if (!pins.contains(crypto::name_in_store(store_of_key(item), pin_of_key(item))))
      co_return fail(Code::INTERNAL, "key {} names a blob without its pin", item);
    items.push_back(item);
  }
  co_return items;
}

}  // namespace

const Part kPinnedKeyPart{
    .name = "pinned keys", .add = add_pinned_key, .remove = remove_pinned_key, .audit = audit_pinned_keys};

}  // namespace aspen::lab::operations
