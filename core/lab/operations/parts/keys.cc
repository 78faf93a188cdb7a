// An item is a key. A quota covers all data, and its use must be that of the rows.
#include "core/kv/extension.h"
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

rt::Task<Result<>> set_quota_of_all(rt::Cx& cx, Visit at) {
  ASPEN_CO_CHECK(co_await at.router().run(
      cx, {.kind = kv::Command::Kind::quota_set, .bytes_max = uint64_t{1} << 40U, .covers_all = true}));
  co_return Result<>();
}

Result<> check_quota_of_all(node::Replica& replica) {
  const kv::StateMachine& machine = replica.machine();
  for (const kv::Quota& quota : replica.quotas_over({})) {
    kv::OtherUse counted;
    for (kv::RangeRequest request;;) {
      ASPEN_TRY(const kv::RangeReply page, machine.range(request, kv::Keyspace::system));
      for (const kv::KeyRecord& row : page.entries) {
        for (const kv::Charge& charge : machine.extension()->charges(row.key, row.record.value)) {
          if (charge.names.empty()) continue;
          counted.kinds.at(std::to_underlying(charge.kind)).bytes += charge.bytes;
          counted.kinds.at(std::to_underlying(charge.kind)).objects += charge.objects;
        }
      }
      if (!page.more) break;
      request.start = page.continuation;
    }
    if (counted.kinds != quota.other->kinds)
      return fail(Code::INTERNAL, "the quota's use is not that of the rows");
  }
  return {};
}

rt::Task<Result<Items>> audit_keys(rt::Cx& cx, Visit at) {
  if (at.engine->replica() != nullptr) ASPEN_CO_CHECK(check_quota_of_all(*at.engine->replica()));
  ASPEN_CO_TRY(const auto keys, co_await read_keys(cx, at, kItemKeys));
  Bytes values;
  for (const kv::KeyRecord& key : keys) values += key.record.value;
  co_return parse_items(values);
}

}  // namespace

const Part kKeysPart{
    .name = "keys", .set_up = set_quota_of_all, .add = add_key, .remove = remove_key, .audit = audit_keys};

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
