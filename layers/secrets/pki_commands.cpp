// The subcommands for CAs, roles and certificates.
#include <unistd.h>

#include <iostream>

#include "layers/secrets/command.hpp"
#include "layers/secrets/x509.hpp"

namespace secrets {
namespace {

// Another name in the same vault, which may be written with the vault.
void drop_vault_from(Shell& shell, const string& member) {
  if (!shell.options.contains(member)) return;
  const auto [vault, name] = split_path(shell.options[member].get<string>());
  if (vault == split_path(shell.path).first && !name.empty()) shell.options[member] = name;
}

void print_chain_or_csr(const Shell& shell, const Json& ca) {
  shell.print(ca, ca.at(ca.contains("chain") ? "chain" : "csr"));
}

void request_certificate(Shell& shell) {
  auto names = shell.take<aspen::Strings>("names");
  const auto csr = shell.take<string>("csr_file"), key_file = shell.take<string>("key_out");
  if (!csr.empty() && !key_file.empty()) throw aspen::UsageError("with --csr, you have the key already");
  if (csr.empty() && names.empty()) throw aspen::UsageError("give a name, or --csr FILE");
  if (csr.empty() && key_file.empty() && !shell.cli.json())
    throw aspen::UsageError("say where the private key goes: --key-out FILE, or -o json");
  Json request = Json::object();
  if (!names.empty()) request = {{"common_name", names[0]}, {"alt_names", names}};
  if (!csr.empty()) request["csr"] = read_text(csr);
  std::optional<PrivateFile> file;
  if (!key_file.empty() && access(key_file.c_str(), F_OK) == 0) {
    std::cerr << "using the key in `" << layers::display(key_file)
              << "`; remove that file to get a new key\n";
    request["csr"] = x509::make_request(read_text(key_file), "renewal");  // `common_name` replaces this name
  } else if (!key_file.empty()) {
    file.emplace(key_file);
  }
  Json reply = shell.call_on("issue", request);
  if (file) {
    file->write(reply["private_key"]);
    reply.erase("private_key");
  }
  shell.print(reply, reply["certificate"].get<string>() + reply["chain"].get<string>());
}

void show_certificates(Shell& shell) {
  Json all = Json::array();
  for (Json request = Json::object();; request["after"] = all.back()["serial"]) {
    const Json page = shell.call_on("certificates", request);
    all.insert(all.end(), page["certificates"].begin(), page["certificates"].end());
    if (!page["more"].get<bool>()) break;
  }
  if (shell.cli.json()) return shell.print({{"certificates", all}});
  std::vector<aspen::Strings> rows;
  for (const Json& each : all)
    rows.push_back({each["serial"], each["common_name"], utc_text(each["expires"]),
                    each["revoked"].get<bool>() ? "revoked" : "valid"});
  layers::print_table({"SERIAL", "NAME", "EXPIRES", "STATE"}, rows);
}

void add_ca_commands(Shell& shell) {
  const Shell::Command ca = shell.cli.command("ca", "manage certificate authorities");
  const auto create = [&] {
    drop_vault_from(shell, "parent");
    print_chain_or_csr(shell, shell.call_on("ca_create"));
  };
  shell.add(ca, "create", "create a root or an intermediate, and print its chain", "VAULT/CA", create)
      .option("--common-name", "TEXT", shell.text("common_name"), "its name in certificates")
      .required()
      .option("--parent", "CA", shell.text("parent"), "the CA of this vault that signs it")
      .flag("--external", shell.flag("external"), "print a CSR, for a CA elsewhere to sign")
      .duration("--ttl", shell.seconds("ttl"), "its lifetime: by default 10 years, or 5 with a parent");
  const auto import = [&] { shell.print(shell.call_on("ca_import", {{"chain", read_text(shell.value)}})); };
  shell.add(ca, "import", "install the certificate that an external CA signed", "VAULT/CA", import)
      .argument("FILE", shell.value, "that certificate, followed by its issuers, as PEM");
  shell.add(ca, "chain", "print a CA's certificate, and those above it", "VAULT/CA",
            [&] { print_chain_or_csr(shell, shell.call_on("ca_info")); });
  shell.add(ca, "info", "describe a CA", "VAULT/CA", [&] { shell.print_members(shell.call_on("ca_info")); });
  shell.add_listing(ca, "ca_list", "list the CAs");
  shell
      .add(ca, "remove", "erase a CA; its certificates can then no longer be revoked", "VAULT/CA",
           [&] { shell.take<bool>("yes"), shell.print(shell.call_on("ca_remove")); })
      .flag("--yes", shell.flag("yes"), "confirm it")
      .required();
}

void add_role_commands(Shell& shell) {
  const Shell::Command role = shell.cli.command("role", "manage the rules for issuing certificates");
  const auto put = [&] {
    drop_vault_from(shell, "ca");
    shell.print(shell.call_on("role_put"));
  };
  shell.add(role, "put", "create or replace a role", "VAULT/ROLE", put)
      .option("--ca", "CA", shell.text("ca"), "the CA of this vault that signs")
      .required()
      .option("--domain", "NAME", shell.list("domains"), "allow this DNS name")
      .flag("--subdomains", shell.flag("subdomains"), "and the names below it")
      .flag("--wildcards", shell.flag("wildcards"), "and wildcards among those")
      .option("--network", "CIDR", shell.list("networks"), "allow these IP addresses")
      .option("--usage", "USAGE", shell.text("usage"), "server, client or both, the default")
      .duration("--ttl", shell.seconds("ttl"), "the usual lifetime; by default 1 day")
      .duration("--ttl-max", shell.seconds("ttl_max"), "the longest; by default 30 days");
  shell.add(role, "info", "describe a role", "VAULT/ROLE",
            [&] { shell.print_members(shell.call_on("role_info")); });
  shell.add_listing(role, "role_list", "list the roles");
  shell.add(role, "remove", "delete a role", "VAULT/ROLE",
            [&] { shell.print(shell.call_on("role_remove")); });
}

}  // namespace

void add_pki_commands(Shell& shell) {
  const Shell::Command root = shell.cli.root();
  add_ca_commands(shell);
  add_role_commands(shell);
  shell
      .add(root, "issue", "get a certificate, and print it with its chain", "VAULT/ROLE",
           [&] { request_certificate(shell); })
      .rest("NAME", shell.list("names"), "DNS names and IP addresses; the first is the common name")
      .option("--key-out", "FILE", shell.text("key_out"),
              "the private key's file; an existing key is used again")
      .option("--csr", "FILE", shell.text("csr_file"), "use the key and names of this request")
      .duration("--ttl", shell.seconds("ttl"), "its lifetime, instead of the role's usual one");
  shell.add(root, "certificates", "list a CA's unexpired certificates", "VAULT/CA",
            [&] { show_certificates(shell); });
  shell.add(root, "revoke", "revoke certificates", "VAULT/CA", [&] { shell.print(shell.call_on("revoke")); })
      .rest("SERIAL", shell.list("serials"), "their serial numbers")
      .required()
      .flag("--force", shell.flag("force"), "also those without a record, as after a restore");
  const auto crl = [&] {
    const Json reply = shell.call_on("crl");
    shell.print(reply, reply.at("crl"));
  };
  shell.add(root, "crl", "print a current revocation list", "VAULT/CA", crl)
      .duration("--ttl", shell.seconds("ttl"), "the time until its next update; by default 3 days");
}

}  // namespace secrets
