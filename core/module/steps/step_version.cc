#include "core/module/steps/step_version.h"

#include "core/module/steps/step_kind.h"

namespace aspen::coord {
namespace {

Result<uint32_t> step_version(const module::Schema& schema, const kv::Op& op) {
  if (const module::RowStep* row = schema.row_step(op)) {
    const auto version_of = schema.area_of(op.key)->version_of;
    return std::max(row->cluster_version, version_of != nullptr ? version_of(op) : 0);
  }
  ASPEN_TRY(const Step step, to_step(op));
  const StepKind* kind = find_kind(schema, step.kind);
  if (kind == nullptr) return fail(Code::UNSUPPORTED, "this build has no {}", to_string(step.kind));
  // No default, so that the compiler finds an action without a version.
  switch (step.action) {
    case Step::Action::apply:
      return kind->versions.of_body(step.body);
    case Step::Action::drop:
    case Step::Action::fence:
      return kind->versions.of_kind;
    case Step::Action::erase:
      return kv::kClusterVersionTeams;
  }
  std::unreachable();
}

uint32_t puts_version(const module::Schema& schema, const kv::Transaction& transaction) {
  uint32_t version = 0;
  for (const auto* ops : {&transaction.then, &transaction.otherwise}) {
    for (const kv::Op& op : *ops) {
      for (const kv::Transaction& nested : op.nested)
        version = std::max(version, puts_version(schema, nested));
      const module::AreaRule* area = op.kind == kv::Op::Kind::put ? schema.area_of(op.key) : nullptr;
      if (area != nullptr && area->version_of != nullptr) version = std::max(version, area->version_of(op));
    }
  }
  return version;
}

}  // namespace

Result<uint32_t> version_with_steps(const module::Schema& schema, const kv::Command& command) {
  uint32_t version = kv::version_needed(command);
  if (command.keyspace == kv::Keyspace::system)
    version = std::max(version, puts_version(schema, command.transaction));
  for (const kv::Op* op : kv::steps_of(command.transaction)) {
    const Result<uint32_t> needed = step_version(schema, *op);
    if (!needed) return fail(Code::INVALID_ARGUMENT, "{}", needed.error().message);
    version = std::max(version, *needed);
  }
  return version;
}

}  // namespace aspen::coord
