#include "core/kv_service/empty_objects.h"

#include <numeric>

#include "core/base/mutant.h"
#include "core/kv_service/store_use.h"
#include "core/module/object_name.h"
#include "core/module/steps/step_kind.h"

namespace aspen::node {
namespace {

constexpr uint32_t kObjectsPerLook = 500;

bool is_in_the_way(uint64_t empty_bytes, uint64_t used, uint64_t most) {
  return most != 0 && used >= most / 2 && empty_bytes >= most / 16;
}

}  // namespace

bool EmptyObjects::should_go(const kv::KeyRecord& header, uint64_t bytes) {
  const uint64_t changed = header.record.mod_revision;
  current_.oldest = std::min(current_.oldest, changed);
  ++current_.count;
  current_.bytes += bytes;
  bool is_short = is_crowded_;
  for (const kv::Quota& quota :
       replica_.quotas_over(module::ObjectName(BytesView(header.key).substr(1)).name)) {
    current_.bytes_by_quota[quota.prefix] += bytes;
    is_short |= is_in_the_way(last_.bytes_by_quota[quota.prefix], quota.total_bytes(), quota.bytes_max);
  }
  return is_short && changed <= std::midpoint(last_.oldest, last_.revision) &&
         !ASPEN_MUTANT("steps-empty-objects-stay");
}

Result<std::vector<kv::Op>> EmptyObjects::next() {
  const Bytes first = coord::header_key({});
  std::vector<kv::Op> deletions;
  if (cursor_.empty()) {
    if (last_.revision == replica_.machine().applied()) return deletions;
    last_ = std::exchange(current_, {replica_.machine().applied()});
    is_crowded_ = last_.count > kKeptMax ||
                  is_in_the_way(last_.bytes, objects_bytes(replica_), replica_.object_capacity_bytes());
    cursor_ = first;
  }
  ASPEN_TRY(const kv::RangeReply page,
            replica_.machine().range({cursor_, prefix_end(first), kObjectsPerLook}, kv::Keyspace::system));
  cursor_ = page.more ? page.continuation : Bytes();
  const coord::Object::Space space{objects_bytes(replica_), replica_.object_capacity_bytes()};
  for (const kv::KeyRecord& row : page.entries) {
    ASPEN_TRY(const coord::Header header, codec::decode<coord::Header>(row.record.value, "object"));
    const coord::StepKind* kind = coord::find_kind(replica_.schema(), header.kind);
    const bool may_shrink = kind != nullptr && kind->rules.shrink != nullptr && space.capacity != 0;
    if (const auto body = may_shrink ? kind->rules.shrink(header.state, space) : std::nullopt) {
      deletions.push_back(coord::to_op({.kind = header.kind, .name = row.key.substr(1), .body = *body}));
      cursor_ = row.key + '\0';  // one such step fills an entry
      break;
    }
    if (header.claims > 0 || header.due != 0 || kind == nullptr || kind->rules.is_empty == nullptr ||
        !kind->rules.is_empty(header.state))
      continue;
    if (!should_go(row, header.bytes + row.key.size() + header.state.size() + kv::kRowOverheadBytes))
      continue;
    const coord::Step erase{
        .kind = header.kind, .name = row.key.substr(1), .action = coord::Step::Action::erase};
    const kv::Transaction if_unchanged{{kv::mod_revision_is(row.key, row.record.mod_revision)},
                                       {coord::to_op(erase)}};
    deletions.push_back({.kind = kv::Op::Kind::transaction, .nested = {if_unchanged}});
  }
  return deletions;
}

}  // namespace aspen::node
