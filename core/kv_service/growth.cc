#include "core/kv_service/growth.h"

namespace aspen::node {
namespace {

bool put_manages(const module::Schema& schema, const kv::Op& put, const kv::StateMachine& machine) {
  const module::AreaRule* area = schema.area_of(put.key);
  const module::OnFullDisk rule = area != nullptr ? area->on_full_disk(put) : module::OnFullDisk::refused;
  if (rule != module::OnFullDisk::rewritten) return rule == module::OnFullDisk::accepted;
  const Result<kv::GetReply> row = machine.get({.key = put.key}, kv::Keyspace::system);
  return row && row->record && put.value.size() <= row->record->value.size() + kRewriteGrowthBytesMax;
}

bool puts_manage(const module::Schema& schema, const kv::Transaction& transaction,
                 const kv::StateMachine& machine) {
  const auto manages = [&](const kv::Op& op) {
    if (op.kind == kv::Op::Kind::put) return put_manages(schema, op, machine);
    return std::ranges::all_of(op.nested,
                               [&](const kv::Transaction& one) { return puts_manage(schema, one, machine); });
  };
  return std::ranges::all_of(transaction.then, manages) &&
         std::ranges::all_of(transaction.otherwise, manages);
}

}  // namespace

bool only_manages(const module::Schema& schema, const kv::Command& command, const kv::StateMachine& machine) {
  return command.kind == kv::Command::Kind::write && command.keyspace == kv::Keyspace::system &&
         puts_manage(schema, command.transaction, machine);
}

}  // namespace aspen::node
