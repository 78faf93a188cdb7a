// Issues and patches, which are both *threads*: graphs of signed commits, one for each operation.
//
// An operation's message is a JSON object, and its parent is the operation before it. One that brings code
// has that commit as its last parent, so the code travels with it. An unsigned `join` unites two lines that
// were written apart. The state is a fold in topological order with ties broken by id, so every clone
// computes the same. A thread's id is that of its first commit, and later operations name it, so they cannot
// be replayed elsewhere.
#pragma once

#include <set>

#include "layers/forge/git.hpp"

namespace forge {

inline constexpr char kIssues[] = "refs/issues/";
inline constexpr char kPatches[] = "refs/patches/";
inline constexpr char kMaintainersRef[] = "refs/meta/maintainers";
inline constexpr size_t kOperationsMax = 2000;

inline bool is_thread_ref(const string& ref) {
  return ref.starts_with(kIssues) || ref.starts_with(kPatches);
}

struct Signer {
  string key;  // the path of an SSH key
  string name;
};

struct Operation {
  string id;
  Strings before{};  // the operations that it follows
  Json fields = Json::object();
  string author{};  // as claimed
  string key{};     // the fingerprint of the signer
  int64_t time = 0;
  string problem{};  // why it is not valid

  string text(const char* name) const { return field<string>(fields, name, ""); }
};

// The signed list of those whose approvals count. A maintainer of each version signs the next.
struct Maintainers {
  std::map<string, string> names;  // by fingerprint
  std::set<string> ever;           // what these did while they were maintainers stays in force
  string problem;
};

struct Thread {
  string ref, id, head;
  string title, body, state = "open";
  string target, commit, merged_base;
  std::set<string> revisions;
  std::vector<Operation> events;                         // those in force, in order; the first opened it
  std::map<std::pair<string, string>, string> verdicts;  // by commit and key
  std::set<string> all;                                  // ids, including joins and what was skipped
  string problem;                                        // of the first operation that is not valid

  bool is_patch() const { return ref.starts_with(kPatches); }
  string noun() const { return is_patch() ? "patch" : "issue"; }
  // Whether only a maintainer may do this.
  bool needs_maintainer(const Operation& operation) const;
  // The maintainers who approve of that commit; none if one rejects it.
  Strings approvals(const string& revision, const Maintainers& maintainers) const;
};

// Reads the threads of one repository. Thread safety: none.
class Threads {
 public:
  // `cache` remembers good signatures.
  Threads(const Git& git, const Refs& refs, const fs::path& cache);

  // The full ref for an id, or for its unique beginning. Throws kNotFound.
  string find(const string& under, const string& id) const;
  Thread load(const string& ref, const string& head);
  // Throws kCorrupt if nothing in it is valid.
  Thread load(const string& ref);
  Maintainers load_maintainers(const string& head);
  // Makes that list the one in force, or returns its problem.
  string adopt_maintainers(const string& head);
  const Maintainers& maintainers();
  Operation read(const string& id);

  const Git& git;
  const Refs& refs;

 private:
  string signer_of(const string& id, const string& payload, const string& signature) const;

  const fs::path verified_;
  ObjectReader reader_;
  std::optional<Maintainers> maintainers_;
};

// Why these are not the fields of an operation, or an empty text.
string fields_problem(const Json& fields);
// Makes a commit, which is signed if the signer has a key.
string write_commit(const Git& git, const Signer& signer, const string& tree, const Strings& parents,
                    const string& message);
string write_operation(const Git& git, const Signer& signer, const Strings& parents, const Json& fields);
string write_join(const Git& git, const string& one, const string& other);
// The fingerprint and the comment of the key in a file.
std::pair<string, string> read_public_key(const string& path);

}  // namespace forge
