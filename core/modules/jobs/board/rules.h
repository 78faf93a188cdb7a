// A job kind in the state machine. core/modules/jobs is its client.
#pragma once

#include <functional>

#include "core/module/author.h"
#include "core/module/steps/object.h"

namespace aspen::coord {

extern const Rules kJobBoardRules;

namespace board {
extern const Mending kMending;
}

// Whether the step only records successes and asks for more, while no job of its kind is ready or blocked.
bool is_idle_worker_step(const Step& step, const Header& header);
// For StepKind::authorize and StepKind::with_author.
Result<> authorize_dependencies(const crypto::Membership& who, const Step& step);
std::optional<Bytes> job_step_with_author(const Step& step, const std::function<module::Author()>& author);

}  // namespace aspen::coord
