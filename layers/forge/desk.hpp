// Where issues and patches are read and written: in the cluster, or in the user's clone.
#pragma once

#include "layers/forge/push.hpp"
#include "layers/forge/thread.hpp"

namespace forge {

// Decides on updates, and writes their commits. It runs again if one of the refs has moved.
using Change = std::function<std::vector<Update>(Threads&)>;

// Applies the updates atomically, and returns the first.
Update change_cluster(const Repository& repository, const Change& change);

// The changes. `under` is kIssues or kPatches.
Update open_thread(Threads& threads, const Signer& signer, const string& under, Json fields);
Update extend_thread(Threads& threads, const Signer& signer, const Thread& thread, Json fields);
// Moves the target branch and marks the patch, and compares the list of maintainers.
std::vector<Update> merge_patch(Threads& threads, const Signer& signer, const Thread& patch);
// Without a name it removes the key.
Update change_maintainer(Threads& threads, const Signer& signer, const string& key,
                         const std::optional<string>& name);

// The setting in which a clone remembers its store.
inline string store_setting(const string& remote) {
  return "remote." + remote + ".aspenStore";
}
// Empty: the default store.
std::optional<string> remembered_store(const Git& git, const string& remote);

// The threads of the clone around the current directory. What the remote had at the last fetch is kept under
// refs/aspen/REMOTE/.
class Clone {
 public:
  explicit Clone(string remote);

  string url() const;
  // The store that the URL names, or else the one that the clone remembers. Throws aspen::UsageError if the
  // command names another.
  std::optional<string> store() const;
  Refs refs() const;
  // Takes in the remote's operations, and joins them with local ones.
  void fetch() const;
  // Sends the local operations of the refs that begin with one of `under`.
  void send(const Strings& under) const;
  void apply(const Update& update) const;

  const Git git = Git::here();

 private:
  string tracking(const string& ref) const { return "refs/aspen/" + remote_ + ref.substr(4); }
  Refs tracked() const;

  const string remote_;
};

}  // namespace forge
