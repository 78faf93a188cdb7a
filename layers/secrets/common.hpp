// What every part of the layer uses: errors, deadlines, names and the layout of a vault's keys.
//
// No message of this layer quotes a value, or a name that failed its check: that may be a misplaced value.
#pragma once

#include "layers/support/json.hpp"
#include "layers/support/store_names.hpp"
#include "layers/support/text.hpp"

namespace secrets {

using aspen::Code;
using layers::field;
using layers::Json;
using std::string;
using std::string_view;
using Clock = std::chrono::steady_clock;
using namespace std::chrono_literals;

inline constexpr size_t kValueBytesMax = size_t{256} << 10U;
inline constexpr size_t kRequestBytesMax = size_t{1} << 20U;
inline constexpr size_t kReplyBytesMax = size_t{64} << 20U;
inline constexpr size_t kPageNames = 1000;

[[noreturn]] void fail(Code code, const string& message);

class Deadline {
 public:
  // 0 is 10 s. The longest is 5 minutes.
  explicit Deadline(aspen::Duration timeout);
  Clock::time_point at() const { return at_; }
  bool passed() const { return Clock::now() >= at_; }
  // Never 0, which operations take for their default.
  aspen::Duration left() const { return std::max<aspen::Duration>(at_ - Clock::now(), 1ms); }

 private:
  Clock::time_point at_;
};

// The name of a vault or a key holder. Returns it, or throws kInvalidArgument.
const string& checked_word(const string& word, const string& of);
// The name of a secret, a key, a CA or a role.
const string& checked_name(const string& name);
// Splits VAULT/NAME. The name may be empty.
std::pair<string, string> split_path(string_view path);

// Throws kBadRequest unless `text` is a JSON object. Unlike a parser's message, this one quotes nothing.
Json parse_request(string_view text);
// A member that holds at most kValueBytesMax bytes as base64.
string bytes_field(const Json& object, const string& name);
// The first key after all that start with `prefix`, which is ASCII.
inline string end_of(const string& prefix) {
  return prefix + '\x7f';
}

// The names of a vault's keys, service and log.
struct Place {
  Place(string store_name, const string& prefix, const string& vault)
      : store(std::move(store_name)), name(checked_word(vault, "a vault")), root(prefix + vault + '/') {}

  string vault_key() const { return root + "vault"; }
  // Written or deleted by every change that a keeper's cache must see. One range reads both keys.
  string changed_key() const { return root + "vault.changed"; }
  // Rights name other keys under `root`, so that a right gives no access to a row.
  string rows() const { return root + "rows/"; }
  string in_store(string outside) const { return layers::StoredName{std::move(outside), store}.marked(); }
  string service() const { return in_store(root + "keeper"); }
  string log() const { return in_store(root + "access"); }
  string title() const { return "the vault `" + name + "`"; }

  string store;
  string name;
  string root;
};

}  // namespace secrets
