#include "layers/ci/artifacts.hpp"

#include <sys/stat.h>

#include <filesystem>

#include "layers/ci/pipeline.hpp"

namespace ci {
namespace {

namespace fs = std::filesystem;

constexpr uint64_t kClusterVersionArchives = 6;
constexpr size_t kArtifactPartBytes = 1 << 20;

void run_tar(const Folder& folder, Strings arguments, string_view input, Code failure,
             const std::stop_token& stop) {
  arguments.insert(arguments.begin(), {"tar", "--file=archive"});
  const layers::Finished done = layers::run(
      {.arguments = arguments, .directory = folder.path(), .clear_environment = true, .package = "tar"},
      {.input = input, .stop = stop});
  if (done.status != 0) throw Error(failure, done.errors.substr(0, done.errors.find('\n')));
}

// Packs the entries of the folder's `work`. Modes are reduced to whether a file is executable.
layers::Fd packed(const Folder& folder, const std::set<string>& entries, Strings options,
                  const std::stop_token& stop) {
  string list;
  for (const string& entry : entries) list += entry + '\0';
  options.insert(options.end(), {"--create", "--directory=work", "--owner=0", "--group=0", "--numeric-owner",
                                 "--mode=a=rX,u+w,a-s", "--hard-dereference", "--null", "--files-from=-"});
  run_tar(folder, options, list, Code::kRemoteError, stop);  // as for a step, which may have hidden a file
  return folder.open("archive");
}

bool is_executable(const layers::Fd& file) {
  struct stat found = {};
  return fstat(file.get(), &found) == 0 && (found.st_mode & S_IXUSR) != 0;
}

Artifact uploaded(const Ledger& ledger, uint64_t run, const layers::Fd& file, const string& path,
                  const std::stop_token& stop) {
  if (!file) throw Error(Code::kNotFound, "the artifact " + backquoted(path) + " cannot be read");
  const aspen::BlobWriter writer = ledger.node.blob_create({.pin = ledger.pin(run), .ttl = 25h}).get(stop);
  for (string part; !(part = read_up_to(file.get(), kArtifactPartBytes)).empty();)
    writer.write(part).get(stop);
  const aspen::BlobInfo blob = writer.finish().get(stop);
  return {path, blob.digest, blob.size, is_executable(file)};
}

void remove_outdated(const fs::path& root, const fs::path& inner,
                     const std::function<bool(const string&)>& outdated) {
  for (const fs::path& entry : std::vector<fs::path>(fs::directory_iterator(root / inner), {})) {
    if (outdated(inner / entry.filename())) {
      fs::remove_all(entry);
    } else if (fs::is_directory(fs::symlink_status(entry))) {
      remove_outdated(root, inner / entry.filename(), outdated);
    }
  }
}

// A link in the last part is an entry itself.
bool has_entry(const Folder& folder, const string& path) {
  fs::path at = folder.path() + "/work";
  for (const fs::path& part : fs::path(path)) {
    if (!fs::is_directory(fs::symlink_status(at))) return false;
    at /= part;
  }
  return fs::exists(fs::symlink_status(at));
}

}  // namespace

bool keeps_all_artifacts(const aspen::Node& node) {
  return string_view(aspen_node_default(node.handle(), "ci_artifacts")) == "all";
}

bool can_store_archives(const aspen::Node& node, const std::stop_token& stop) {
  const Json status = layers::parse_json(node.status().get(stop)), members = status.at("members");
  // A sole member raises the cluster's version only when the engine needs it.
  const uint64_t version =
      std::max(layers::field<uint64_t>(status, "cluster_version", 0),
               members.size() == 1 ? layers::field<uint64_t>(members[0], "version", 0) : 0);
  if (version == 0) throw Error(Code::kUnavailable, "no member has reported the cluster's version");
  return version >= kClusterVersionArchives;
}

Artifact upload_file(const Ledger& ledger, uint64_t run, const Folder& folder, const string& path,
                     const std::stop_token& stop) {
  return uploaded(ledger, run, folder.open("work/" + path), path, stop);
}

Artifact upload_archive(const Ledger& ledger, uint64_t run, const Folder& folder, const string& path,
                        const std::set<string>& entries, const std::stop_token& stop) {
  if (!can_store_archives(ledger.node, stop)) {
    throw Error(Code::kLimitExceeded,
                "the artifact " + backquoted(path) +
                    " has links, long names or too many files for a cluster version below "
                    "6; pack it with tar, or finish the cluster's upgrade");
  }
  return uploaded(ledger, run, packed(folder, entries, {"--no-recursion"}, stop), path, stop);
}

void place_artifact(const Ledger& ledger, uint64_t run, const Artifact& artifact, const Folder& folder,
                    const std::stop_token& stop, const std::function<bool(const string&)>& outdated) {
  const bool archive = artifact.is_archive();
  if (!archive && !is_inner_path(artifact.path))
    throw Error(Code::kCorrupt, "an artifact's path leaves the checkout");
  if (outdated && outdated(plain_path(artifact.path))) return;
  const layers::Fd file = folder.create(archive ? "archive" : "work/" + artifact.path, artifact.executable);
  const auto write = [&](string_view bytes) {
    if (!layers::write_all(file.get(), bytes)) fail_with_errno("cannot write " + artifact.path);
  };
  ledger.read_artifact(artifact, run, write, stop);
  if (!archive) return;
  // Into an empty folder, because tar would follow the links that are in a checkout.
  const string unpacked = folder.path() + "/unpacked";
  fs::remove_all(unpacked);
  fs::create_directory(unpacked);
  run_tar(folder,
          {"--extract", "--directory=unpacked", "--no-same-owner", "--no-same-permissions", "--touch"}, "",
          Code::kIo, stop);
  fs::remove(folder.path() + "/archive");
  if (outdated) remove_outdated(unpacked, "", outdated);
  folder.merge("unpacked", "work");
}

Download::Download(const Ledger& ledger, uint64_t run, const string& step, const string& path,
                   std::stop_token stop)
    : ledger_(ledger), stop_(std::move(stop)) {
  Run found = ledger.get(run);
  const StepState& state = found.step(step);
  run_ = found.run;
  passed_ = state.state == "passed";
  const string wanted = plain_path(path);
  const auto missing = [&] {
    return Error(Code::kNotFound, "the step " + step + " has no artifact " + backquoted(path) +
                                      "; `aspen ci show` lists them");
  };
  if (!passed_ && !keeps_all_artifacts(ledger.node)) throw missing();
  std::vector<Artifact> parts;
  for (const Artifact& each : state.artifacts) {
    const string place = plain_path(each.path);
    if (is_within(place, wanted) || (each.is_archive() && is_within(wanted, place))) parts.push_back(each);
  }
  if (parts.empty() || (!wanted.empty() && !is_inner_path(wanted))) throw missing();
  for (const Artifact& each : parts) {
    if (plain_path(each.path) != wanted || (each.is_archive() && parts.size() > 1)) continue;
    stored_ = each;
    return;
  }
  const string parent = Folder::prepare("");
  Folder::sweep(parent);
  const Folder& folder = folder_.emplace(parent);
  for (const Artifact& each : parts) place_artifact(ledger, run_, each, folder, stop_);
  if (!has_entry(folder, wanted)) throw missing();
  if (const fs::path entry = folder.path() + "/work/" + wanted; fs::is_symlink(entry)) {
    throw Error(Code::kInvalidArgument, backquoted(path) + " is a link to " +
                                            backquoted(fs::read_symlink(entry).string()) +
                                            "; download that, or its folder");
  }
  file_ = folder.open("work/" + wanted);
  stored_.executable = file_ && is_executable(file_);
  if (file_) return;
  // With the step's time and in order, so that each download gives the same bytes.
  const string time = "--mtime=@" + std::to_string(state.started_ms / 1000);
  file_ = packed(folder, {wanted.empty() ? "." : wanted}, {time, "--sort=name"}, stop_);
}

void Download::read(const std::function<void(string_view)>& sink) const {
  if (!folder_) return ledger_.read_artifact(stored_, run_, sink, stop_);
  for (string part; !(part = read_up_to(file_.get(), kArtifactPartBytes)).empty();) sink(part);
}

}  // namespace ci
