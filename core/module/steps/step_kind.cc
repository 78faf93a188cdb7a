#include "core/module/steps/step_kind.h"

#include "core/module/object_name.h"

namespace aspen::coord {

Result<> authorize_step(const module::Schema& schema, const crypto::Membership& who, const kv::Op& op) {
  const module::ObjectName object(op.key);
  ASPEN_CHECK(object.authorize(who));
  if (who.is_member()) return {};
  // A step that cannot be decoded is refused later.
  const Result<Step> step = to_step(op);
  const StepKind* kind = step ? find_kind(schema, step->kind) : nullptr;
  return kind != nullptr && kind->permission ? who.require(*kind->permission, object.name) : Result<>();
}

}  // namespace aspen::coord
