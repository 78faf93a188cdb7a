#include "core/modules/daemon/actors/actor_archive.h"

#include "core/base/buggify.h"
#include "core/base/mutant.h"

namespace aspen::daemon {
namespace {

constexpr size_t kSessionOverheadBytes = 32;
constexpr size_t kReceiptOverheadBytes = 4;

size_t session_bytes(const ActorSession& session) {
  size_t bytes = kSessionOverheadBytes;
  for (const ActorReceipt& receipt : session.receipts)
    bytes += kReceiptOverheadBytes + (receipt.reply ? reply_bytes(*receipt.reply) : 0);
  return bytes;
}

void merge_session(ActorSession& into, ActorSession other) {
  into.floor = std::max(into.floor, other.floor);
  into.stamp = std::max(into.stamp, other.stamp);
  for (ActorReceipt& receipt : other.receipts) {
    if (receipt.sequence >= into.floor &&
        std::ranges::count(into.receipts, receipt.sequence, &ActorReceipt::sequence) == 0)
      into.receipts.push_back(std::move(receipt));
  }
}

}  // namespace

Bytes actor_key_number(uint64_t number) {
  Bytes bytes;
  for (int shift = 56; shift >= 0; shift -= 8) bytes += static_cast<char>(number >> shift);
  return bytes;
}

uint64_t parse_actor_key_number(BytesView eight_bytes) {
  uint64_t number = 0;
  for (const char byte : eight_bytes) number = (number << 8U) | static_cast<uint8_t>(byte);
  return number;
}

Result<> ActorArchive::add(BytesView suffix, const kv::Record& record) {
  if (suffix == kActorHeaderSuffix) {
    ASPEN_TRY(header_, codec::decode<ActorHeader>(record.value, "stored header"));
    header_revision_ = record.mod_revision;
    return {};
  }
  ASPEN_TRY(ArchivedSession session, codec::decode<ArchivedSession>(record.value, "stored session"));
  if (ASPEN_MUTANT("actor-archive-unread")) return {};
  if (sizes_.emplace(session.id, session_bytes(session)).second) added_.push_back(std::move(session));
  return {};
}

void ActorArchive::merge_into(ActorRow& row) {
  if (header_)
    row.horizon =
        row.horizon == header_->covered ? header_->horizon : std::max(row.horizon, header_->horizon);
  if (added_.empty()) return;
  std::vector<ActorSession> sessions = std::exchange(added_, {});
  std::ranges::sort(sessions, {}, [](const ActorSession& one) { return std::pair(one.time, one.id); });
  for (ActorSession& latest : row.sessions) {
    // A host without an archive has begun it again.
    if (const auto older = std::ranges::find(sessions, latest.id, &ActorSession::id);
        older != sessions.end()) {
      merge_session(latest, std::move(*older));
      sessions.erase(older);
      touch(latest.id);
    }
    sessions.push_back(std::move(latest));
  }
  row.sessions = std::move(sessions);
}

bool ActorArchive::records_use(const Terms& terms) const {
  if (!terms.may_grow) return false;
  const bool expires = header_ && header_->expires;
  if (terms.idle_expiry == 0) return expires;
  return !expires || header_->time < terms.now - (terms.idle_expiry / kActorExpirySteps);
}

size_t ActorArchive::bytes() const {
  size_t bytes = 0;
  for (const auto& [id, size] : sizes_) bytes += size;
  return bytes;
}

// The sessions are in the order of their use, so the archived ones come first.
size_t ActorArchive::count_archived(const ActorRow& row, bool may_grow) const {
  const size_t bytes_max = lab_limit("daemon-actor-idle-sessions", kActorIdleSessionsBytesMax, 0);
  size_t count = row.sessions.size();
  for (size_t bytes = 0; count > 0; --count) {
    const ActorSession& session = row.sessions[count - 1];
    if (touched_.contains(session.id)) continue;
    bytes += session_bytes(session);
    if (sizes_.contains(session.id) || (may_grow && bytes > bytes_max)) break;
  }
  return count;
}

Bytes ActorArchive::pack(ActorRow& row, const Bytes& key, const Terms& terms, kv::Transaction& transaction) {
  // A host looks for a header only beside a row with a horizon.
  if (terms.idle_expiry != 0) row.horizon = std::max<WallNs>(row.horizon, 1);
  const auto archived = static_cast<ptrdiff_t>(count_archived(row, terms.may_grow));
  const auto session_key = [&key](uint64_t id) {
    return key + Bytes(kActorSessionSuffix) + actor_key_number(id);
  };
  ActorHeader header{row.horizon, row.horizon, terms.now, terms.idle_expiry != 0};
  std::map<uint64_t, size_t> stale = std::exchange(sizes_, {});
  for (const ActorSession& session : std::span(row.sessions).first(archived)) {
    header.covered = std::max<WallNs>({header.covered, session.stamp, 1});
    const size_t size = session_bytes(session);
    auto before = stale.extract(session.id);
    if (before && before.mapped() == size && !touched_.contains(session.id)) {
      sizes_.insert(std::move(before));
      continue;
    }
    sizes_.emplace(session.id, size);
    transaction.then.push_back(
        {.key = session_key(session.id), .value = codec::encode(ArchivedSession{session}), .nested = {}});
  }
  for (const auto& [id, size] : stale)
    transaction.then.push_back({.kind = kv::Op::Kind::erase, .key = session_key(id), .nested = {}});
  touched_.clear();
  pack_header(header, key + Bytes(kActorHeaderSuffix), terms, transaction);
  if (archived == 0) return codec::encode(row);

  // With these stamps, forgetting a session always changes the stored horizon.
  const auto latest = std::span(row.sessions).subspan(archived);
  for (ActorSession& session : latest)
    session.stamp = std::max(session.stamp, std::min<WallNs>(header.covered, kTimeField.max - 1) + 1);
  std::vector<ActorSession> all = std::exchange(row.sessions, {latest.begin(), latest.end()});
  row.horizon = header.covered;
  Bytes encoded = codec::encode(row);
  row.horizon = header.horizon;
  row.sessions = std::move(all);
  return encoded;
}

void ActorArchive::pack_header(const ActorHeader& header, const Bytes& key, const Terms& terms,
                               kv::Transaction& transaction) {
  if (sizes_.empty() && !header.expires) {
    header_changed_ = std::exchange(header_, {}).has_value();
    if (header_changed_) transaction.then.push_back({.kind = kv::Op::Kind::erase, .key = key, .nested = {}});
    return;
  }
  const bool same =
      header_ ? header_->horizon == header.horizon && header_->covered == header.covered : sizes_.empty();
  if (same && !records_use(terms)) return;
  header_ = header;
  header_changed_ = true;
  transaction.then.push_back({.key = key, .value = codec::encode(header), .nested = {}});
}

}  // namespace aspen::daemon
