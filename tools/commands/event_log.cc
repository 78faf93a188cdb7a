// aspen log: append, read, list, info, create, trim, cursor, recover, delete.
#include <chrono>
#include <ctime>

#include "tools/support/line_input.h"
#include "tools/support/streams.h"

namespace aspen::tools {
namespace {

constexpr const char* kLogAppendHelp =
    R"(Prints each record's offset once it is durable. Without DATA, each line of standard input is one record.
With --producer, records that the log has already are skipped, so an interrupted command can be repeated.

Examples:
  aspen log append orders '{"id": 7}'
  aspen log append orders @order.json --expect-offset 12
  aspen log append orders --producer import-1 --sequence 1 < orders.jsonl)";

constexpr const char* kLogReadHelp =
    R"(Prints each record's data and a line end. With -o json each line is {"offset","time","time_ns","data",
"data_base64","log_id"}. With --cursor it saves its position after each batch that it has printed.

Examples:
  aspen log read orders --from 100 --count 10 --offsets
  aspen log read orders --since 15m --follow
  aspen log read orders --cursor billing)";

constexpr const char* kLogCreateHelp =
    R"(A setting that is not given keeps its value. `none` removes a retention limit.

Examples:
  aspen log create orders --age-max 7d --bytes-max 10GiB
  aspen log create clicks --durability interval --replicas 1)";

constexpr const char* kLogCursorHelp = R"(Examples:
  aspen log cursor orders
  aspen log cursor orders billing 100
  aspen log cursor orders billing --delete)";

constexpr const char* kLogRecoverHelp =
    R"(Restarts a log from its newest surviving replica. The members that held the others must have been removed
(`aspen member remove --force`) or wiped. Records that only they had are missing, and their offsets are used
again. It needs the admin permission.

Examples:
  aspen log recover orders)";

constexpr std::array kDurabilityNames = {"", "synced", "interval", "memory"};

struct EventLogArguments {
  std::string name;
  std::optional<std::string> data;
  std::optional<uint64_t> offset;
  uint64_t log_id = 0;
  std::string producer;
  std::string changed_resend;
  uint64_t sequence = 0;
  std::optional<std::string> from, since, cursor;
  std::optional<uint64_t> count;
  bool follow = false;
  bool offsets = false;
  bool remove = false;
  uint32_t replicas = 0;
  std::string durability;
  int64_t sync_interval_ns = 0;
  std::optional<std::string> age_max, records_max, bytes_max;
};

template <typename Function, typename... Arguments>
Result<Op> event_log_call(MeshClient& client, Kind kind, Function function, const std::string& name,
                          Arguments... arguments) {
  client.restart_deadline();
  return client.run(kind, function, client.options(aspen_event_log_options_init), name.c_str(), arguments...);
}

// For the calls that take an offset, which is one of the log `log_id` unless that is 0.
template <typename Function, typename... Arguments>
Result<Op> event_log_change(MeshClient& client, Function function, const std::string& name, uint64_t log_id,
                            Arguments... arguments) {
  client.restart_deadline();
  aspen_event_log_options_t options = client.options(aspen_event_log_options_init);
  options.log_id = log_id;
  return client.run(Kind::WRITE, function, options, name.c_str(), arguments...);
}

// Splits `records` into batches, and advances the offset and the sequence in `options`.
Result<> append_records(MeshClient& client, Format format, const std::string& name,
                        aspen_event_log_append_options_t& options, std::span<const aspen_bytes_t> records) {
  while (!records.empty()) {
    size_t count = 0;
    const size_t count_max = std::min(records.size(), aspen_limit_get(ASPEN_LIMIT_EVENT_LOG_BATCH_RECORDS));
    for (size_t bytes = 0; count < count_max; ++count) {
      bytes += records[count].size;
      if (count > 0 && bytes > aspen_limit_get(ASPEN_LIMIT_EVENT_LOG_RECORD_BYTES)) break;
    }
    TOOLS_TRY(const Op op,
              client.run(Kind::WRITE, aspen_event_log_append, options, name.c_str(), records.data(), count));
    const aspen_log_appended_t& done = *aspen_op_log_appended(op.get());
    if (done.duplicates > 0) {
      format == Format::JSON ? print_json({{"duplicates", done.duplicates}})
                             : fmt::print(stderr, "aspen: skipped {} already stored\n", done.duplicates);
    }
    for (uint64_t offset = done.end - done.records; offset < done.end; ++offset)
      format == Format::JSON ? fmt::print("{{\"offset\":{}}}\n", offset) : fmt::print("{}\n", offset);
    if (options.conditional != 0) options.expected_offset += count;
    if (options.sequence != 0) options.sequence += count;
    records = records.subspan(count);
    client.restart_deadline();
  }
  return flush_answer();
}

Result<int> event_log_append(const Common& common, const EventLogArguments& arguments) {
  const uint64_t bytes_max = aspen_limit_get(ASPEN_LIMIT_EVENT_LOG_RECORD_BYTES);
  TOOLS_TRY(const std::string data, read_value(arguments.data.value_or(""), bytes_max));
  MeshClient client(common);
  aspen_event_log_append_options_t options = client.options(aspen_event_log_append_options_init);
  options.conditional = arguments.offset ? 1 : 0;
  options.expected_offset = arguments.offset.value_or(0);
  options.producer = arguments.producer.c_str();
  options.changed_resend = arguments.changed_resend.c_str();
  options.sequence = arguments.sequence;
  options.log_id = arguments.log_id;
  const auto append = [&](const std::vector<aspen_bytes_t>& records) -> Result<> {
    if (!records.empty()) return append_records(client, common.format, arguments.name, options, records);
    // Only to check the name and the connection. The ticket may allow appends but no reads.
    const Result<Op> op = event_log_call(client, Kind::READ, aspen_event_log_get, arguments.name);
    if (op || op.error().code == ASPEN_NOT_FOUND || op.error().code == ASPEN_PERMISSION_DENIED) return {};
    return std::unexpected(op.error());
  };
  if (arguments.data) {
    TOOLS_CHECK(append({{data.data(), data.size()}}));
  } else {
    TOOLS_CHECK(send_lines(client, bytes_max, append));
  }
  return kExitOk;
}

Result<> set_read_start(const EventLogArguments& arguments, aspen_event_log_read_options_t& options) {
  options.from = arguments.from ? ASPEN_LOG_FROM_END : ASPEN_LOG_FROM_FIRST;
  if (arguments.cursor) {
    options.from = ASPEN_LOG_FROM_CURSOR;
    options.cursor = arguments.cursor->c_str();
  } else if (arguments.since) {
    options.from = ASPEN_LOG_FROM_TIME;
    TOOLS_TRY(options.time_ns, parse_time("--since", *arguments.since));
  } else if (arguments.from.value_or("end") != "end") {
    const Result<uint64_t> offset = parse_count(*arguments.from);
    if (!offset) return fail(kUsage, "--from is `{}`; give an offset or `end`", display(*arguments.from, 40));
    options.from = ASPEN_LOG_FROM_OFFSET;
    options.offset = *offset;
  }
  return {};
}

std::string log_record_line(const aspen_log_record_t& record, Format format, bool offsets, bool terminal) {
  if (format == Format::JSON) {
    Json document = {{"offset", record.offset},
                     {"time", utc_time(static_cast<uint64_t>(record.time_ns) / 1'000'000)},
                     {"time_ns", record.time_ns}};
    add_bytes(document, "data", data_of(record));
    document["log_id"] = record.log_id;
    return json_text(document) + "\n";
  }
  if (offsets) return fmt::format("{}  {}\n", record.offset, display(data_of(record), 0));
  return (terminal ? display(data_of(record), 0) : std::string(data_of(record))) + "\n";
}

Result<int> event_log_read(const Common& common, const EventLogArguments& arguments) {
  MeshClient client(common);
  aspen_event_log_read_options_t options = client.options(aspen_event_log_read_options_init);
  options.follow = arguments.follow ? 1 : 0;
  options.log_id = arguments.log_id;
  TOOLS_CHECK(set_read_start(arguments, options));
  // A mistyped name must not look like an empty log.
  if (!arguments.follow) TOOLS_CHECK(event_log_call(client, Kind::READ, aspen_event_log_get, arguments.name));
  TOOLS_TRY(const Op opened, client.run(Kind::READ, aspen_event_log_read, options, arguments.name.c_str()));
  const auto reader = owned(aspen_op_take_log_reader(opened.get()), aspen_log_reader_free);
  const auto next = [&](aspen_log_reader_t* handle, std::nullptr_t, aspen_cq_t* queue, uint64_t tag,
                        aspen_op_t** op) {
    aspen_event_log_options_t wait = client.options(aspen_event_log_options_init);
    wait.timeout_ns = arguments.follow ? 0 : common.timeout_ns;
    return aspen_log_reader_next(handle, &wait, queue, tag, op);
  };
  const bool terminal = is_terminal(stdout);
  for (uint64_t left = arguments.count.value_or(UINT64_MAX); left > 0 && !client.interrupted();) {
    const Result<Op> op = client.next(next, reader.get());
    if (!op && arguments.follow && client.interrupted()) break;
    if (!op) return std::unexpected(op.error());
    auto batch = records(aspen_op_log_record_list, *op);
    if (batch.empty()) return kExitOk;
    batch = batch.first(std::min<uint64_t>(batch.size(), left));
    left -= batch.size();
    for (const aspen_log_record_t* record : batch) {
      const std::string line = log_record_line(*record, common.format, arguments.offsets, terminal);
      std::fwrite(line.data(), 1, line.size(), stdout);
    }
    TOOLS_CHECK(flush_answer());
    if (!arguments.cursor) continue;
    TOOLS_CHECK(event_log_change(client, aspen_event_log_cursor_save, arguments.name, batch.back()->log_id,
                                 arguments.cursor->c_str(), batch.back()->offset + 1));
  }
  if (client.interrupted() && !arguments.follow) return fail(ASPEN_CANCELLED, "the read was interrupted");
  return kExitOk;
}

Json log_info_json(const aspen_log_info_t& info) {
  const auto limit = [](auto value) { return value != 0 ? Json(value) : Json(); };
  const bool reachable = *info.leader != '\0';
  const auto known = [&](auto value) { return reachable ? Json(value) : Json(); };
  return {{"name", info.name},
          {"id", info.id},
          {"first", known(info.first)},
          {"end", known(info.end)},
          {"records", known(info.end - info.first)},
          {"bytes", known(info.bytes)},
          {"replicas", info.replicas},
          {"durability", kDurabilityNames.at(static_cast<size_t>(info.durability))},
          {"sync_interval_ms", limit(info.sync_interval_ns / 1'000'000)},
          {"age_max_ms", limit((info.age_max_ns + 999'999) / 1'000'000)},
          {"records_max", limit(info.records_max)},
          {"bytes_max", limit(info.bytes_max)},
          {"leader", known(info.leader)},
          {"nodes", texts(info.nodes, info.nodes_count)}};
}

Result<int> print_log_info(Format format, const Result<Op>& op) {
  if (!op) return std::unexpected(op.error());
  const Json document = log_info_json(*aspen_op_log_info(op->get()));
  std::vector<std::pair<std::string, std::string>> fields;
  for (auto field = document.begin(); field != document.end(); ++field) {
    std::string text;
    for (const Json& item : field.value())
      text += (text.empty() ? "" : " ") + (item.is_string() ? item.get<std::string>() : item.dump());
    fields.emplace_back(field.key(), text.empty() ? "none" : display(text, 0));
  }
  format == Format::JSON ? print_json(document) : print_fields(fields);
  return kExitOk;
}

Result<int> event_log_list(const Common& common, const EventLogArguments& /*arguments*/) {
  MeshClient client(common);
  Json rows = Json::array();
  std::string after;
  for (size_t before = SIZE_MAX; std::exchange(before, rows.size()) != rows.size();) {
    TOOLS_TRY(const Op op, event_log_call(client, Kind::READ, aspen_event_log_list, after));
    for (const aspen_log_info_t* info : records(aspen_op_log_info_list, op)) {
      after = info->name;
      rows.push_back(log_info_json(*info));
    }
  }
  print_rows(common.format, "logs", rows,
             {"name", "first", "end", "records", "bytes", "replicas", "durability"});
  return kExitOk;
}

Result<int> event_log_info(const Common& common, const EventLogArguments& arguments) {
  MeshClient client(common);
  return print_log_info(common.format,
                        event_log_call(client, Kind::READ, aspen_event_log_get, arguments.name));
}

// 0 if the option is absent.
template <typename T, typename Parse>
Result<T> parse_retention(const char* option, const std::optional<std::string>& text, Parse parse) {
  if (!text || *text == "none") return text ? INT64_MAX : 0;
  const Result<T> value = parse(*text);
  if (value && *value > 0) return value;
  return fail(kUsage, "{}: {}; `none` removes the limit", option,
              value ? "it must be above 0" : value.error().message);
}

Result<int> event_log_create(const Common& common, const EventLogArguments& arguments) {
  MeshClient client(common);
  aspen_event_log_configure_options_t options = client.options(aspen_event_log_configure_options_init);
  options.replicas = arguments.replicas;
  options.durability = static_cast<int32_t>(std::ranges::find(kDurabilityNames, arguments.durability) -
                                            kDurabilityNames.begin());
  options.sync_interval_ns = arguments.sync_interval_ns;
  const auto parse_age = [](std::string_view text) { return parse_duration(text); };
  TOOLS_TRY(options.age_max_ns, parse_retention<int64_t>("--age-max", arguments.age_max, parse_age));
  TOOLS_TRY(options.records_max,
            parse_retention<uint64_t>("--records-max", arguments.records_max, parse_count));
  TOOLS_TRY(options.bytes_max, parse_retention<uint64_t>("--bytes-max", arguments.bytes_max, parse_size));
  return print_log_info(common.format,
                        client.run(Kind::WRITE, aspen_event_log_configure, options, arguments.name.c_str()));
}

Result<int> event_log_trim(const Common& common, const EventLogArguments& arguments) {
  MeshClient client(common);
  return print_log_info(common.format, event_log_change(client, aspen_event_log_trim, arguments.name,
                                                        arguments.log_id, *arguments.offset));
}

Result<int> event_log_cursor(const Common& common, const EventLogArguments& arguments) {
  MeshClient client(common);
  if (arguments.remove) {
    TOOLS_CHECK(event_log_call(client, Kind::WRITE, aspen_event_log_cursor_delete, arguments.name,
                               arguments.cursor->c_str()));
  } else if (arguments.offset) {
    TOOLS_CHECK(event_log_change(client, aspen_event_log_cursor_save, arguments.name, arguments.log_id,
                                 arguments.cursor->c_str(), *arguments.offset));
  }
  TOOLS_TRY(const Op cursors, event_log_call(client, Kind::READ, aspen_event_log_cursors, arguments.name));
  TOOLS_TRY(const Op info, event_log_call(client, Kind::READ, aspen_event_log_get, arguments.name));
  const uint64_t end = aspen_op_log_info(info.get())->end;
  Json rows = Json::array();
  for (const aspen_log_cursor_t* one : records(aspen_op_log_cursor_list, cursors)) {
    if (!arguments.cursor || *arguments.cursor == one->name)
      rows.push_back(
          {{"cursor", one->name}, {"offset", one->offset}, {"lag", end - std::min(end, one->offset)}});
  }
  print_rows(common.format, "cursors", rows, {"cursor", "offset", "lag"});
  return arguments.cursor && rows.empty() && !arguments.remove ? kExitNo : kExitOk;
}

Result<int> event_log_recover(const Common& common, const EventLogArguments& arguments) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, client.run(Kind::WRITE, aspen_event_log_recover,
                                    client.options(aspen_copies_options_init), arguments.name.c_str()));
  const aspen_log_recovery_t& found = *aspen_op_log_recovery(op.get());
  const std::string time = utc_time(static_cast<uint64_t>(found.time_ns) / 1'000'000);
  if (common.format == Format::JSON) {
    print_json({{"recovered", arguments.name},
                {"source", found.source},
                {"end", found.end},
                {"time", found.time_ns != 0 ? Json(time) : Json()},
                {"survivors", found.survivors},
                {"voters", found.voters},
                {"warning", found.warning}});
    return kExitOk;
  }
  print_fields({{"recovered", display(arguments.name, 0)},
                {"from member", found.source},
                {"replicas left", fmt::format("{} of {}", found.survivors, found.voters)},
                {"next offset", std::to_string(found.end)},
                {"last record", found.time_ns != 0 ? time : "none"}});
  if (*found.warning != '\0') fmt::print("{}\n", display(found.warning, 0));
  return kExitOk;
}

Result<int> event_log_delete(const Common& common, const EventLogArguments& arguments) {
  MeshClient client(common);
  TOOLS_CHECK(event_log_call(client, Kind::WRITE, aspen_event_log_delete, arguments.name));
  common.format == Format::JSON ? print_json({{"deleted", arguments.name}})
                                : print_reply(arguments.name + " is deleted", true);
  return kExitOk;
}

// CLI11 would read an empty argument as an absent one.
CLI::Option* add_given(CLI::App* command, const char* name, const char* shown,
                       std::optional<std::string>& value, const char* description) {
  return command
      ->add_option_function<std::string>(
          name, [&value](const std::string& text) { value = text; }, description)
      ->option_text(shown);
}

}  // namespace

void add_event_log(Program& program) {
  CLI::App* group =
      program.group("log", "append to, read and manage event logs",
                    "A log is durable, and is created by its first append (docs/guides/event-logs.md).");
  auto arguments = std::make_shared<EventLogArguments>();
  const auto add = [&](const char* name, const char* description, decltype(&event_log_read) run,
                       const char* help) {
    CLI::App* command = program.command(group, name, description, help, [&program, arguments, run] {
      return run(program.common(), *arguments);
    });
    if (run != event_log_list)
      command->add_option("NAME", arguments->name, "the log's name")->option_text(" ")->required();
    program.add_network(command, "for each operation");
    return command;
  };
  const auto number = [](CLI::App* command, const char* name, auto& value, const char* description) {
    return command->add_option(name, value, description)
        ->option_text(*name == '-' ? "N" : " ")
        ->transform(Program::whole_number());
  };
  CLI::App* append = add("append", "append records", event_log_append, kLogAppendHelp);
  add_given(append, "DATA", " ", arguments->data, "the record: text, @FILE, or - for all of standard input");
  number(append, "--expect-offset", arguments->offset, "fail unless the first record would get this offset");
  CLI::Option* producer = append->add_option("--producer", arguments->producer, "the producer's name");
  producer->option_text("NAME")->needs(
      number(append, "--sequence", arguments->sequence, "its number for the first record, from 1")
          ->needs(producer));
  append
      ->add_option("--changed-resend", arguments->changed_resend,
                   "for new data under old numbers: skip or refuse")
      ->option_text("RULE")
      ->needs(producer);

  CLI::App* read = add("read", "print records", event_log_read, kLogReadHelp);
  CLI::Option* from =
      add_given(read, "--from", "OFFSET", arguments->from, "or `end`; default: the oldest record");
  CLI::Option* since =
      add_given(read, "--since", "TIME", arguments->since, "an age, or a time with its zone");
  add_given(read, "--cursor", "NAME", arguments->cursor, "resume at this cursor, and advance it")
      ->excludes(from)
      ->excludes(since->excludes(from));
  read->add_flag("-f,--follow", arguments->follow, "wait for new records");
  number(read, "--count", arguments->count, "exit after this many");
  read->add_flag("--offsets", arguments->offsets, "begin each line with the offset, and escape the data");

  add("list", "list the logs", event_log_list, "Examples:\n  aspen log list");
  add("info", "show a log's id, extent, settings and replicas", event_log_info,
      "Examples:\n  aspen log info orders");

  CLI::App* create = add("create", "create a log, or change its settings", event_log_create, kLogCreateHelp);
  number(create, "--replicas", arguments->replicas, "initially 3")->check(CLI::Range(1u, UINT32_MAX));
  create
      ->add_option("--durability", arguments->durability,
                   "synced (the default), interval or memory; cannot change")
      ->option_text("KIND")
      ->check(CLI::IsMember({"synced", "interval", "memory"}));
  Program::add_time(create, "--sync-interval", arguments->sync_interval_ns, "of `interval`; initially 1s");
  add_given(create, "--age-max", "TIME", arguments->age_max, "remove older records");
  add_given(create, "--records-max", "N", arguments->records_max, "keep this many records");
  add_given(create, "--bytes-max", "SIZE", arguments->bytes_max, "keep this many bytes");

  CLI::App* trim =
      add("trim", "remove the oldest records", event_log_trim, "Examples:\n  aspen log trim orders 1000");
  number(trim, "OFFSET", arguments->offset, "of the first record to keep")->required();

  CLI::App* cursor =
      add("cursor", "list, set or delete consumers' cursors", event_log_cursor, kLogCursorHelp);
  CLI::Option* named = add_given(cursor, "CURSOR", " ", arguments->cursor, "default: all");
  CLI::Option* offset = number(cursor, "OFFSET", arguments->offset, "set it to this next record to read");
  cursor->add_flag("--delete", arguments->remove, "delete it")->needs(named)->excludes(offset);

  for (CLI::App* command : {append, read, trim, cursor}) {
    CLI::Option* id = number(command, "--log-id", arguments->log_id,
                             "fail unless the log has this id (see `aspen log info`)")
                          ->check(CLI::Range(uint64_t{1}, UINT64_MAX));
    if (command == cursor) id->needs(offset);
  }

  add("recover", "restart a log that has lost its majority", event_log_recover, kLogRecoverHelp);
  add("remove", "delete a log with its records and cursors", event_log_delete,
      "Examples:\n  aspen log remove orders");
}

}  // namespace aspen::tools
