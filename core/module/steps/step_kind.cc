#include "core/module/steps/step_kind.h"

#include "core/module/object_name.h"

namespace aspen::coord {

Result<bool> admit_row_steps(const module::Schema& schema, const crypto::Membership& who,
                             kv::Transaction& transaction) {
  std::map<const module::RowStep*, size_t> counts;
  for (const kv::Op* op : kv::steps_of(transaction)) {
    const module::RowStep* row = schema.row_step(*op);
    if (row == nullptr) continue;
    if (++counts[row] > row->count_max)
      return fail(Code::LIMIT_EXCEEDED, "the transaction has more than {} {}; split it", row->count_max,
                  row->noun);
    ASPEN_CHECK(row->admit(who, const_cast<kv::Op&>(*op)));  // part of `transaction`
  }
  return !counts.empty();
}

Result<> authorize_step(const module::Schema& schema, const crypto::Membership& who, const kv::Op& op) {
  if (schema.row_step(op) != nullptr) return {};
  const module::ObjectName object(op.key);
  ASPEN_CHECK(object.authorize(who));
  if (const std::optional<Step> head = step_head(op); head && head->action == Step::Action::erase)
    return fail(Code::PERMISSION_DENIED,
                "removing an object needs the permission admin, and a write of its own");
  if (who.is_member()) return {};
  // A step that cannot be decoded is refused later.
  const Result<Step> step = to_step(op);
  const StepKind* kind = step ? find_kind(schema, step->kind) : nullptr;
  if (kind != nullptr && kind->authorize != nullptr) ASPEN_CHECK(kind->authorize(who, *step));
  return kind != nullptr && kind->permission ? who.require(*kind->permission, object.name) : Result<>();
}

}  // namespace aspen::coord
