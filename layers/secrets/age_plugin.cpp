// age-plugin-aspen (c2sp.org/age-plugin): a keeper wraps and unwraps each file's key with a transit key.
//
// A recipient and its identity hold the same public facts, as lines: the prefix, VAULT/KEY and the vault's
// fingerprint. A file has the stanza `aspen TAG`, whose body is the transit ciphertext.
#include <iostream>
#include <sstream>

#include "layers/secrets/bech32.hpp"
#include "layers/secrets/command.hpp"
#include "layers/secrets/crypto.hpp"

namespace secrets {
namespace {

constexpr string_view kRecipientLabel = "age1aspen";
constexpr string_view kIdentityLabel = "AGE-PLUGIN-ASPEN-";
constexpr const char* kAgeContext = "age file key";
constexpr size_t kStanzaColumns = 64;
constexpr size_t kAgeInputBytesMax = size_t{16} << 20U;

struct Stanza {
  aspen::Strings words;  // the command, and its arguments
  string body{};
};

class AgePipe {
 public:
  Stanza read() {
    Stanza stanza;
    std::istringstream head(line());
    string word, body;
    if (!(head >> word) || word != "->") broken();
    while (head >> word) stanza.words.push_back(word);
    do {
      body += word = line();
    } while (word.size() == kStanzaColumns);
    const std::optional<string> bytes = from_bare_base64(body);
    if (!bytes || word.size() > kStanzaColumns || stanza.words.empty()) broken();
    stanza.body = *bytes;
    return stanza;
  }

  // Until `done`.
  std::vector<Stanza> read_phase() {
    std::vector<Stanza> all;
    for (Stanza each = read(); each.words[0] != "done"; each = read()) all.push_back(each);
    return all;
  }

  static void write(const string& head, string_view body) {
    const string text = to_bare_base64(body);
    string lines = "-> " + head + '\n';
    for (size_t at = 0; at <= text.size(); at += kStanzaColumns)
      lines += text.substr(at, kStanzaColumns) + '\n';
    write_output(lines);
  }

  // Waits for age's acknowledgement.
  void tell(const string& head, string_view body) {
    write(head, body);
    read();
  }

 private:
  [[noreturn]] static void broken() { fail(Code::kProtocol, "the input is not age's plug-in protocol"); }

  string line() {
    string text;
    for (int c = 0; (c = std::getchar()) != '\n'; text += static_cast<char>(c)) {
      if (c == EOF || ++read_bytes_ > kAgeInputBytesMax) broken();
    }
    return text;
  }

  size_t read_bytes_ = 0;
};

struct AgeKey {
  static AgeKey parse(const string& text) {
    std::optional<string> lines = from_bech32(kRecipientLabel, text);
    std::istringstream stream(lines ? *lines : from_bech32(kIdentityLabel, text).value_or(""));
    AgeKey key;
    if (!std::getline(std::getline(std::getline(stream, key.prefix), key.path), key.fingerprint))
      fail(Code::kInvalidArgument, "that recipient or identity was not made by `aspen secret age-identity`");
    std::getline(stream, key.store);
    return key;
  }

  string lines() const {
    return prefix + '\n' + path + '\n' + fingerprint + (store.empty() ? "" : '\n' + store);
  }
  // Leaves out the fingerprint, so that a newer identity of the same key opens older files.
  string tag() const {
    return to_bare_base64(derive(string(kKeyBytes, '\0'), prefix + '\n' + path).substr(0, 6));
  }

  // Keys of several prefixes may be used in one run, so each prefix gets a load of its own.
  Json call(const Shell& shell, const string& method, Json request) const {
    const aspen::Node node = store.empty() ? shell.command.connect() : shell.command.connect().store(store);
    const string alias = "secrets_" + layers::to_hex(derive(string(kKeyBytes, '\0'), prefix).substr(0, 8));
    node.plugin_load("secrets", {.settings = {{"prefix", prefix}}, .alias = alias}).get();
    const auto [vault, name] = split_path(path);
    request.update(
        Json{{"vault", vault}, {"name", name}, {"fingerprint", fingerprint}, {"context", kAgeContext}});
    return Json::parse(node.plugin_call(alias + '.' + method, layers::json_text(request), true).get().data);
  }

  string prefix;
  string path;
  string fingerprint;
  string store;  // empty: that of ASPEN_STORE
};

void report(AgePipe& pipe, const string& command, const aspen::Error& error) {
  const string hint =
      string_view(error.what()) == "cannot connect" ? "; export a valid ticket as ASPEN_TICKET" : "";
  pipe.tell(command, layers::safe_message(error.what() + hint));
}

// Visits the recipients and identities. Reports the first that is invalid or fails, and then returns false.
bool for_each_key(AgePipe& pipe, const std::vector<Stanza>& stanzas,
                  const std::function<void(const AgeKey&)>& visit) {
  std::map<string, size_t> counts;
  for (const auto& [words, body] : stanzas) {
    if (words[0] != "add-recipient" && words[0] != "add-identity") continue;
    const string kind = words[0].substr(words[0].find('-') + 1);
    const size_t index = counts[kind]++;
    try {
      visit(AgeKey::parse(words.size() == 2 ? words[1] : ""));
    } catch (const aspen::Error& error) {
      report(pipe, "error " + kind + ' ' + std::to_string(index), error);
      return false;
    }
  }
  return true;
}

// No stanza may be sent unless all recipients have succeeded.
void wrap_file_keys(const Shell& shell, AgePipe& pipe, const std::vector<Stanza>& stanzas) {
  std::vector<std::pair<string, string>> wrapped;
  const auto wrap = [&](const AgeKey& key) {
    size_t file = 0;
    for (const Stanza& each : stanzas) {
      if (each.words[0] != "wrap-file-key") continue;
      const Json reply = key.call(shell, "encrypt", {{"plaintext", layers::to_base64(each.body)}});
      wrapped.emplace_back("recipient-stanza " + std::to_string(file++) + " aspen " + key.tag(),
                           reply.at("ciphertext").get<string>());
    }
  };
  if (!for_each_key(pipe, stanzas, wrap)) return;
  for (const auto& [head, body] : wrapped) pipe.tell(head, body);
}

// After an error, age does not try its other identities. So only a missing right is one, and any other
// failure is a message. sops shows errors, but not messages.
void unwrap_file_key(const Shell& shell, AgePipe& pipe, const std::vector<AgeKey>& keys, const string& file,
                     const std::vector<Stanza>& header) {
  for (size_t i = 0; i < header.size(); ++i) {
    const auto& [words, body] = header[i];
    if (words[0] == "aspen" && (words.size() != 2 || !body.starts_with("aspen:v")))
      return pipe.tell("error stanza " + file + ' ' + std::to_string(i),
                       "the file's aspen stanza is malformed");
  }
  std::optional<std::pair<size_t, aspen::Error>> denied;
  for (const AgeKey& key : keys) {
    for (size_t i = 0; i < header.size(); ++i) {
      const auto& [words, body] = header[i];
      if (words[0] != "aspen" || words[1] != key.tag()) continue;
      try {
        return pipe.tell("file-key " + file,
                         stored_bytes(key.call(shell, "decrypt", {{"ciphertext", body}}).at("plaintext")));
      } catch (const aspen::Error& error) {
        if (error.code == Code::kPermissionDenied) {
          denied.emplace(i, error);
        } else {
          report(pipe, "msg", error);
        }
      }
    }
  }
  if (denied) report(pipe, "error stanza " + file + ' ' + std::to_string(denied->first), denied->second);
}

void unwrap_file_keys(const Shell& shell, AgePipe& pipe, const std::vector<Stanza>& stanzas) {
  std::vector<AgeKey> keys;
  if (!for_each_key(pipe, stanzas, [&](const AgeKey& key) { keys.push_back(key); })) return;
  std::map<string, std::vector<Stanza>> headers;
  for (const auto& [words, body] : stanzas) {
    if (words[0] == "recipient-stanza" && words.size() > 2)
      headers[words[1]].push_back({aspen::Strings(words.begin() + 2, words.end()), body});
  }
  for (const auto& [file, header] : headers) unwrap_file_key(shell, pipe, keys, file, header);
}

void run_age_plugin(Shell& shell) {
  const auto machine = shell.take<string>("machine");
  if (machine != "recipient-v1" && machine != "identity-v1")
    throw aspen::UsageError(
        "age runs this program; `aspen secret age-identity VAULT/KEY` makes an identity for it");
  AgePipe pipe;
  const std::vector<Stanza> stanzas = pipe.read_phase();
  (machine == "recipient-v1" ? wrap_file_keys : unwrap_file_keys)(shell, pipe, stanzas);
  AgePipe::write("done", "");
}

void print_identity(Shell& shell) {
  // Checks the key and the right to use it, and creates the key if the ticket may.
  shell.call_on("encrypt", {{"plaintext", ""}});
  const AgeKey key{shell.prefix(), shell.path,
                   shell.call("info", {{"vault", split_path(shell.path).first}}).at("fingerprint"),
                   shell.command.connect().store_name()};
  const string recipient = to_bech32(kRecipientLabel, key.lines()),
               identity = to_bech32(kIdentityLabel, key.lines());
  shell.print({{"recipient", recipient}, {"identity", identity}},
              shell.flag("recipient") ? recipient : "# recipient: " + recipient + '\n' + identity);
}

}  // namespace

void add_age_commands(Shell& shell) {
  const Shell::Command root = shell.cli.root();
  shell
      .add(root, "age-identity", "print an age identity for a transit key; it holds no secret", "VAULT/KEY",
           [&] { shell.take<bool>("recipient"), print_identity(shell); })
      .flag("--recipient", shell.flag("recipient"), "print only its recipient");
  shell
      .add(root, "age-plugin", "what age and sops run as age-plugin-aspen", "",
           [&] { run_age_plugin(shell); })
      .option("--age-plugin", "MACHINE", shell.text("machine"), "recipient-v1 or identity-v1");
}

}  // namespace secrets
