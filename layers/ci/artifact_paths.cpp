#include "layers/ci/artifact_paths.hpp"

#include <fnmatch.h>
#include <unistd.h>

#include <filesystem>

#include "layers/ci/pipeline.hpp"

namespace ci {
namespace {

namespace fs = std::filesystem;

// A transaction holds 256 pins.
constexpr size_t kStepArtifactsMax = 250;
constexpr size_t kStepEntriesMax = 250'000;

bool is_real_folder(const fs::path& path) {
  std::error_code ignored;
  return fs::is_directory(fs::symlink_status(path, ignored));
}

// Whether the pattern matches the path, or a folder above it.
bool pattern_covers(const fs::path& pattern, const Strings& names) {
  std::set<size_t> matched{0};  // the numbers of names that the parts so far can match
  for (const fs::path& part : pattern) {
    // Whether [id].js has meant itself depended on the step's files.
    const bool literal = part.string().find('[') != string::npos;
    const auto matches = [&](size_t at) {
      return at < names.size() &&
             (part == names[at] || (!literal && fnmatch(part.c_str(), names[at].c_str(), FNM_PERIOD) == 0));
    };
    std::set<size_t> next;
    for (size_t at : matched) {
      if (part == "**") {
        while (next.insert(at).second && matches(at)) ++at;
      } else if (matches(at)) {
        next.insert(at + 1);
      }
    }
    matched = std::move(next);
  }
  return !matched.empty();
}

// Below a folder, **/* is written to mean all of it. In a shell it would leave out the folder's own dotfiles.
string plain_pattern(const string& written) {
  const string plain = plain_path(written);
  return plain.ends_with("/**/*") ? plain.substr(0, plain.size() - 2) : plain;
}

// The parts before the first one with a wildcard.
string fixed_folder_of(const string& pattern) {
  const size_t slash = pattern.rfind('/', pattern.find_first_of("*?[\\"));
  return slash == pattern.npos ? "" : pattern.substr(0, slash);
}

// What the patterns match in one folder.
struct FolderMatches {
  std::set<string> files;
  std::set<string> entries;  // also folders, links, and files with names that a run cannot list
  bool needs_archive = false;
};

class ArtifactSearch {
 public:
  ArtifactSearch(string root, bool strict) : root_(std::move(root)), strict_(strict) {}

  void add_pattern(const string& written, const string& pattern) {
    const std::set<fs::path> found = matches_of(pattern);
    if (found.empty() && strict_) refuse(written, "is missing, or its folder is a link");
    if (found.empty()) return;
    const bool literal = pattern.empty() || found == std::set{fs::path(root_) / pattern};
    if (literal && !is_real_folder(*found.begin())) {
      // A link that is named by itself would be kept without its content.
      if (!fs::is_regular_file(fs::symlink_status(*found.begin())))
        return refuse(written, "is a link or another special file; name its folder, or copy its content");
      if (require_readable(*found.begin())) named_.insert(pattern);
      return;
    }
    FolderMatches& matches = folders_[literal ? pattern : fixed_folder_of(pattern)];
    for (const fs::path& path : found) add_tree(path, matches);
  }

  FoundArtifacts result() {
    merge_nested_folders();
    for (;;) {
      FoundArtifacts found{named_, {}, problems_};
      FolderMatches* largest = nullptr;
      for (auto& [folder, matches] : folders_) {
        if (matches.needs_archive) continue;
        found.files.insert(matches.files.begin(), matches.files.end());
        if (largest == nullptr || matches.files.size() > largest->files.size()) largest = &matches;
      }
      for (const auto& [folder, matches] : folders_) {
        if (matches.needs_archive) found.archives[(folder.empty() ? "." : folder) + "/"] = matches.entries;
      }
      if (largest == nullptr || found.files.size() + found.archives.size() <= kStepArtifactsMax) return found;
      largest->needs_archive = true;
    }
  }

 private:
  void refuse(const string& path, const string& problem) {
    if (strict_) throw Error(Code::kNotFound, "the artifact " + backquoted(path) + " " + problem);
    problems_.insert(backquoted(path) + " " + problem);
  }

  string inner_path(const fs::path& path) const {
    return path == root_ ? "." : path.string().substr(root_.size() + 1);
  }

  // A step can take the runner's rights to its own files away.
  bool require_readable(const fs::path& path) {
    std::error_code ignored;
    const fs::file_status status = fs::symlink_status(path, ignored);
    if (fs::is_symlink(status) || access(path.c_str(), fs::is_directory(status) ? R_OK | X_OK : R_OK) == 0)
      return true;
    const string cause = std::generic_category().message(errno);
    refuse(inner_path(path), "cannot be read: " + cause);
    return false;
  }

  // Adds what one part of a pattern names in the folder. A name such as [id].js means itself if it exists.
  void add_matches(const fs::path& folder, const string& part, std::set<fs::path>& found) {
    if (!is_real_folder(folder) || !require_readable(folder)) return;
    if (part == "**" && !found.insert(folder).second) return;
    if (std::error_code ignored; part != "**" && fs::exists(fs::symlink_status(folder / part, ignored)))
      return void(found.insert(folder / part));
    for (const fs::directory_entry& entry : fs::directory_iterator(folder)) {
      if (fnmatch(part.c_str(), entry.path().filename().c_str(), FNM_PERIOD) != 0) continue;
      part == "**" ? add_matches(entry.path(), part, found) : void(found.insert(entry.path()));
    }
  }

  std::set<fs::path> matches_of(const string& pattern) {
    std::set<fs::path> found{root_};
    for (const fs::path& part : fs::path(pattern)) {
      for (const fs::path& folder : std::exchange(found, {})) add_matches(folder, part, found);
    }
    return found;
  }

  void add_tree(const fs::path& path, FolderMatches& matches) {
    if (!require_readable(path)) return;
    if (path != root_) add_entry(path, matches);
    if (!is_real_folder(path)) return;
    // Listed first, so that a deep tree holds no descriptors.
    for (const fs::path& inner : std::vector<fs::path>(fs::directory_iterator(path), {}))
      add_tree(inner, matches);
  }

  void add_entry(const fs::path& path, FolderMatches& matches) {
    const string inner = inner_path(path);
    const fs::file_status status = fs::symlink_status(path);
    if (fs::is_other(status)) return refuse(inner, "is a pipe, a socket or a device");
    if (matches.entries.insert(inner).second && ++entries_ > kStepEntriesMax)
      throw Error(Code::kLimitExceeded, "its artifacts have more than 250,000 files; pack them with tar");
    if (fs::is_directory(status)) return;
    matches.files.insert(inner);
    matches.needs_archive = matches.needs_archive || fs::is_symlink(status) || !is_inner_path(inner);
  }

  // So that no file is in two archives.
  void merge_nested_folders() {
    for (auto outer = folders_.begin(); outer != folders_.end(); ++outer) {
      for (auto inner = std::next(outer); inner != folders_.end();) {
        if (!is_within(inner->first, outer->first)) {
          ++inner;
          continue;
        }
        outer->second.files.merge(inner->second.files);
        outer->second.entries.merge(inner->second.entries);
        outer->second.needs_archive |= inner->second.needs_archive;
        inner = folders_.erase(inner);
      }
    }
  }

  const string root_;
  const bool strict_;
  std::set<string> named_;  // the files that a pattern names without a wildcard
  std::map<string, FolderMatches> folders_;
  std::set<string> problems_;
  size_t entries_ = 0;
};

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

bool is_within(const string& path, const string& folder) {
  return folder.empty() || path == folder || path.starts_with(folder + "/");
}

bool patterns_cover(const Strings& patterns, const string& path) {
  const fs::path parts(path);
  const Strings names(parts.begin(), parts.end());
  return std::ranges::any_of(
      patterns, [&](const string& written) { return pattern_covers(plain_pattern(written), names); });
}

FoundArtifacts find_artifacts(const string& root, const Strings& patterns, bool strict, bool whole_folders) {
  ArtifactSearch search(root, strict);
  for (const string& pattern : patterns)
    search.add_pattern(pattern, whole_folders ? plain_pattern(pattern) : plain_path(pattern));
  return search.result();
}

}  // namespace ci
