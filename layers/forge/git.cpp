#include "layers/forge/git.hpp"

#include <unistd.h>

#include <cstring>

namespace forge {
namespace {

constexpr size_t kRefPartBytesMax = 240;  // a file name, with room for .lock
constexpr size_t kGitOutputBytesMax = 64 << 20;

layers::Spawn reader_spawn(const Git& git) {
  layers::Spawn spawn = git.spawn({"cat-file", "--batch-command"});
  spawn.errors = layers::kNull;
  return spawn;
}

}  // namespace

bool is_hex(std::string_view text, size_t size) {
  return text.size() == size && text.find_first_not_of("0123456789abcdef") == text.npos;
}

bool is_ref_name(std::string_view name) {
  if (!name.starts_with("refs/") || name.size() > kRefBytesMax || name.ends_with('/') || name.ends_with('.'))
    return false;
  if (name.find("..") != name.npos || name.find("@{") != name.npos || !layers::is_utf8(name)) return false;
  if (name.find_first_of("~^:?*[\\\x7f") != name.npos) return false;
  if (std::ranges::any_of(name, [](unsigned char c) { return c <= ' '; })) return false;
  const Strings parts = split(name, '/');
  return parts.size() >= 3 && std::ranges::none_of(parts, [](const string& part) {
           return part.empty() || part[0] == '.' || part.ends_with(".lock") || part.size() > kRefPartBytesMax;
         });
}

string id_of(const Refs& refs, const string& name) {
  const auto found = refs.find(name);
  return found == refs.end() ? kNoObject : found->second;
}

Strings split(std::string_view text, char separator) {
  Strings parts;
  while (!text.empty()) {
    parts.emplace_back(text.substr(0, text.find(separator)));
    text.remove_prefix(std::min(text.size(), parts.back().size() + 1));
  }
  return parts;
}

string first_line(std::string_view text) {
  return string(text.substr(0, text.find('\n')));
}

string in_quotes(std::string_view text) {
  return "`" + layers::display(layers::safe_message(text), 120) + "`";
}

string read_some(int fd, size_t bytes_max) {
  for (string bytes(bytes_max, '\0');;) {
    const ssize_t count = read(fd, bytes.data(), bytes.size());
    if (count >= 0) return bytes.resize(static_cast<size_t>(count)), bytes;
    if (errno != EINTR) throw Error(Code::kIo, "cannot read: " + std::generic_category().message(errno));
  }
}

Git Git::bare(const fs::path& directory, std::stop_token stop) {
  Git git;
  git.stop_ = std::move(stop);
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const string name(*entry, std::strcspn(*entry, "="));
    if (name.starts_with("GIT_") && name != "GIT_EXEC_PATH") git.environment_[name] = std::nullopt;
  }
  for (const char* name :
       {"GIT_CONFIG_NOSYSTEM", "GIT_ATTR_NOSYSTEM", "GIT_NO_REPLACE_OBJECTS", "GIT_LITERAL_PATHSPECS"})
    git.environment_[name] = "1";
  git.environment_["GIT_CONFIG_GLOBAL"] = "/dev/null";
  git.environment_["GIT_DIR"] = directory.string();
  git.environment_["LC_ALL"] = "C";
  return git;
}

Git Git::here() {
  Git git;
  git.environment_["GIT_NO_REPLACE_OBJECTS"] = "1";
  return git;
}

layers::Spawn Git::spawn(const Strings& arguments) const {
  layers::Spawn spawn{.arguments = {"git"}, .environment = environment_, .package = "git"};
  spawn.arguments.insert(spawn.arguments.end(), arguments.begin(), arguments.end());
  return spawn;
}

layers::Finished Git::attempt(const layers::Spawn& spawn, std::string_view input) const {
  return layers::run(
      spawn, {.input = input, .timeout = kGitTimeMax, .stop = stop_, .output_bytes_max = kGitOutputBytesMax});
}

string Git::run(const layers::Spawn& spawn, std::string_view input) const {
  layers::Finished done = attempt(spawn, input);
  if (done.status != 0)
    throw Error(Code::kIo, "git " + spawn.arguments.at(1) + " failed: " + complaint(done));
  return std::move(done.output);
}

string Git::find(const string& expression) const {
  const layers::Finished done = attempt({"rev-parse", "--quiet", "--verify", "--end-of-options", expression});
  if (done.status != 0 && done.status != 1 && done.status != 128)
    throw Error(Code::kIo, "git rev-parse failed: " + complaint(done));
  const string id = first_line(done.output);
  return done.status == 0 && is_id(id) ? id : "";
}

bool Git::is_ancestor(const string& older, const string& newer) const {
  return attempt({"merge-base", "--is-ancestor", older, newer}).status == 0;
}

string Git::merge_base(const string& one, const string& other) const {
  return first_line(attempt({"merge-base", one, other}).output);
}

Refs Git::refs(const Strings& patterns) const {
  Strings arguments{"for-each-ref", "--format=%(objectname)%(refname)"};
  arguments.insert(arguments.end(), patterns.begin(), patterns.end());
  Refs found;
  for (const string& row : split(run(arguments), '\n')) found[row.substr(40)] = row.substr(0, 40);
  return found;
}

string complaint(const layers::Finished& done) {
  string text;
  for (const string& row : split(done.errors, '\n')) {
    if (!row.empty() && !row.starts_with("hint:")) text += (text.empty() ? "" : "; ") + row;
  }
  if (text.empty()) return "exit status " + std::to_string(done.status);
  return layers::display(layers::safe_message(text), 600);
}

ObjectReader::ObjectReader(const Git& git) : process_(reader_spawn(git)) {}

void ObjectReader::fill() {
  const string more = read_some(process_.output.get(), 16 << 10);
  if (more.empty()) throw Error(Code::kIo, "git cat-file ended early; the forge needs git 2.38 or later");
  buffer_ += more;
}

string ObjectReader::ask(const string& command) {
  layers::write_all(process_.input.get(), command + "\n");
  while (buffer_.find('\n') == string::npos) fill();
  string head = first_line(buffer_);
  buffer_.erase(0, head.size() + 1);
  return head;
}

std::optional<string> ObjectReader::commit(const string& id, size_t bytes_max) {
  if (!is_id(id)) return std::nullopt;
  const Strings head = split(ask("info " + id), ' ');
  if (head.size() != 3 || head[1] != "commit") return std::nullopt;
  const size_t size = std::stoull(head[2]);
  if (size > bytes_max) return std::nullopt;
  ask("contents " + id);
  while (buffer_.size() <= size) fill();
  string content = buffer_.substr(0, size);
  buffer_.erase(0, size + 1);
  return content;
}

}  // namespace forge
