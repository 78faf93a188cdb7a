// Moves artifacts between checkouts and blobs. The program tar writes and reads the archives.
#pragma once

#include "layers/ci/artifact_paths.hpp"
#include "layers/ci/folder.hpp"
#include "layers/ci/ledger.hpp"

namespace ci {

// False under the defaults with which only a step that passes has artifacts.
bool keeps_all_artifacts(const aspen::Node& node);
// Whether the cluster's version allows them.
bool can_store_archives(const aspen::Node& node, const std::stop_token& stop);

// These store what find_artifacts has found in the folder's `work`, with a pin of the run that expires.
Artifact upload_file(const Ledger& ledger, uint64_t run, const Folder& folder, const string& path,
                     const std::stop_token& stop);
Artifact upload_archive(const Ledger& ledger, uint64_t run, const Folder& folder, const string& path,
                        const std::set<string>& entries, const std::stop_token& stop);

// Writes its files into the folder's `work`. They replace whatever is in the way, and no link is followed.
// It leaves out the paths for which `outdated` is true.
void place_artifact(const Ledger& ledger, uint64_t run, const Artifact& artifact, const Folder& folder,
                    const std::stop_token& stop, const std::function<bool(const string&)>& outdated = {});

// A file that a step has kept, or a folder as a tar archive. It does not matter which of them are stored in
// an archive: what is not stored as it is asked for is put together in a temporary folder.
class Download {
 public:
  // Throws kNotFound.
  Download(const Ledger& ledger, uint64_t run, const string& step, const string& path, std::stop_token stop);

  bool passed() const { return passed_; }
  bool executable() const { return stored_.executable; }
  void read(const std::function<void(string_view)>& sink) const;

 private:
  const Ledger& ledger_;
  const std::stop_token stop_;
  uint64_t run_ = 0;
  bool passed_ = false;
  Artifact stored_;
  std::optional<Folder> folder_;
  layers::Fd file_;  // in the folder
};

}  // namespace ci
