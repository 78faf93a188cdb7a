#include "core/module/steps/object.h"

#include "core/kv/extension.h"
#include "core/kv/limits.h"
#include "core/kv/range_read.h"
#include "core/module/object_name.h"
#include "core/module/steps/limits.h"
#include "core/module/steps/sizes.h"
#include "core/module/system_store.h"

namespace aspen::coord {
namespace {

// A failed read is this member's fault, and must not become the command's reply.
template <typename T>
Result<T> from_store(kv::StepContext& context, Result<T> result) {
  if (!result && !context.revision.refused()) context.store_failure = result.error();
  return result;
}

}  // namespace

void charge_object(BytesView key, BytesView value, std::vector<kv::Charge>& charges) {
  const Header header = codec::decode<Header>(value, "object").value_or(Header{});
  kv::UseKind kind = kv::UseKind::coordination;
  if (header.kind >= Kind::map && header.kind <= Kind::priority_queue) kind = kv::UseKind::collections;
  if (header.kind == Kind::queue) kind = kv::UseKind::queues;
  if (header.kind == Kind::job_board) kind = kv::UseKind::jobs;
  // What is refused depends on the step.
  charges.push_back({{Bytes(module::ObjectName(key.substr(1)).name)},
                     kind,
                     header.bytes + row_bytes(key, header.state.size()),
                     1,
                     kv::Refusal::never});
}

WallNs Object::now() const {
  return context_.now;
}

uint64_t Object::index() const {
  return context_.revision.index();
}

uint32_t Object::cluster_version() const {
  return context_.cluster_version;
}

Result<std::optional<Bytes>> Object::get(BytesView key) {
  ASPEN_TRY(const kv::Found found, from_store(context_, context_.revision.find(key)));
  if (!found.exists()) return std::nullopt;
  return Bytes(found.value());
}

Result<> Object::put(BytesView key, BytesView value) {
  ASPEN_CHECK(kv::validate_key(key));
  if (value.size() > limits::kValueBytesMax) {
    return fail(Code::LIMIT_EXCEEDED, "value is {} bytes; at most {}", value.size(), limits::kValueBytesMax);
  }
  ASPEN_TRY(kv::Found found, from_store(context_, context_.revision.find(key)));
  const uint64_t before = found.exists() ? row_bytes(key, found.value_size) : 0;
  ASPEN_CHECK(context_.revision.put(key, std::move(found), value, 0));
  header_.bytes = header_.bytes - before + row_bytes(key, value.size());
  return {};
}

Result<> Object::erase(BytesView key) {
  ASPEN_TRY(kv::Found found, from_store(context_, context_.revision.find(key)));
  const uint64_t before = found.exists() ? row_bytes(key, found.value_size) : 0;
  ASPEN_CHECK(context_.revision.erase(key, std::move(found)));
  header_.bytes -= before;
  return {};
}

size_t Object::changed_rows() const {
  return context_.revision.count_changes();
}

Result<std::vector<kv::KeyRecord>> Object::scan(Bytes start, Bytes end, uint32_t limit, bool reverse) {
  // Not kv::read_range, which looks for one more row and may pass many tombstones for it.
  kv::RecordsAt records(context_.revision.rows(), context_.revision.generation(),
                        {.start = std::move(start), .end = std::move(end), .reverse = reverse}, {});
  std::vector<kv::KeyRecord> rows;
  for (size_t bytes = 0; rows.size() < limit && bytes < limits::kRangeBytesMax;) {
    ASPEN_TRY(std::optional<kv::KeyRecord> row, from_store(context_, records.next()));
    if (!row) break;
    bytes += row->key.size() + row->record.value.size();
    rows.push_back(*std::move(row));
  }
  return rows;
}

bool Object::over_quota() const {
  return std::ranges::any_of(context_.revision.quotas().over(module::ObjectName(name_).name),
                             [](const kv::Quota& quota) { return !quota.check_bytes(1); });
}

Result<std::optional<Object::Space>> Object::space() {
  if (context_.objects_bytes_max == 0 || context_.objects_bytes_max == INT64_MAX) return std::nullopt;
  ASPEN_TRY(const std::optional<Bytes> all, get(stored_bytes_key()));
  return Space{from_sortable(all.value_or("")) - stored_bytes(stored_) + stored_bytes(header_),
               context_.objects_bytes_max};
}

uint64_t Object::capacity() const {
  if (cluster_version() < kv::kClusterVersionKeptWork) return 0;
  return context_.objects_bytes_max != 0 ? context_.objects_bytes_max : kUnstatedCapacity;
}

void Object::signal(Bytes key) {
  context_.signals.push_back(std::move(key));
}

Result<bool> Object::alive(kv::LeaseId lease) {
  const kv::Revision& revision = context_.revision;
  ASPEN_TRY(const store::RowPtr row,
            from_store(context_, revision.rows().find(kv::layout::lease_key(revision.generation(), lease))));
  if (!row) return false;
  ASPEN_TRY(const kv::layout::LeaseRow found, from_store(context_, kv::layout::decode_lease(row->value())));
  return kv::is_step_lease(found.prefix, kv::Keyspace::system);
}

Result<std::optional<Claim>> Object::find(ClaimId id) {
  ASPEN_TRY(const std::optional<Bytes> row, get(claim_key(id, name_)));
  if (!row) return std::nullopt;
  ASPEN_TRY(Claim claim, codec::decode<Claim>(*row, "claim"));
  return claim;
}

Result<Claim> Object::make_claim(ClaimId id) {
  ASPEN_TRY(const bool lives, alive(id.lease));
  if (!lives) return fail(code::FENCED, "the lease for {} has expired; try again", describe(kind(), name_));
  if (header_.claims >= kClaimsMax) {
    return fail(Code::LIMIT_EXCEEDED, "{} has {} holders and waiters, which is the limit",
                describe(kind(), name_), kClaimsMax);
  }
  ++header_.claims;
  return Claim{.id = id, .position = index()};
}

Bytes Object::line_key(uint64_t position, ClaimId id) const {
  return module::system_key(module::Area::coord_line, name_) + '\0' + 'w' + sortable(position) +
         sortable(id.lease) + sortable(id.number);
}

Result<> Object::wait(ClaimId id, Bytes request) {
  ASPEN_TRY(const std::optional<Claim> known, find(id));
  if (known) return fail(Code::INVALID_ARGUMENT, "{} is claimed twice", describe(kind(), name_));
  ASPEN_TRY(Claim claim, make_claim(id));
  claim.waiting = true;
  claim.data = std::move(request);
  if (header_.waiters++ == 0) header_.front = claim.position;
  const Bytes row = codec::encode(claim);
  ASPEN_CHECK(put(line_key(claim.position, id), row));
  return put(claim_key(id, name_), row);
}

Result<> Object::leave_line(const Claim& claim) {
  if (!claim.waiting) return {};
  if (--header_.waiters == 0) header_.front = 0;
  context_.signals.push_back(claim_key(claim.id, name_));
  return erase(line_key(claim.position, claim.id));
}

Result<> Object::grant(ClaimId id, Bytes outcome, bool provisional) {
  ASPEN_TRY(std::optional<Claim> claim, find(id));
  if (!claim) {
    ASPEN_TRY(claim, make_claim(id));
  }
  ASPEN_CHECK(leave_line(*claim));
  return put(claim_key(id, name_),
             codec::encode(Claim{id, claim->position, false, std::move(outcome), provisional}));
}

Result<> Object::remove(ClaimId id) {
  ASPEN_TRY(const std::optional<Claim> claim, find(id));
  if (!claim) return {};
  ASPEN_CHECK(leave_line(*claim));
  --header_.claims;
  return erase(claim_key(id, name_));
}

Result<std::vector<Claim>> Object::line(uint32_t limit) {
  std::vector<Claim> claims;
  if (header_.waiters == 0) return claims;
  limit = static_cast<uint32_t>(std::min<uint64_t>(limit, header_.waiters));
  ASPEN_TRY(const auto rows, scan(line_key(header_.front, {}), line_key(UINT64_MAX, {}), limit));
  for (const kv::KeyRecord& row : rows) {
    ASPEN_TRY(claims.emplace_back(), codec::decode<Claim>(row.record.value, "claim"));
  }
  if (!claims.empty()) header_.front = claims.front().position;
  return claims;
}

Result<std::optional<Claim>> Object::first_waiter() {
  ASPEN_TRY(std::vector<Claim> first, line(1));
  if (first.empty()) return std::nullopt;
  ASPEN_TRY(const bool lives, alive(first.front().id.lease));
  if (!lives) return std::nullopt;
  return std::move(first.front());
}

Result<> Object::load(Kind kind) {
  stored_.kind = kind;
  ASPEN_TRY(const std::optional<Bytes> row, get(header_key(name_)));
  if (row) {
    ASPEN_TRY(stored_, codec::decode<Header>(*row, "object"));
  }
  header_ = stored_;
  return {};
}

uint64_t Object::stored_bytes(const Header& header) const {
  return coord::stored_bytes(name_, header);
}

Result<> Object::update_total() {
  const uint64_t before = stored_bytes(stored_), after = stored_bytes(header_);
  if (before == after) return {};
  Object shared(context_, {});
  ASPEN_TRY(const std::optional<Bytes> row, shared.get(stored_bytes_key()));
  const uint64_t all = from_sortable(row.value_or("")) - before + after;
  if (after > before) grown_to_ = {after, all};
  return all == 0 ? shared.erase(stored_bytes_key()) : shared.put(stored_bytes_key(), sortable(all));
}

Result<> Object::save() {
  if (header_ == stored_) return {};
  ASPEN_CHECK(update_total());
  Object shared(context_, {});  // these rows are not part of Header::bytes
  if (header_.due != stored_.due) {
    if (stored_.due != 0) ASPEN_CHECK(shared.erase(timer_key(stored_.due, name_)));
    if (header_.due != 0) ASPEN_CHECK(shared.put(timer_key(header_.due, name_), {}));
    context_.signals.emplace_back();
  }
  if (header_ == Header{.kind = header_.kind}) return shared.erase(header_key(name_));
  return shared.put(header_key(name_), codec::encode(header_));
}

}  // namespace aspen::coord
