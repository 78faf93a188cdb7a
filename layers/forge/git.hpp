// Stock git, run on one local repository. All reading and writing of git's objects goes through it.
#pragma once

#include <filesystem>

#include "layers/support/json.hpp"
#include "layers/support/process.hpp"
#include "layers/support/text.hpp"

namespace forge {

using aspen::Code;
using aspen::Error;
using aspen::Strings;
using layers::field;
using layers::Json;
using std::string;
namespace fs = std::filesystem;

using Refs = std::map<string, string>;  // object ids by full name

inline constexpr char kNoObject[] = "0000000000000000000000000000000000000000";
inline constexpr char kEmptyTree[] = "4b825dc642cb6eb9a060e54bf8d69288fbee4904";
inline constexpr size_t kRefBytesMax = 512;
inline constexpr std::chrono::minutes kGitTimeMax{30};

bool is_hex(std::string_view text, size_t size);
inline bool is_id(std::string_view text) {
  return is_hex(text, 40);
}
// What git allows below refs/, in UTF-8, and short enough to be a file in every clone.
bool is_ref_name(std::string_view name);
// kNoObject if there is no such ref.
string id_of(const Refs& refs, const string& name);

// Without a last, empty part.
Strings split(std::string_view text, char separator);
string first_line(std::string_view text);
// Users' text in a message.
string in_quotes(std::string_view text);
// Empty at the end.
string read_some(int fd, size_t bytes_max);

class Git {
 public:
  // A bare repository of the forge's own. The user's configuration and variables do not apply to it.
  static Git bare(const fs::path& directory, std::stop_token stop = {});
  // The user's clone, around the current directory.
  static Git here();

  layers::Spawn spawn(const Strings& arguments) const;
  layers::Finished attempt(const layers::Spawn& spawn, std::string_view input = {}) const;
  layers::Finished attempt(const Strings& arguments) const { return attempt(spawn(arguments)); }
  // The output. Throws git's message if it fails.
  string run(const layers::Spawn& spawn, std::string_view input = {}) const;
  string run(const Strings& arguments, std::string_view input = {}) const {
    return run(spawn(arguments), input);
  }
  string line(const Strings& arguments, std::string_view input = {}) const {
    return first_line(run(arguments, input));
  }

  // The id of an expression such as ID^{commit}, or an empty text.
  string find(const string& expression) const;
  bool is_ancestor(const string& older, const string& newer) const;
  // Empty if they have no common history.
  string merge_base(const string& one, const string& other) const;
  Refs refs(const Strings& patterns) const;

 private:
  std::map<string, std::optional<string>> environment_;
  std::stop_token stop_;
};

// Git's message for a failure, on one line.
string complaint(const layers::Finished& done);

// Reads many objects with one process.
class ObjectReader {
 public:
  explicit ObjectReader(const Git& git);
  // Nothing if it is missing, no commit, or larger than `bytes_max`.
  std::optional<string> commit(const string& id, size_t bytes_max);

 private:
  string ask(const string& command);
  void fill();

  layers::Process process_;
  string buffer_;
};

}  // namespace forge
