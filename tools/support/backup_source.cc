#include "tools/support/backup_source.h"

#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstring>
#include <filesystem>

namespace aspen::tools {
namespace {

bool is_url(const std::string& word) {
  const size_t mark = word.find("://");
  return mark != std::string::npos && word.find('/') > mark;
}

bool is_repository(const std::filesystem::path& folder) {
  std::error_code error;
  return std::filesystem::exists(folder / "repository.json", error);
}

bool asks_for_repository(const std::string& word) {
  const std::string option = word.substr(0, word.find('='));
  return is_url(word) || (!word.empty() && is_repository(word)) || option == "--key-file" ||
         option == "--every" || option == "--expect-every" || option == "--keep" ||
         option.starts_with("--keep-") || option == "--credentials";
}

std::vector<char*> c_words(Words& words) {
  std::vector<char*> pointers;
  for (std::string& word : words) pointers.push_back(word.data());
  pointers.push_back(nullptr);
  return pointers;
}

}  // namespace

Words with_offsite(const CLI::App& root, Words words) {
  Words ordered = canonical_arguments(root, words);
  if (ordered.size() < 2) return words;
  if (ordered[0] == "backup" && std::any_of(ordered.begin() + 1, ordered.end(), asks_for_repository)) {
    ordered.insert(ordered.begin(), "offsite");
    return ordered;
  }
  if (ordered[0] != "blob" || ordered[1] != "serve" || std::ranges::none_of(ordered, is_url)) return words;
  ordered[0] = "offsite";
  return ordered;
}

void BackupSource::Arguments::add_options(CLI::App* command) {
  command->add_option("--key-file", key_file, "the key of an encrypted backup")->option_text("FILE");
  command->add_option("--credentials", credentials, "for a backup in S3 (default: the AWS_* variables)")
      ->option_text("SOURCE");
}

BackupSource::~BackupSource() {
  if (socket_ >= 0) ::close(socket_);
  if (process_ == 0) return;
  ::kill(process_, SIGKILL);  // it only reads
  ::waitpid(process_, nullptr, 0);
}

Result<std::string> BackupSource::open(const Arguments& arguments, const std::string& ticket) {
  const std::string& location = arguments.location;
  std::error_code error;
  const std::filesystem::path path = std::filesystem::absolute(location, error).lexically_normal();
  if (location.empty() || !(is_url(location) || is_repository(path) || is_repository(path.parent_path())))
    return error ? location : path.string();

  Words words{"aspen", "offsite", "source", location};
  if (!arguments.key_file.empty()) words.insert(words.end(), {"--key-file", arguments.key_file});
  if (!arguments.credentials.empty()) words.insert(words.end(), {"--credentials", arguments.credentials});
  if (arguments.takes_newest) words.emplace_back("--newest");
  if (arguments.is_for_cluster) words.emplace_back("--own");
  Words variables;
  if (!ticket.empty()) variables.push_back("ASPEN_TICKET=" + ticket);
  for (char** one = environ; *one != nullptr; ++one) variables.emplace_back(*one);
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0)
    return fail(ASPEN_IO, "cannot make a socket: {}", std::strerror(errno));
  socket_ = ends[0];
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  for (const int stream : {STDIN_FILENO, STDOUT_FILENO})
    posix_spawn_file_actions_adddup2(&actions, ends[1], stream);
  const int failed = posix_spawn(&process_, "/proc/self/exe", &actions, nullptr, c_words(words).data(),
                                 c_words(variables).data());
  posix_spawn_file_actions_destroy(&actions);
  ::close(ends[1]);
  if (failed != 0) return fail(ASPEN_IO, "cannot start `aspen offsite`: {}", std::strerror(failed));
  return fmt::format("fd://{}/{}", socket_, location);
}

std::optional<std::string> BackupSource::check_outside() const {
  if (socket_ < 0) return std::nullopt;
  constexpr std::string_view kRequest = "outside\n";
  // If this fails, so does the receiving.
  std::ignore = ::send(socket_, kRequest.data(), kRequest.size(), MSG_NOSIGNAL);
  std::string line;
  for (char next = 0; ::recv(socket_, &next, 1, MSG_WAITALL) == 1 && next != '\n';) line += next;
  if (line == "ok 0") return std::nullopt;
  if (!line.starts_with("error ")) return "the process that checks the outside objects has ended";
  return line.substr(line.find(' ', line.find(' ') + 1) + 1);
}

}  // namespace aspen::tools
