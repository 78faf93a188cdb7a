// `aspen verify` for programs' Raft groups.
#pragma once

#include "core/module/verifier.h"

namespace aspen::copies {

std::unique_ptr<module::Verifier> make_group_verifier();

// Checks the states in the member's folder `name`, and that each program's group among `logs` can start.
Result<> verify_saved_states(module::StoppedMember& member, const std::string& name,
                             const module::LogSpans& logs);

}  // namespace aspen::copies
