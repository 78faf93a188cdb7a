#include "layers/ci/artifact_paths.hpp"

#include <fnmatch.h>

#include <filesystem>

#include "layers/ci/pipeline.hpp"

namespace ci {
namespace {

namespace fs = std::filesystem;

// A transaction holds 256 pins.
constexpr size_t kStepArtifactsMax = 250;

bool is_real_folder(const fs::path& path) {
  return fs::is_directory(fs::symlink_status(path));
}

// Adds what one part of a pattern names in the folder. A name such as [id].js means itself if it exists.
void add_matches(const fs::path& folder, const string& part, std::set<fs::path>& found) {
  if (!is_real_folder(folder)) return;
  if (part == "**" && !found.insert(folder).second) return;
  if (part != "**" && fs::exists(fs::symlink_status(folder / part))) return void(found.insert(folder / part));
  for (const fs::directory_entry& entry : fs::directory_iterator(folder)) {
    if (fnmatch(part.c_str(), entry.path().filename().c_str(), FNM_PERIOD) != 0) continue;
    part == "**" ? add_matches(entry.path(), part, found) : void(found.insert(entry.path()));
  }
}

std::set<fs::path> matches_of(const string& root, const string& pattern) {
  std::set<fs::path> found{root};
  for (const fs::path& part : fs::path(pattern)) {
    for (const fs::path& folder : std::exchange(found, {})) add_matches(folder, part, found);
  }
  return found;
}

}  // namespace

string plain_path(string_view written) {
  if (written.starts_with("/work/")) written.remove_prefix(6);
  fs::path plain;
  for (const fs::path& part : fs::path(written)) {
    if (!part.empty() && part != ".") plain /= part;
  }
  return plain;
}

bool is_artifact_pattern(string_view written) {
  // Other systems expand these, and here they would fail only after the build.
  for (const char* foreign : {"", "!*", "~/*", "$*", "*${*", "*$CI_*", "*{*,*}*"}) {
    if (fnmatch(foreign, string(written).c_str(), 0) == 0) return false;
  }
  const string plain = plain_path(written);
  return plain.empty() || is_inner_path(plain);
}

std::set<string> find_artifacts(const string& root, const Strings& patterns) {
  std::set<string> paths;
  const auto add = [&](const fs::path& path) {
    if (!is_real_folder(path)) paths.insert(path.string().substr(root.size() + 1));
    if (paths.size() > kStepArtifactsMax)
      throw Error(Code::kLimitExceeded, "it has more than 250 artifacts; pack them with tar");
  };
  for (const string& pattern : patterns) {
    const std::set<fs::path> found = matches_of(root, plain_path(pattern));
    if (found.empty())
      throw Error(Code::kNotFound,
                  "the artifact " + backquoted(pattern) + " is missing, or its folder is a link");
    for (const fs::path& path : found) {
      add(path);
      if (!is_real_folder(path)) continue;
      for (const fs::directory_entry& entry : fs::recursive_directory_iterator(path)) add(entry.path());
    }
  }
  return paths;
}

}  // namespace ci
