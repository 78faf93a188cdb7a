#include "core/kv_service/growth.h"

#include "core/module/system_store.h"

namespace aspen::node {
namespace {

bool put_manages(const kv::Op& put, const kv::StateMachine& machine) {
  using module::Area;
  if (put.key.empty()) return false;
  switch (static_cast<Area>(put.key.front())) {
    // Few and small: one for each daemon or node, or a fixed number.
    case Area::daemon_owner:
    case Area::placement:
    case Area::audit:
      return true;
    // What a daemon needs to finish its logged events and to close: their outcomes, and a small checkpoint.
    case Area::daemon_quarantine:
      return put.key.size() > 24 && put.key.substr(put.key.size() - 25, 17) == Bytes(17, '\0') &&
             put.value.size() <= kSmallRowBytesMax;
    case Area::daemon_checkpoint:
      return put.key.ends_with(Bytes(8, '\0')) && put.value.size() <= kSmallRowBytesMax;
    // Its notes say what is wrong.
    case Area::daemon_record:
      if (put.key.back() == 0) return put.value.size() <= kSmallRowBytesMax;
      [[fallthrough]];
    // One for each object, whose data is elsewhere.
    case Area::blob:
    case Area::event_log:
    case Area::daemon_group: {
      const Result<kv::GetReply> row = machine.get({.key = put.key}, kv::Keyspace::system);
      return row && row->record && put.value.size() <= row->record->value.size() + kRewriteGrowthBytesMax;
    }
    default:
      return false;
  }
}

bool puts_manage(const kv::Transaction& transaction, const kv::StateMachine& machine) {
  const auto manages = [&machine](const kv::Op& op) {
    if (op.kind == kv::Op::Kind::put) return put_manages(op, machine);
    return std::ranges::all_of(op.nested,
                               [&](const kv::Transaction& one) { return puts_manage(one, machine); });
  };
  return std::ranges::all_of(transaction.then, manages) &&
         std::ranges::all_of(transaction.otherwise, manages);
}

}  // namespace

bool only_manages(const kv::Command& command, const kv::StateMachine& machine) {
  return command.kind == kv::Command::Kind::write && command.keyspace == kv::Keyspace::system &&
         puts_manage(command.transaction, machine);
}

}  // namespace aspen::node
