#include "core/kv_service/oversight.h"

#include "core/module/steps/step_kind.h"

namespace aspen::node {
namespace {

bool step_only_removes(const module::Schema& schema, const kv::Op& op) {
  const Result<coord::Step> step = coord::to_step(op);
  const coord::StepKind* kind = step ? coord::find_kind(schema, step->kind) : nullptr;
  if (kind == nullptr) return false;
  if (step->action == coord::Step::Action::drop || step->action == coord::Step::Action::erase) return true;
  return step->action == coord::Step::Action::apply && kind->rules.only_removes != nullptr &&
         kind->rules.only_removes(*step);
}

}  // namespace

bool admin_may_list(const module::Schema& schema, const Caller& caller, const Request& request) {
  if (request.kind != RequestKind::range || !caller.ticket->allows(crypto::Permission::admin, {}))
    return false;
  const Result<kv::RangeRequest> range = kv::decode_range_request(BytesView(request.body));
  if (!range) return false;
  if (request.keyspace == kv::Keyspace::user) return range->keys_only;
  const module::AreaRule* area = schema.area_of(range->start);
  return area != nullptr && area->outline != nullptr && !range->keys_only && !range->end.empty() &&
         range->end <= prefix_end(module::system_key(area->area, {}));
}

Result<Bytes> outline_reply(const module::Schema& schema, BytesView reply) {
  ASPEN_TRY(kv::RangeReply page, kv::decode_range_reply(reply));
  for (kv::KeyRecord& row : std::exchange(page.entries, {})) {
    std::optional<Bytes> shown = schema.area_of(row.key)->outline(row.key, row.record.value);
    if (!shown) continue;
    row.record.value = *std::move(shown);
    page.entries.push_back(std::move(row));
  }
  return kv::encode(page);
}

bool admin_may_remove(const module::Schema& schema, const Caller& caller, const kv::Command& command) {
  if (!caller.ticket->allows(crypto::Permission::admin, {})) return false;
  const bool of_users = command.keyspace == kv::Keyspace::user;
  if (command.kind == kv::Command::Kind::lease_revoke) return of_users;
  const auto& [compares, then, otherwise] = command.transaction;
  if (command.kind != kv::Command::Kind::write || !compares.empty() || then.size() != 1 || !otherwise.empty())
    return false;
  const kv::Op& op = then.front();
  if (op.kind == kv::Op::Kind::step) return !of_users && step_only_removes(schema, op);
  return of_users && !op.previous && (op.kind == kv::Op::Kind::erase || op.kind == kv::Op::Kind::erase_range);
}

}  // namespace aspen::node
