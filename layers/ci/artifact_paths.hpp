// From what a pipeline lists as `artifacts` to the files in a checkout.
#pragma once

#include <set>

#include "layers/ci/common.hpp"

namespace ci {

// Without a leading /work/, empty parts and `.`. The checkout itself is an empty text.
string plain_path(string_view written);
bool is_artifact_pattern(string_view written);
// The paths below `root`. No link is followed. Throws if a glob matches nothing, or there are too many.
std::set<string> find_artifacts(const string& root, const Strings& patterns);

}  // namespace ci
