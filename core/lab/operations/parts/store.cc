// An item is a key of a named store.
#include "core/lab/operations/part.h"
#include "core/lab/workloads/load.h"
#include "core/modules/stores/protocol.h"
#include "core/modules/stores/stores.h"

namespace aspen::lab::operations {
namespace {

rt::Task<Result<>> set_up_store(rt::Cx& cx, Visit at) {
  return create_store(cx, at, kItemStore, replicas_of(*at.world));
}

rt::Task<Result<>> write_in_store(rt::Cx& cx, Visit at, kv::Op op) {
  ASPEN_CO_TRY(const node::StoreClient store, co_await open_store(cx, at, kItemStore));
  ASPEN_CO_CHECK(co_await store.router->write(cx, {.transaction = {.then = {std::move(op)}}}));
  co_return Result<>();
}

rt::Task<Result<>> add_in_store(rt::Cx& cx, Visit at, Item item) {
  return write_in_store(cx, at, {.key = item_text(item)});
}

rt::Task<Result<>> remove_in_store(rt::Cx& cx, Visit at, Item item) {
  return write_in_store(cx, at, {.kind = kv::Op::Kind::erase, .key = item_text(item)});
}

rt::Task<Result<Items>> audit_store(rt::Cx& cx, Visit at) {
  ASPEN_CO_TRY(const node::StoreClient store, co_await open_store(cx, at, kItemStore));
  ASPEN_CO_TRY(const auto all, co_await read_store_keys(cx, store, ""));
  Bytes keys;
  for (const kv::KeyRecord& one : all) {
    if (!one.key.starts_with(kLoadPrefix)) keys += one.key;
  }
  co_return parse_items(keys);
}

rt::Task<Result<>> check_store_copies(rt::Cx& cx, Visit at, Cluster& cluster, Items /*items*/) {
  ASPEN_CO_TRY(const auto all, co_await module_at<stores::Stores>(at).list(cx));
  co_return at.dead() ? Result<>()
                      : check_voters(cluster, stores::Entry{.id = all.at(0).id}.group(), all.at(0).replicas);
}

}  // namespace

const Part kStorePart{.name = "store",
                      .set_up = set_up_store,
                      .add = add_in_store,
                      .remove = remove_in_store,
                      .audit = audit_store,
                      .check_copies = check_store_copies};

rt::Task<Result<>> create_store(rt::Cx& cx, Visit at, std::string name, uint32_t replicas) {
  const Result<> made = co_await module_at<stores::Stores>(at).create(cx, std::move(name), replicas);
  co_return !made && made.error().code == Code::ALREADY_EXISTS ? Result<>() : made;
}

rt::Task<Result<node::StoreClient>> open_store(rt::Cx& cx, Visit at, std::string name) {
  ASPEN_CO_TRY(const auto view, co_await module_at<stores::Stores>(at).open(cx, std::move(name)));
  if (view->ended) co_return std::unexpected(view->why);
  co_return view->client;
}

rt::Task<Result<std::vector<kv::KeyRecord>>> read_store_keys(rt::Cx& cx, node::StoreClient store,
                                                             Bytes start) {
  std::vector<kv::KeyRecord> keys;
  for (kv::RangeRequest request{.start = std::move(start)};;) {
    ASPEN_CO_TRY(kv::RangeReply page, co_await store.router->range(cx, request));
    std::ranges::move(page.entries, std::back_inserter(keys));
    if (!page.more) co_return keys;
    request.start = page.continuation;
  }
}

}  // namespace aspen::lab::operations
