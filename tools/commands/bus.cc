// aspen bus emit and aspen bus read.
#include "tools/support/bytes_text.h"
#include "tools/support/json_input.h"
#include "tools/support/line_input.h"
#include "tools/support/program.h"
#include "tools/support/temp_dir.h"

namespace aspen::tools {
namespace {

constexpr const char* kBusEmitHelp =
    R"(Without JSON, each line of standard input is one event; blank lines are skipped. Exits when the back end
has all of them. With --nonce-file and --sequence, running the command again stores no event twice.

Examples:
  aspen bus emit orders '{"type": "order", "total": 250}'
  aspen bus emit orders --url redis://127.0.0.1 --nonce-file import.nonce --sequence 1 <orders.jsonl)";

constexpr const char* kBusReadHelp =
    R"(Prints one event per line, and the next cursor on stderr. With -o json each line is {"event","shard",
"offset","time_ms","cursor"}.

Examples:
  aspen bus read orders --filter '{"total": {"$gte": 100}}'
  aspen bus read orders --url nats://127.0.0.1 --cursor end --follow)";

struct BusArguments {
  std::string name;
  std::string url;
  std::string event;
  const CLI::Option* event_option = nullptr;
  std::string key;
  std::string nonce_file;
  uint64_t sequence = 0;
  uint32_t shards = 0;
  uint64_t events_max = 0;
  std::string cursor;
  std::string filter;
  uint64_t count = 0;
  bool follow = false;
  bool skip_removed = false;
};

class BusClient {
 public:
  explicit BusClient(const Common& common) : mesh_(common) {}

  Result<> open(const BusArguments& arguments) {
    const std::string url = trimmed(arguments.url).empty() ? "log://" : lowercase(trimmed(arguments.url));
    if (url.starts_with("memory"))
      return fail(kUsage, "a memory bus would end with this command; use log://, redis:// or nats://");
    if (!url.starts_with("log")) TOOLS_CHECK(open_embedded());
    aspen_bus_open_options_t options = mesh_.options(aspen_bus_open_options_init);
    options.url = url.starts_with("log") ? url.c_str() : arguments.url.c_str();
    options.shards = arguments.shards;
    options.events_max = arguments.events_max;
    options.nonce_file = arguments.nonce_file.c_str();
    TOOLS_TRY(const Op op, advised(mesh_.run(Kind::READ, aspen_bus_open, options, arguments.name.c_str())));
    bus_.reset(aspen_op_take_bus(op.get()));
    return {};
  }

  // Like MeshClient::run, for an operation on the bus. Each gets the whole --timeout.
  template <typename Function, typename Options, typename... Arguments>
  Result<Op> run(Kind kind, Function function, Options options, Arguments... arguments) {
    mesh_.restart_deadline();
    const auto on_bus = [&](aspen_node_t*, auto... rest) { return function(bus_.get(), rest...); };
    return advised(mesh_.run(kind, on_bus, options, arguments...));
  }
  MeshClient& mesh() { return mesh_; }

 private:
  // The usual hints are about the cluster.
  static Result<Op> advised(Result<Op> op) {
    if (!op && op.error().reason().empty()) op.error().hint = "see docs/guides/event-bus.md";
    return op;
  }

  // A broker needs no cluster, and so no ticket.
  Result<> open_embedded() {
    TOOLS_TRY(TempDir made, TempDir::make(""));
    aspen_node_options_t options;
    aspen_node_options_init(&options, sizeof options);
    options.dir = directory_.emplace(std::move(made)).path().c_str();
    TOOLS_TRY(const Op op,
              call(Kind::READ, [&](aspen_op_t** out) { return aspen_node_open(&options, nullptr, 0, out); }));
    mesh_.adopt(Node(aspen_op_take_node(op.get())));
    return {};
  }

  std::optional<TempDir> directory_;
  MeshClient mesh_;
  std::unique_ptr<aspen_bus_t, void (*)(aspen_bus_t*)> bus_{nullptr, aspen_bus_free};
};

Result<int> bus_emit(const Common& common, const BusArguments& arguments) {
  TOOLS_TRY(std::string event, read_value(arguments.event));
  TOOLS_TRY(event, decode_text_file(event));
  BusClient client(common);
  TOOLS_CHECK(client.open(arguments));
  aspen_bus_emit_options_t options = client.mesh().options(aspen_bus_emit_options_init);
  options.key = arguments.key.c_str();
  options.sequence = arguments.sequence;
  size_t line_number = 0;
  const auto emit = [&](const std::vector<aspen_bytes_t>& lines) -> Result<> {
    std::vector<aspen_bytes_t> events;
    Result<> valid;
    for (size_t i = 0; i < lines.size() && valid; ++i) {
      const std::string_view line = trimmed({static_cast<const char*>(lines[i].data), lines[i].size});
      ++line_number;
      if (line.empty() && arguments.event_option->count() == 0) continue;
      if ((valid = check_json(line))) events.push_back({line.data(), line.size()});
    }
    TOOLS_CHECK(client.run(Kind::WRITE, aspen_bus_emit, options, events.data(), events.size()));
    if (options.sequence != 0) options.sequence += events.size();
    if (valid || arguments.event_option->count() > 0) return valid;
    return fail(kUsage, "line {} is not JSON ({}); the lines before it were sent", line_number,
                valid.error().message);
  };
  Result<> emitted;
  if (arguments.event_option->count() > 0) {
    emitted = emit({{event.data(), event.size()}});
  } else if (auto sent = send_lines(client.mesh(), aspen_limit_get(ASPEN_LIMIT_BUS_EVENT_BYTES), emit);
             !sent) {
    emitted = std::unexpected(std::move(sent).error());
  }
  const aspen_bus_options_t plain = client.mesh().options(aspen_bus_options_init);
  TOOLS_CHECK(client.run(Kind::WRITE, aspen_bus_flush, plain));
  TOOLS_CHECK(emitted);
  TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_bus_statistics, plain));
  const aspen_bus_counters_t& counters = *aspen_op_bus_counters(op.get());
  if (common.format == Format::JSON) {
    print_json({{"bus", arguments.name}, {"stored", counters.stored}, {"duplicates", counters.duplicates}});
  } else {
    fmt::print("stored {}, duplicates {}\n", counters.stored, counters.duplicates);
  }
  return kExitOk;
}

Result<int> bus_read(const Common& common, const BusArguments& arguments) {
  TOOLS_TRY(std::string filter, read_value(arguments.filter));
  TOOLS_TRY(filter, decode_text_file(filter));
  if (filter.empty() && !arguments.filter.empty())
    return fail(kUsage, "the filter is empty; {{}} matches all events");
  if (const Result<> valid = check_json(filter); !valid && !filter.empty())
    return fail(kUsage, R"(the filter is not JSON: {}; an example is {{"type": "order"}})",
                valid.error().message);
  BusClient client(common);
  TOOLS_CHECK(client.open(arguments));
  std::string cursor = arguments.cursor;
  aspen_bus_read_options_t options = client.mesh().options(aspen_bus_read_options_init);
  options.cursor = cursor.c_str();
  options.filter = filter.c_str();
  options.count_max = 1000;
  options.skip_removed = arguments.skip_removed ? 1 : 0;
  auto subscription = owned<aspen_bus_subscription_t>(nullptr, aspen_bus_subscription_free);
  if (arguments.follow) {
    TOOLS_TRY(const Op opened, client.run(Kind::READ, aspen_bus_subscribe, options));
    subscription.reset(aspen_op_take_bus_subscription(opened.get()));
    fmt::print(stderr, "following {}; Ctrl-C ends it\n", arguments.name);
  }
  uint64_t left = arguments.count != 0 ? arguments.count : UINT64_MAX;
  for (bool more = true; more && left > 0 && std::fflush(stdout) == 0 && !client.mesh().interrupted();) {
    options.cursor = cursor.c_str();
    const Result<Op> batch = subscription
                                 ? client.mesh().next(aspen_bus_subscription_next, subscription.get())
                                 : client.run(Kind::READ, aspen_bus_poll, options);
    if (!batch && client.mesh().interrupted()) break;
    if (!batch) return std::unexpected(batch.error());
    for (const aspen_bus_event_t* event : records(aspen_op_bus_event_list, *batch)) {
      cursor = event->cursor;
      if (event->data_size == 0) {
        more = event->more != 0;
        break;
      }
      const std::string line = json_line(data_of(*event));
      if (common.format == Format::JSON) {
        fmt::print(R"({{"event":{},"shard":{},"offset":{},"time_ms":{},"cursor":"{}"}}{})", line,
                   event->shard, event->offset, event->time_ms, cursor, '\n');
      } else {
        fmt::print("{}\n", line);
      }
      if (--left == 0) break;
    }
  }
  if (std::fflush(stdout) == 0 && !cursor.empty()) fmt::print(stderr, "cursor: {}\n", display(cursor, 0));
  return kExitOk;
}

}  // namespace

void add_bus(Program& program) {
  CLI::App* group = program.group("bus", "emit and read the JSON events of an event bus",
                                  "A bus is kept in event logs, Redis or NATS (docs/guides/event-bus.md).");
  auto arguments = std::make_shared<BusArguments>();
  const auto add = [&](const char* name, const char* description, const char* help, decltype(&bus_emit) run) {
    CLI::App* command = program.command(group, name, description, help, [&program, arguments, run] {
      return run(program.common(), *arguments);
    });
    command->add_option("NAME", arguments->name, "the bus's name")->option_text(" ")->required();
    command
        ->add_option("--url", arguments->url,
                     "log:// (the default), redis://HOST or nats://HOST; or $ASPEN_BUS_URL")
        ->option_text("URL")
        ->envname("ASPEN_BUS_URL");
    program.add_network(command, "for each operation");
    return command;
  };
  const auto number = [](CLI::App* command, const char* name, auto& value, const char* description) {
    command->add_option(name, value, description)->option_text("N")->transform(Program::whole_number());
  };
  CLI::App* emit = add("emit", "store events", kBusEmitHelp, bus_emit);
  arguments->event_option =
      emit->add_option("JSON", arguments->event, "the event: text, @FILE, or - for all of standard input")
          ->option_text(" ");
  emit->add_option("--key", arguments->key, "events with the same key keep their order");
  emit->add_option("--nonce-file", arguments->nonce_file, "identifies this producer across runs")
      ->option_text("FILE");
  number(emit, "--sequence", arguments->sequence, "with --nonce-file: the first event's number, from 1");
  number(emit, "--shards", arguments->shards, "of a new bus; default: 1");
  number(emit, "--events-max", arguments->events_max, "set the retention of each shard");

  CLI::App* read = add("read", "print events", kBusReadHelp, bus_read);
  read->add_option("--filter", arguments->filter, "only matching events: text or @FILE")->option_text("JSON");
  read->add_option("--cursor", arguments->cursor, "where to resume, or end; default: the oldest event");
  read->add_flag("-f,--follow", arguments->follow, "wait for new events");
  number(read, "--count", arguments->count, "exit after this many events; 0 (the default): no limit");
  read->add_flag("--skip-removed", arguments->skip_removed,
                 "continue after events that retention has removed");
}

}  // namespace aspen::tools
