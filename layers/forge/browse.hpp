// What the methods reply and the commands print, as JSON. README.md has the shapes.
#pragma once

#include "layers/forge/thread.hpp"
#include "layers/forge/view.hpp"

namespace forge {

// The `limit` and `after` of a request.
struct Paging {
  Paging() = default;  // everything
  explicit Paging(const Json& request);
  uint64_t offset() const;

  size_t limit = SIZE_MAX / 2;
  string after;
};

Json repository_json(const Repository& repository);
Json repositories_json(const Forge& forge, const Paging& paging);
Json refs_json(const Repository& repository, const string& prefix, const Paging& paging);
Json tree_json(const View& view, const string& revision, const string& path, const Paging& paging);
Json file_json(const View& view, const string& revision, const string& path, uint64_t offset,
               uint64_t length);
Json log_json(const View& view, const string& revision, const string& path, const Paging& paging);
Json commit_json(const View& view, const string& revision, const Paging& paging);
// An empty `base` is the empty tree.
Json diff_json(const Git& git, const string& base, const string& commit, const Paging& paging);

struct Checkout {
  fs::path directory;
  bool history = false;  // with a .git
  fs::path index;        // if this file exists, only what differs from the checkout that wrote it is written
};
void check_out(const View& view, const string& commit, const Checkout& into);

// Without a repository these leave out the statuses.
Json threads_json(Threads& threads, const Repository* repository, const string& under, const string& state,
                  const Paging& paging);
Json thread_json(Threads& threads, const Repository* repository, const Thread& thread, const Paging& paging);
Json maintainers_json(Threads& threads);
// Where a revision leaves the target branch. It is computed, because an author could hide changes behind a
// claim.
string patch_base(const Threads& threads, const Thread& patch, const string& commit);

}  // namespace forge
