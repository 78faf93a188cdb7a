// Evaluates a Nickel pipeline. Nickel can import any file and use all memory, so it runs in the sandbox.
#pragma once

#include "layers/ci/host.hpp"
#include "layers/ci/pipeline.hpp"
#include "layers/ci/sandbox.hpp"

namespace ci {

// Another host may have it.
struct NickelMissing : PipelineError {
  using PipelineError::PipelineError;
};

// `file` is relative to the sandbox's /work. Throws PipelineError, or kCancelled after `stop`.
Json evaluate_nickel(Sandbox box, const Folder& folder, const string& file, const Host& host,
                     const std::stop_token& stop);

}  // namespace ci
