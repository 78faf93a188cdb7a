// The subcommands for transit keys.
#include "layers/secrets/command.hpp"

namespace secrets {
namespace {

constexpr const char* kDataHelp =
    "@FILE, or by default standard input; other users can see a value given here";

Json ciphertext_of(const Shell& shell) {
  string text = layers::decode_text_file(layers::read_value(shell.value, kRequestBytesMax));
  std::erase_if(text, [](char c) { return c == ' ' || c == '\r' || c == '\n'; });
  return {{"ciphertext", text}};
}

void print_member(Shell& shell, const string& method, const Json& request, const string& member) {
  const Json reply = shell.call_on(method, request);
  const Json& value = reply.at(member);
  shell.print(reply, value.is_string() ? value.get<string>() : value.dump());
}

void add_key_commands(Shell& shell) {
  const Shell::Command key = shell.cli.command("key", "manage transit keys");
  shell.add(key, "create", "create a key", "VAULT/KEY", [&] { shell.print(shell.call_on("key_create")); })
      .option("--type", "TYPE", shell.text("type"), "xchacha20-poly1305, the default, or ed25519");
  shell.add(key, "rotate", "add a version, and print its number", "VAULT/KEY",
            [&] { print_member(shell, "key_rotate", Json::object(), "version"); });
  shell
      .add(key, "configure", "retire older versions", "VAULT/KEY",
           [&] { shell.print(shell.call_on("key_configure")); })
      .count("--min-version", shell.number("min_version"), "the oldest version that may be used")
      .required();
  shell.add(key, "info", "describe a key", "VAULT/KEY",
            [&] { shell.print_members(shell.call_on("key_info")); });
  const auto show_public = [&] {
    const Json reply = shell.call_on("key_info");
    if (!reply.contains("public_key")) fail(Code::kWrongKind, "only an ed25519 key has a public key");
    shell.print(reply, reply.at("public_key"));
  };
  shell.add(key, "public", "print a signing key's public key, as PEM", "VAULT/KEY", show_public)
      .count("--version", shell.number("version"), "instead of the latest");
  shell.add_listing(key, "key_list", "list the keys");
  shell
      .add(key, "remove", "erase a key; nothing that it encrypted opens again", "VAULT/KEY",
           [&] { shell.take<bool>("yes"), shell.print(shell.call_on("key_remove")); })
      .flag("--yes", shell.flag("yes"), "confirm it")
      .required();
}

}  // namespace

void add_transit_commands(Shell& shell) {
  const Shell::Command root = shell.cli.root();
  const auto add_cipher = [&](const string& name, const string& summary, std::function<void()> action) {
    return shell.add(root, name, summary, "VAULT/KEY", std::move(action))
        .option("--context", "TEXT", shell.text("context"),
                "associated data, which must be the same to decrypt");
  };
  add_cipher("encrypt", "encrypt data", [&] {
    print_member(shell, "encrypt", {{"plaintext", shell.input()}}, "ciphertext");
  }).optional("DATA", shell.value, kDataHelp);
  add_cipher("decrypt", "decrypt data", [&] {
    shell.print_bytes(shell.call_on("decrypt", ciphertext_of(shell)), "plaintext");
  }).optional("CIPHERTEXT", shell.value, "or @FILE; by default standard input");
  add_cipher("rewrap", "encrypt a ciphertext again, with the latest version", [&] {
    print_member(shell, "rewrap", ciphertext_of(shell), "ciphertext");
  }).optional("CIPHERTEXT", shell.value, "or @FILE; by default standard input");
  add_cipher("data-key", "make 32 random bytes, and print them as base64 and encrypted",
             [&] { shell.print_members(shell.call_on("data_key")); });

  for (const auto& [method, member, summary] : {std::tuple("sign", "signature", "sign data with Ed25519"),
                                                {"hmac", "hmac", "compute an HMAC-SHA256"}}) {
    const auto action = [&shell, method = method, member = member] {
      print_member(shell, method, {{"data", shell.input()}}, member);
    };
    shell.add(root, method, summary, "VAULT/KEY", action)
        .optional("DATA", shell.value, kDataHelp)
        .count("--version", shell.number("version"), "instead of the latest");
  }
  const auto verify = [&] {
    const Json reply = shell.call_on("verify", {{"data", shell.input()}});
    const bool valid = reply.at("valid");
    shell.print(reply, valid ? "valid" : "not valid");
    shell.status = valid ? 0 : layers::kExitNo;
  };
  shell
      .add(root, "verify", "check a signature or an HMAC; exits with 3 if it is not valid", "VAULT/KEY",
           verify)
      .optional("DATA", shell.value, kDataHelp)
      .option("--signature", "TEXT", shell.text("signature"), "what `sign` printed")
      .option("--hmac", "TEXT", shell.text("hmac"), "what `hmac` printed");
  add_key_commands(shell);
}

}  // namespace secrets
