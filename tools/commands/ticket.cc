// aspen ticket create, inspect and root-key: inviting others, what a ticket says, and the key behind them
// all.
#include <unistd.h>

#include <ctime>

#include "tools/commands/revoke.h"
#include "tools/support/entry.h"
#include "tools/support/output.h"

namespace aspen::tools {
namespace {

std::string permission_list() {
  constexpr int kPerLine = 8;
  std::string list;
#define ASPEN_PERMISSION(id, number, name) \
  list.append((number) == 1 ? "" : ",").append((number) % kPerLine == 1 ? "\n" : " ").append(name);
#include "core/crypto/permissions.def"
  return list;
}

constexpr const char* kExamples =
    R"(A ticket contains the network's id, some members' addresses and a key that admits new nodes. Anyone
who has it can join, so treat it like a password.

Examples:
  aspen ticket create --role client --valid 24h
  aspen ticket inspect aspen1...
  aspen ticket inspect @cluster.ticket -o json)";

constexpr const char* kInspectExamples =
    R"(Exits with 3 if the ticket has expired.

Examples:
  aspen ticket inspect aspen1...
  aspen ticket inspect @cluster.ticket -o json)";

constexpr const char* kCreateExamples =
    R"(Prints a new ticket with at most the permissions of yours. It lists the current members, so replace
old tickets after the members change. With --valid the default role is client. Membership expires with
the ticket, unless a newer one is written to the file of the member's --join @FILE.

A ticket is revoked with the one that it was made from. With --root-key it depends on no other.

Examples:
  aspen ticket create > cluster.ticket
  aspen ticket create --role client --valid 24h       clients only, for one day
  aspen ticket create --prefix app/                   only keys that start with app/
  aspen ticket create --allow kv-read:app/ --allow subscribe:news/
  aspen ticket create --role client --tag +tenant=acme --tag gpu
  aspen ticket create --role member --root-key root.key)";

constexpr const char* kRootKeyExamples =
    R"(Prints the network's root key from the founder's data directory. The founder may be running. With the
key, `aspen ticket create` and `aspen ticket revoke` work for every ticket, also when the founder is gone.
The key cannot be revoked, so keep it offline. In a cluster that was formed from a secret, the secret file
is the root key.

Examples:
  (umask 077; aspen ticket root-key /var/lib/aspen/data > root.key)
  aspen ticket revoke --root-key root.key @leaked.ticket)";

struct CreateArguments {
  std::string role, prefix, root_key_file;
  bool has_prefix = false;
  std::vector<std::string> allow, tags;
  bool no_tags = false;
  Encoding encoding = Encoding::TEXT;
  int64_t valid_ns = 0;
};

// Unless it ends in a separator, a prefix looks like one name.
void note_prefix(const std::string& entry) {
  const size_t colon = entry.find(':');
  if (colon == std::string::npos) return;
  const std::string permission = entry.substr(0, colon), rest = entry.substr(colon + 1);
  const std::string prefix = rest.substr(0, rest.find("@store="));
  const bool can_be_exact = !permission.starts_with("kv-") && permission != "admin" && permission != "invite";
  if (prefix.empty() || (can_be_exact && prefix.starts_with('=')) ||
      std::string_view("/.:- ").contains(prefix.back()))
    return;
  fmt::print(
      stderr, "note: {} is a prefix, so it also allows {}2{}\n", display(entry, 0), display(prefix, 0),
      can_be_exact ? fmt::format("; for that one name, write {}:={}", permission, display(rest, 0)) : "");
}

Result<int> create(const Common& common, const CreateArguments& arguments) {
  TOOLS_TRY(const std::string prefix, decode(arguments.prefix, arguments.encoding));
  const Deadline deadline(common.timeout_ns);
  TOOLS_TRY(Node node, open_client(common, deadline));
  aspen_ticket_options_t options;
  aspen_ticket_options_init(&options, sizeof options);
  // A member whose grant runs out takes its vote with it: one has to ask for that.
  const bool client = arguments.role == "client" || (arguments.role.empty() && arguments.valid_ns > 0);
  if (client || arguments.has_prefix) options.roles = ASPEN_ROLE_CLIENT;
  if (arguments.role == "member") options.roles = ASPEN_ROLE_CLIENT | ASPEN_ROLE_MEMBER;
  options.valid_ns = arguments.valid_ns;
  options.prefix = prefix.data();
  options.prefix_size = prefix.size();
  std::vector<const char*> allow;
  for (const std::string& entry : arguments.allow) allow.push_back(entry.c_str());
  options.allow = allow.empty() ? nullptr : allow.data();
  options.allow_count = allow.size();
  std::vector<const char*> tags;
  for (const std::string& rule : arguments.tags) tags.push_back(rule.c_str());
  options.tags_count = tags.size();
  tags.push_back(nullptr);  // an empty list must not become NULL, which allows every tag
  if (options.tags_count > 0 || arguments.no_tags) options.tags = tags.data();
  options.timeout_ns = deadline.left_ns();
  TOOLS_TRY(Op op, call(Kind::READ, [&](aspen_op_t** out) {
              return aspen_ticket_new(node.get(), &options, nullptr, 0, out);
            }));
  // Only for a person: a script may capture both outputs as the ticket.
  if (client && prefix.empty() && allow.empty() && isatty(STDERR_FILENO) != 0) {
    fmt::print(stderr,
               "warning: this ticket has your permissions; with admin it can delete stores. For a program, "
               "use --prefix or --allow\n");
  }
  if (isatty(STDERR_FILENO) != 0) std::ranges::for_each(arguments.allow, note_prefix);
  if (common.format == Format::JSON) {
    print_json({{"ticket", aspen_op_text(op.get())}});
  } else {
    fmt::print("{}\n", aspen_op_text(op.get()));
  }
  return kExitOk;
}

Result<int> print_root_key(const Common& common, const std::string& dir) {
  TOOLS_TRY(const Op op,
            call(Kind::READ, [&](aspen_op_t** out) { return aspen_root_key_export(dir.c_str(), out); }));
  if (common.format == Format::JSON) {
    print_json({{"root_key", aspen_op_text(op.get())}});
  } else {
    fmt::print("{}\n", aspen_op_text(op.get()));
  }
  return kExitOk;
}

std::string date(int64_t unix_ns) {
  if (unix_ns == 0) return "no limit";
  const time_t seconds = unix_ns / 1'000'000'000;
  tm utc{};
  gmtime_r(&seconds, &utc);
  char text[32];
  strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S UTC", &utc);
  return text;
}

std::string text_of(const Json& value) {
  return value.is_string() ? value.get<std::string>() : value.dump();
}

std::string words_of(const Json& list) {
  std::string all;
  for (const Json& entry : list) {
    all += (all.empty() ? "" : " ") + display(text_of(entry), 0);
  }
  return all;
}

std::string keys_of(const Json& document) {
  const bool scoped = !document.value("prefix_hex", "").empty();
  if (document.value("version", 1) > 1 && !scoped) return "as listed under allow";
  const Result<std::string> prefix = decode(document.value("prefix_hex", ""), Encoding::HEX);
  return prefix && !prefix->empty() ? "that start with " + display(*prefix, 0) : "all";
}

Result<int> inspect(const Common& common) {
  TOOLS_TRY(const std::string ticket, ticket_of(common));
  aspen_op_t* raw = nullptr;
  if (const int32_t status = aspen_ticket_inspect(ticket.c_str(), &raw); status != ASPEN_OK) {
    return std::unexpected(refused(status));
  }
  const Op op(raw);
  const bool expired = aspen_op_status(raw) == ASPEN_GRANT_EXPIRED;
  if (aspen_op_status(raw) != ASPEN_OK && !expired) return std::unexpected(failure_of(raw, Kind::READ));
  const Json document = Json::parse(aspen_op_text(raw), nullptr, false);
  if (!document.is_object()) return fail(ASPEN_INTERNAL, "the library's answer is not JSON");
  const int exit_code = expired ? kExitNo : kExitOk;
  if (common.format == Format::JSON) {
    print_json(document);
    return exit_code;
  }
  const std::string until = date(document.value("not_after_unix_ns", int64_t{0}));
  const Json tags = document.value("tags", Json());
  print_fields({{"id", document.value("id", "")},
                {"network", text_of(document.value("network_id", Json("")))},
                {"roles", text_of(document.value("roles", Json("")))},
                {"keys", keys_of(document)},
                {"allow", words_of(document.value("allow", Json::array()))},
                {"tags", tags.is_null() ? "any"
                         : tags.empty() ? "none"
                                        : words_of(tags)},
                {"valid until", until + (expired ? ", which has passed" : "")}});
  fmt::print("\n");
  Table table({"MEMBER TO DIAL", "ADDRESS"});
  for (const Json& peer : document.value("peers", Json::array())) {
    table.add({peer.value("node_id", ""), peer.value("address", "")});
  }
  table.print(stdout);
  return exit_code;
}

}  // namespace

void add_ticket(Program& program) {
  CLI::App* group = program.group("ticket", "create, inspect and revoke tickets", kExamples);
  auto wanted = std::make_shared<CreateArguments>();
  CLI::App* creation = program.command(
      group, "create", "create a ticket", kCreateExamples,
      [&program, wanted] { return create(with_root_key(program.common(), wanted->root_key_file), *wanted); });
  add_root_key_option(creation, wanted->root_key_file);
  creation->add_option("--role", wanted->role, "the role to grant (default: your own; with --valid, client)")
      ->option_text("client|member")
      ->check(CLI::IsMember({"client", "member"}));
  creation->add_option("--prefix", wanted->prefix, "only keys that start with this; for clients")
      ->option_text("PREFIX")
      ->each([wanted](const std::string&) { wanted->has_prefix = true; });
  creation
      ->add_option("--allow", wanted->allow,
                   "only this permission, on names with PREFIX, or on one =NAME; repeatable. One of" +
                       permission_list())
      ->option_text("PERMISSION[:PREFIX]")
      ->allow_extra_args(false)
      ->check([](const std::string& entry) {
        // The option parser reads these as an empty list, which would allow everything.
        return entry.empty() || entry == "{}" ? "name a permission, such as kv-read:app/" : "";
      });
  creation
      ->add_option(
          "--tag", wanted->tags,
          "holders may claim only these tags; repeatable. PREFIX* allows all that\nstart so, and they "
          "always have a +TAG")
      ->option_text("TAG")
      ->allow_extra_args(false)
      ->check([](const std::string& rule) { return rule.empty() || rule == "{}" ? "name a tag" : ""; });
  creation->add_flag("--no-tags", wanted->no_tags, "holders may claim no tags")->excludes("--tag");
  add_key_encoding(creation, wanted->encoding);
  Program::add_time(creation, "--valid", wanted->valid_ns,
                    "lifetime, such as 24h or 7d (default: until yours expires)");
  program.add_network(creation);

  auto common = std::make_shared<Common>();
  CLI::App* command = program.command(group, "inspect", "show a ticket's contents without connecting",
                                      kInspectExamples, [&program, common] {
                                        common->format = program.common().format;
                                        return inspect(*common);
                                      });
  command->add_option("TICKET", common->ticket, "the ticket, or @FILE (default: $ASPEN_TICKET)")
      ->option_text(" ");
  program.add_output(command);
  add_revoke(program, group);

  auto dir = std::make_shared<std::string>();
  command = program.command(group, "root-key", "export the network's root key", kRootKeyExamples,
                            [&program, dir] { return print_root_key(program.common(), *dir); });
  command->add_option("DIR", *dir, "the founder's data directory")->option_text(" ")->required();
  program.add_output(command);
}

}  // namespace aspen::tools
