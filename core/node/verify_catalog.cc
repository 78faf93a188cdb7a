#include "core/node/verify_catalog.h"

#include "core/modules/blob/catalog.h"
#include "core/modules/stores/catalog.h"

namespace aspen::node {
namespace {

Result<> for_each_row(const kv::StateMachine& machine, module::Area area,
                      const std::function<void(BytesView value)>& take) {
  const module::Span span = module::Span::prefix(area, {});
  for (kv::RangeRequest page{.start = span.start, .end = span.end};;) {
    ASPEN_TRY(const kv::RangeReply rows, machine.range(page, kv::Keyspace::system));
    for (const kv::KeyRecord& row : rows.entries) take(row.record.value);
    if (!rows.more || rows.entries.empty()) return {};
    page.start = rows.entries.back().key + '\0';
  }
}

}  // namespace

Result<ExpectedHoldings> expected_holdings(const kv::StateMachine& machine, const NodeId& member) {
  ExpectedHoldings expected;
  ASPEN_CHECK(for_each_row(machine, module::Area::store, [&](BytesView value) {
    if (const auto entry = codec::decode<stores::Entry>(value, "catalog entry of a store"))
      expected.store_names[entry->id] = entry->name;
  }));
  ASPEN_CHECK(for_each_row(machine, module::Area::blob, [&](BytesView value) {
    const Result<blob::Entry> entry = blob::decode_entry(value);
    if (entry && entry->holders.contains(member)) ++expected.blobs;
  }));
  return expected;
}

}  // namespace aspen::node
