// aspen kv put, get, del and cas: one key at a time.
#include <cstdio>

#include "tools/support/entry.h"

namespace aspen::tools {
namespace {

constexpr const char* kFooter =
    R"(Keys and values are bytes. A key is 1 to 4096 bytes; a value is at most 4 MiB.
VALUE is text, @FILE, @@text for text that starts with @, or - for standard input.
Reads are linearizable unless you pass --stale or --max-age. A successful write is on disk on a
majority of the members.

Examples:
  aspen kv put greeting hello
  aspen kv get greeting
  aspen kv list --prefix user/
  aspen kv cas counter 8 --expect 7
  aspen kv txn '{"then": [{"delete": "a"}, {"put": "b", "value": "moved"}]}')";

constexpr const char* kPutExamples = R"(Examples:
  aspen kv put greeting hello
  aspen kv put config @config.json        the content of a file
  make-report | aspen kv put report -     standard input
  aspen kv put member/1 here --lease 42   deleted when the lease expires (see `aspen lease`)
  aspen kv put session ada --ttl 30m      deleted after 30 minutes
  aspen kv put --hex 00ff01 hello         a binary key
  aspen kv put -- -dash value             after --, nothing is an option)";

constexpr const char* kGetExamples =
    R"(On a terminal, unprintable bytes are escaped. A pipe or file gets the exact value, without a newline.
Exits with 3 if the key does not exist.

Examples:
  aspen kv get greeting
  aspen kv get config > config.json
  aspen kv get config --revision 1204     an earlier value
  aspen kv get greeting -o json | jq .mod_revision)";

constexpr const char* kDelExamples =
    R"(Deleting a missing key succeeds; the output says whether it existed. --prefix deletes large ranges in
several steps, so it is not atomic.

Examples:
  aspen kv remove greeting
  aspen kv remove --prefix user/
  aspen kv remove greeting -o json | jq .existed)";

constexpr const char* kCasExamples =
    R"(Writes VALUE atomically if the condition is true. Otherwise prints the current value and exits with 3.
Give exactly one condition.

Examples:
  aspen kv cas lock me --absent           only if the key does not exist
  aspen kv cas lock me --absent --lease 42
  aspen kv cas counter 8 --expect 7       only if it is 7
  aspen kv cas config @new.json --revision 42
  aspen kv cas seat 12A --present         only if the key exists)";

struct KeyArguments {
  std::string key;
  std::string value;
  Encoding encoding = Encoding::TEXT;
  bool literal = false;
  ReadArguments read;
  uint64_t lease = 0;  // of put and cas
  int64_t ttl_ns = 0;  // of put
};

struct DelArguments : KeyArguments {
  std::optional<std::string> prefix;
  bool all = false;
};

struct CasArguments : KeyArguments {
  std::string expected;
  uint64_t revision = 0;
  int32_t comparison = 0;
  int conditions = 0;  // given
};

void add_key(CLI::App* command, KeyArguments& arguments) {
  command->add_option("KEY", arguments.key, "the key")->option_text(" ")->required();
  add_key_encoding(command, arguments.encoding);
}

void add_value(CLI::App* command, KeyArguments& arguments) {
  command->add_option("VALUE", arguments.value, "the value, @FILE, or - for standard input")
      ->option_text(" ")
      ->required();
  command->add_flag("--literal", arguments.literal, "do not treat - or @... in VALUE as input files");
  command->add_option("--lease", arguments.lease, "delete the key when this lease expires")
      ->option_text("LEASE")
      ->transform(Program::whole_number());
}

Result<std::string> value_argument(const KeyArguments& arguments, const std::string& text) {
  return arguments.literal ? Result<std::string>(text) : read_value(text);
}

// What a write changed, as fields of the answer.
struct Change {
  bool existed = false;
  uint64_t previous_revision = 0;
};

Change change_of(const Op& op) {
  uint8_t existed = 0;
  Change change;
  if (aspen_op_change(op.get(), 0, &existed, &change.previous_revision) == ASPEN_OK) change.existed = existed;
  return change;
}

Json change_json(std::string_view key, const Op& op) {
  const Change change = change_of(op);
  Json document;
  add_bytes(document, "key", key);
  document["revision"] = aspen_op_revision(op.get());
  document["existed"] = change.existed;
  document["previous_revision"] = change.previous_revision;
  return document;
}

Result<int> put(const Common& common, const KeyArguments& arguments) {
  TOOLS_TRY(const std::string key, decode(arguments.key, arguments.encoding));
  TOOLS_TRY(const std::string value, value_argument(arguments, arguments.value));
  const Deadline deadline(common.timeout_ns);
  TOOLS_TRY(Node node, open_client(common, deadline, Kind::WRITE));
  aspen_call_options_t options = write_options(common, deadline);
  options.lease = arguments.lease;
  Result<Op> written = with_lease(call(Kind::WRITE, [&](aspen_op_t** out) {
    if (arguments.ttl_ns > 0) {
      return aspen_kv_put_ttl(node.get(), key.data(), key.size(), value.data(), value.size(),
                              arguments.ttl_ns, &options, nullptr, 0, out);
    }
    return aspen_kv_put(node.get(), key.data(), key.size(), value.data(), value.size(), &options, nullptr, 0,
                        out);
  }));
  TOOLS_TRY(const Op op, std::move(written));
  if (common.format == Format::JSON) {
    Json document = change_json(key, op);
    if (arguments.ttl_ns > 0) document["lease"] = aspen_op_lease(op.get());
    print_json(document);
  } else {
    fmt::print("{} at revision {}\n", change_of(op).existed ? "replaced" : "created",
               aspen_op_revision(op.get()));
  }
  return kExitOk;
}

Result<int> get(const Common& common, const KeyArguments& arguments) {
  TOOLS_TRY(const std::string key, decode(arguments.key, arguments.encoding));
  const Deadline deadline(common.timeout_ns);
  TOOLS_TRY(Node node, open_client(common, deadline));
  const aspen_call_options_t options = call_options(deadline, arguments.read);
  TOOLS_TRY(Op op, call(Kind::READ, [&](aspen_op_t** out) {
              return aspen_kv_get(node.get(), key.data(), key.size(), &options, nullptr, 0, out);
            }));
  aspen_entry_t entry;
  if (aspen_op_entry(op.get(), 0, &entry) != ASPEN_OK) {
    return fail_hint(ASPEN_NOT_FOUND, fmt::format("no key `{}`", display(key, 80)),
                     "`aspen kv list --prefix ... --keys-only` lists the keys");
  }
  if (common.format == Format::JSON) {
    print_json(entry_json(entry, aspen_op_entry_lease(op.get(), 0)));
  } else if (is_terminal(stdout)) {
    fmt::print("{}\n", display(value_of(entry), 0));
  } else {
    std::fwrite(entry.value, 1, entry.value_size, stdout);
  }
  return kExitOk;
}

Result<int> del_prefix(const Common& common, const DelArguments& arguments) {
  TOOLS_TRY(const std::string prefix, decode(*arguments.prefix, arguments.encoding));
  const std::string start = prefix.empty() ? std::string(1, '\0') : prefix;  // --all has confirmed that
  const std::string end = prefix_end(prefix);
  const Deadline deadline(common.timeout_ns);
  TOOLS_TRY(Node node, open_client(common, deadline, Kind::WRITE));
  aspen_call_options_t options = write_options(common, deadline);
  if (!common.timeout_given) options.timeout_ns = 0;  // for each step
  TOOLS_TRY(Op op, call(Kind::WRITE, [&](aspen_op_t** out) {
              return aspen_kv_delete_range(node.get(), start.data(), start.size(), end.data(), end.size(),
                                           &options, nullptr, 0, out);
            }));
  aspen_result_t result{};
  aspen_op_result(op.get(), 0, &result);
  if (common.format == Format::JSON) {
    print_json({{"deleted", result.count}, {"revision", aspen_op_revision(op.get())}});
  } else {
    fmt::print("{} {} deleted\n", result.count, result.count == 1 ? "key" : "keys");
  }
  return kExitOk;
}

Result<int> del(const Common& common, const DelArguments& arguments) {
  if (arguments.prefix.has_value() == !arguments.key.empty()) {
    return fail_hint(kUsage, "remove takes a KEY or a --prefix", "one of them; see `aspen kv remove --help`");
  }
  // As an unset variable of a script gives it.
  if (arguments.prefix && arguments.prefix->empty() && !arguments.all) {
    return fail_hint(kUsage, "an empty --prefix matches every key", "add --all to delete them all");
  }
  if (arguments.prefix) return del_prefix(common, arguments);
  TOOLS_TRY(const std::string key, decode(arguments.key, arguments.encoding));
  const Deadline deadline(common.timeout_ns);
  TOOLS_TRY(Node node, open_client(common, deadline, Kind::WRITE));
  const aspen_call_options_t options = write_options(common, deadline);
  TOOLS_TRY(Op op, call(Kind::WRITE, [&](aspen_op_t** out) {
              return aspen_kv_delete(node.get(), key.data(), key.size(), &options, nullptr, 0, out);
            }));
  if (common.format == Format::JSON) {
    print_json(change_json(key, op));
  } else if (change_of(op).existed) {
    fmt::print("deleted at revision {}\n", aspen_op_revision(op.get()));
  } else {
    fmt::print("was not there\n");
  }
  return kExitOk;
}

// The answer of a swap whose condition did not hold: what the key has instead.
void print_not_swapped(const Common& common, const std::string& key, const Op& op) {
  aspen_entry_t entry;
  const bool present = aspen_op_entry(op.get(), 0, &entry) == ASPEN_OK;
  if (common.format == Format::JSON) {
    Json document;
    add_bytes(document, "key", key);
    document["succeeded"] = false;
    document["revision"] = nullptr;
    document["current"] = present ? entry_json(entry, aspen_op_entry_lease(op.get(), 0)) : Json(nullptr);
    print_json(document);
  } else if (present) {
    fmt::print("not swapped: the key has revision {} and value {}\n", entry.mod_revision,
               display(value_of(entry), 80));
  } else {
    fmt::print("not swapped: the key is absent\n");
  }
}

Result<int> cas(const Common& common, const CasArguments& arguments) {
  if (arguments.conditions != 1) {
    return fail_hint(
        kUsage, arguments.conditions ? "cas takes one condition" : "cas needs a condition",
        "exactly one of --absent, --present, --expect VALUE, --revision N; see `aspen kv cas --help`");
  }
  TOOLS_TRY(const std::string key, decode(arguments.key, arguments.encoding));
  TOOLS_TRY(const std::string value, value_argument(arguments, arguments.value));
  TOOLS_TRY(const std::string expected, value_argument(arguments, arguments.expected));
  const Deadline deadline(common.timeout_ns);
  TOOLS_TRY(Node node, open_client(common, deadline, Kind::WRITE));
  aspen_call_options_t options = write_options(common, deadline);
  options.lease = arguments.lease;
  TOOLS_TRY(Op op, with_lease(call(Kind::WRITE, [&](aspen_op_t** out) {
              return aspen_kv_cas(node.get(), key.data(), key.size(), arguments.comparison, expected.data(),
                                  expected.size(), arguments.revision, value.data(), value.size(), &options,
                                  nullptr, 0, out);
            })));
  if (!aspen_op_succeeded(op.get())) {
    print_not_swapped(common, key, op);
    return kExitNo;
  }
  if (common.format == Format::JSON) {
    Json document;
    add_bytes(document, "key", key);
    document["succeeded"] = true;
    document["revision"] = aspen_op_revision(op.get());
    document["current"] = nullptr;
    print_json(document);
  } else {
    fmt::print("swapped at revision {}\n", aspen_op_revision(op.get()));
  }
  return kExitOk;
}

void add_conditions(CLI::App* command, CasArguments& arguments) {
  const auto choose = [&arguments](int32_t comparison) {
    ++arguments.conditions;
    arguments.comparison = comparison;
  };
  const std::string group = "Condition (exactly one)";
  command->add_flag_callback(
             "--absent", [choose] { choose(ASPEN_IF_ABSENT); }, "the key does not exist")
      ->group(group);
  command->add_flag_callback(
             "--present", [choose] { choose(ASPEN_IF_PRESENT); }, "the key exists")
      ->group(group);
  command
      ->add_option_function<std::string>(
          "--expect",
          [&arguments, choose](const std::string& text) {
            choose(ASPEN_IF_VALUE);
            arguments.expected = text;
          },
          "the key has this value (@FILE and - as for VALUE)")
      ->option_text("VALUE")
      ->group(group);
  command
      ->add_option_function<uint64_t>(
          "--revision",
          [&arguments, choose](const uint64_t& revision) {
            choose(ASPEN_IF_REVISION);
            arguments.revision = revision;
          },
          "the key was last written at this revision")
      ->option_text("N")
      ->transform(Program::whole_number())
      ->group(group);
}

template <typename Arguments>
CLI::App* add(Program& program, CLI::App* kv, const char* name, const char* description, const char* examples,
              Result<int> (*run)(const Common&, const Arguments&), std::shared_ptr<Arguments> arguments) {
  CLI::App* command = program.command(kv, name, description, examples, [&program, run, arguments] {
    return run(program.common(), *arguments);
  });
  add_key(command, *arguments);
  return command;
}

}  // namespace

void add_kv(Program& program) {
  CLI::App* kv = program.group("kv", "read and write keys", kFooter);

  auto for_put = std::make_shared<KeyArguments>();
  CLI::App* put_command = add(program, kv, "put", "write a key", kPutExamples, put, for_put);
  add_value(put_command, *for_put);
  Program::add_time(put_command, "--ttl", for_put->ttl_ns,
                    "delete the key after this time, using a new lease");
  put_command->get_option("--ttl")->excludes("--lease");
  program.add_network(put_command);

  auto for_get = std::make_shared<KeyArguments>();
  CLI::App* get_command = add(program, kv, "get", "read a key", kGetExamples, get, for_get);
  add_read(get_command, for_get->read);
  program.add_network(get_command);

  auto for_del = std::make_shared<DelArguments>();
  CLI::App* del_command =
      add(program, kv, "remove", "delete a key, or all keys under a prefix", kDelExamples, del, for_del);
  del_command->get_option("KEY")->required(false);
  del_command->add_option("--prefix", for_del->prefix, "delete all keys with this prefix")
      ->option_text("PREFIX");
  del_command->add_flag("--all", for_del->all, "allow an empty PREFIX, which deletes every key");
  program.add_network(del_command);

  add_kv_range(program, kv);
  add_kv_txn(program, kv);
  add_kv_compact(program, kv);
  add_kv_protect(program, kv);

  auto for_cas = std::make_shared<CasArguments>();
  CLI::App* cas_command =
      add(program, kv, "cas", "compare and swap: write if a condition holds", kCasExamples, cas, for_cas);
  add_value(cas_command, *for_cas);
  add_conditions(cas_command, *for_cas);
  program.add_network(cas_command);
  for (CLI::App* write : {put_command, del_command, cas_command}) program.add_fence(write);
}

}  // namespace aspen::tools
