#include "core/modules/daemon/placement/edit.h"

namespace aspen::daemon {

using module::Area;
using module::system_key;

Stored parse_record(const kv::Record* row) {
  if (row == nullptr) return {};
  Result<Record> record = codec::decode<Record>(row->value, "daemon record");
  return record ? Stored{std::move(*record), row->create_revision, row->mod_revision} : Stored{};
}

Edit& Edit::expect(Bytes key, uint64_t revision) {
  transaction_.compares.push_back(kv::mod_revision_is(std::move(key), revision));
  return *this;
}

Edit& Edit::put(Bytes key, Bytes value, kv::LeaseId lease) {
  transaction_.then.push_back(
      {.key = std::move(key), .value = std::move(value), .lease = lease, .nested = {}});
  return *this;
}

Edit& Edit::erase(Bytes key) {
  transaction_.then.push_back({.kind = kv::Op::Kind::erase, .key = std::move(key), .nested = {}});
  return *this;
}

Edit& Edit::add(kv::Op step) {
  transaction_.then.push_back(std::move(step));
  return *this;
}

Edit& Edit::update(const std::string& name, const Stored& stored) {
  const Bytes key = system_key(Area::daemon_record, name);
  return expect(key, stored.revision).put(key, codec::encode(stored.record));
}

Edit& Edit::put_notes(const std::string& name, const Notes& notes) {
  return put(system_key(Area::daemon_record, name + kNotesMark), codec::encode(notes));
}

Edit& Edit::release(const std::string& name, Stored stored) {
  stored.record.migration = 0;
  return update(name, stored).erase(system_key(Area::daemon_owner, name));
}

Edit& Edit::remove(const std::string& name, Stored stored) {
  const Bytes key = system_key(Area::daemon_record, name);
  transaction_.compares.push_back(
      {.target = kv::Compare::Target::create_revision, .key = key, .number = stored.life});
  if (!stored.exists()) return *this;
  Record stopping{.kind = stored.record.kind, .phase = Phase::stopping};
  if (stored.record.policy.is_job()) stopping.policy.placement.tags.emplace_back(kJobTag);
  return put(key, codec::encode(stopping)).erase(system_key(Area::daemon_owner, name));
}

rt::Task<Result<uint64_t>> Edit::commit(rt::Cx& cx, module::SystemStore& store) const {
  ASPEN_CO_TRY(const kv::WriteReply reply, co_await store.write(cx, transaction_));
  co_return reply.succeeded ? reply.revision : 0;
}

}  // namespace aspen::daemon
