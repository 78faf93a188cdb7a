// From what a pipeline lists as `artifacts` to the files in a checkout.
//
// Each file is a blob of its own while that is possible. A folder with links, or with too many files, becomes
// one archive.
#pragma once

#include <set>

#include "layers/ci/common.hpp"

namespace ci {

// Paths in the checkout.
struct FoundArtifacts {
  std::set<string> files;
  std::map<string, std::set<string>> archives;  // their entries, by folder: `dist/`, or `./` for the checkout
  std::set<string> problems;                    // of what matches but cannot be kept, each with its path
};

// Without a leading /work/, empty parts and `.`. The checkout itself is an empty text.
string plain_path(string_view written);
bool is_artifact_pattern(string_view written);
// Whether `path` is the folder or is below it. Requires: both are plain.
bool is_within(const string& path, const string& folder);
// Whether one of the patterns would keep a file with this plain path.
bool patterns_cover(const Strings& patterns, const string& path);
// Searches below `root`, and follows no link. Throws if there are too many entries. If `strict`, it also
// throws for a pattern that matches nothing, and for what cannot be kept. Without `whole_folders`,
// `dist/**/*` leaves out the dotfiles of `dist`.
FoundArtifacts find_artifacts(const string& root, const Strings& patterns, bool strict = true,
                              bool whole_folders = true);

}  // namespace ci
