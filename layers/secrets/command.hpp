// `aspen secret`. Its subcommands only turn arguments into calls of the plug-in's methods.
#pragma once

#include "layers/secrets/common.hpp"
#include "layers/support/cli.hpp"
#include "layers/support/process.hpp"

namespace secrets {

inline constexpr const char* kDefaultPrefix = "secrets/";

int run_command(aspen::PluginCommand& command);

// What the subcommands share. Only one of them runs, so they also share the variables of their arguments.
class Shell {
 public:
  using Command = layers::Cli::Command;

  explicit Shell(aspen::PluginCommand& command);

  // A subcommand whose first argument is `path`, and that takes --fingerprint.
  Command add(Command parent, const string& name, const string& summary, const string& argument,
              std::function<void()> action);
  Command add_listing(Command parent, const string& method, const string& summary);

  string prefix() const;
  // The vault that `path` names, with or without a slash after it.
  string vault() const;
  Json call(const string& method, const Json& request);
  // Also sends the vault and the name of a VAULT/NAME: `path`, unless another is given.
  Json call_on(const string& method, Json request = Json::object(), const string* other_path = nullptr);
  aspen::Strings names(const string& method, const string& vault_and_prefix);

  // Prints the reply with -o json, and otherwise `text`, if any, as a line.
  void print(const Json& reply, const string& text = "") const;
  void print_members(const Json& reply) const;
  // Prints the reply with -o json, and otherwise the bytes of its base64 `member`.
  void print_bytes(const Json& reply, const string& member) const;
  // The bytes that `value` stands for, as base64.
  string input() const;

  aspen::PluginCommand& command;
  layers::Cli cli;
  int status = 0;
  string path;
  string value = "-";
  string fingerprint;
  Json options = Json::object();
  // Each makes a variable for an option. If the option is given, it becomes that member of `options`.
  string& text(const string& member) { return texts_[member]; }
  aspen::Strings& list(const string& member) { return lists_[member]; }
  bool& flag(const string& member) { return flags_[member]; }
  aspen::Duration& seconds(const string& member) {
    return durations_.try_emplace(member, kUnset).first->second;
  }
  uint64_t& number(const string& member) { return numbers_.try_emplace(member, UINT64_MAX).first->second; }
  // Removes a member from `options`, for an option that is not sent as it is.
  template <class T>
  T take(const string& member) {
    T taken = field<T>(options, member, {});
    options.erase(member);
    return taken;
  }

 private:
  static constexpr aspen::Duration kUnset = aspen::Duration::min();

  void collect_options();

  std::optional<aspen::Node> node_;
  std::map<string, string> texts_;
  std::map<string, aspen::Strings> lists_;
  std::map<string, bool> flags_;
  std::map<string, aspen::Duration> durations_;
  std::map<string, uint64_t> numbers_;
};

// A file for a key, with mode 0600. It is created before the key is made, and removed unless it is written.
class PrivateFile {
 public:
  explicit PrivateFile(string path);
  PrivateFile(const PrivateFile&) = delete;
  ~PrivateFile();
  void write(const string& text);

 private:
  const string path_;
  layers::Fd file_;
};

// A text file that a person may have saved, or - for standard input.
string read_text(const string& path);
// Throws if standard output cannot be written.
void write_output(string_view bytes);
string utc_text(int64_t seconds);

void add_vault_commands(Shell& shell);
void add_secret_commands(Shell& shell);
void add_transit_commands(Shell& shell);
void add_pki_commands(Shell& shell);
void add_age_commands(Shell& shell);

}  // namespace secrets
