// aspen top: a live view of the network.
#include "tools/commands/top_screen.h"
#include "tools/support/mesh_client.h"

namespace aspen::tools {
namespace {

constexpr const char* kTopHelp =
    R"(Shows members, storeless peers, channels, services, queues, daemons by kind, migrations, the
daemons that have a problem, and jobs by kind.
What is in a named store is shown as NAME@store=STORE. With --store, only that
store's queues, daemons and jobs are shown.
TREND draws the last column's 12 latest values. Names need a ticket with the admin permission.
Keys: 1 to 9 show one table, 0 shows all, arrows or j and k scroll, q quits.
Without a terminal it prints once.

Examples:
  aspen top
  aspen top --once --interval 5s)";

constexpr int kTopTickMs = 50;

struct TopArguments {
  int64_t interval_ns = 1'000'000'000;
  bool once = false;
};

// Samples without blocking, so that keys work while a node is slow to answer.
class TopSampler {
 public:
  TopSampler(const Node& node, const std::string& store, int64_t interval_ns)
      : node_(node.get()), peers_in_store_(NameInStore{"peers", store}.text()), interval_ns_(interval_ns) {}

  // True if it updated the model.
  Result<bool> poll(TopModel& model) {
    if (!samples_ && monotonic_ns() >= due_ns_) TOOLS_CHECK(start(model.troubled_daemons()));
    if (stores_ && aspen_op_done(stores_.get())) take_stores(model);
    if (!samples_ || !aspen_op_done(samples_.get()) || !aspen_op_done(peers_.get())) return false;
    if (!std::ranges::all_of(daemons_, [](const auto& one) { return aspen_op_done(one.second.get()) != 0; }))
      return false;
    const Op samples = std::move(samples_);
    // As after Ctrl-Z. A silent node is a sample, not an error.
    if (aspen_op_status(samples.get()) == ASPEN_DEADLINE_EXCEEDED) return false;
    if (aspen_op_status(samples.get()) != ASPEN_OK)
      return std::unexpected(failure_of(samples.get(), Kind::READ));
    if (aspen_op_status(peers_.get()) == ASPEN_OK)
      model.set_peers(records(aspen_op_peer_list, peers_), aspen_node_id(node_));
    std::vector<std::pair<NameInStore, const aspen_daemon_info_t*>> daemons;
    for (const auto& [name, op] : daemons_) {
      if (aspen_op_status(op.get()) == ASPEN_OK) daemons.emplace_back(name, aspen_op_daemon_info(op.get()));
    }
    model.set_problems(daemons);
    model.update(records(aspen_op_metric_sample_list, samples));
    return true;
  }

 private:
  // No sample waits for this list, which needs a quorum.
  void take_stores(TopModel& model) {
    const Op op = std::move(stores_);
    if (aspen_op_status(op.get()) != ASPEN_OK) return;
    std::vector<std::string> names;
    for (const aspen_store_info_t* store : records(aspen_op_store_info_list, op))
      names.emplace_back(store->name);
    model.set_stores(std::move(names));
  }

  Result<> start(const std::vector<NameInStore>& troubled) {
    constexpr int64_t kTimeoutNs = 4'000'000'000;
    due_ns_ = monotonic_ns() + interval_ns_;
    const aspen_metrics_options_t metrics{
        .struct_size = sizeof metrics, .timeout_ns = kTimeoutNs, .of = peers_in_store_.c_str()};
    const aspen_mesh_options_t mesh{.struct_size = sizeof mesh, .timeout_ns = kTimeoutNs};
    aspen_op_t *peers = nullptr, *samples = nullptr;
    int32_t status = aspen_mesh_peers(node_, &mesh, nullptr, 0, &peers);
    if (status == ASPEN_OK) status = aspen_metrics_samples(node_, &metrics, nullptr, 0, &samples);
    peers_.reset(peers);
    samples_.reset(samples);
    if (status != ASPEN_OK) return std::unexpected(refused(status));
    if (aspen_op_t* op = nullptr; !stores_ && aspen_store_list(node_, nullptr, nullptr, 0, &op) == ASPEN_OK)
      stores_.reset(op);
    const aspen_daemon_options_t lookup{.struct_size = sizeof lookup, .timeout_ns = kTimeoutNs / 2};
    daemons_.clear();
    for (const NameInStore& daemon : troubled) {
      TOOLS_TRY(const Node store, store_of(node_, daemon.store));
      aspen_op_t* op = nullptr;
      if (aspen_daemon_get(store.get(), daemon.name.c_str(), &lookup, nullptr, 0, &op) == ASPEN_OK)
        daemons_.emplace_back(daemon, op);
    }
    return {};
  }

  aspen_node_t* node_;
  std::string peers_in_store_;
  int64_t interval_ns_, due_ns_ = 0;
  Op samples_, peers_, stores_;
  std::vector<std::pair<NameInStore, Op>> daemons_;
};

Json top_document(const TopModel& model) {
  Json document = {{"summary", model.summary}};
  for (const TopTable& table : model.tables) {
    Json& rows = document[lowercase(table.title)] = Json::array();
    for (const TopRow& row : table.rows) {
      rows.push_back({{"name", row.name}});
      for (size_t i = 0; i < row.cells.size(); ++i) {
        rows.back()[lowercase(table.columns[i].title)] =
            std::visit([](const auto& cell) { return Json(cell); }, row.cells[i]);
      }
    }
  }
  return document;
}

Result<int> print_top(TopSampler& sampler, TopModel& model, Signals& signals, Format format) {
  for (int updates = 0; updates < 2;) {  // a rate needs two
    if (signals.wait(nullptr, int64_t{kTopTickMs} * 1'000'000)) return fail(ASPEN_CANCELLED, "interrupted");
    TOOLS_TRY(const bool updated, sampler.poll(model));
    updates += updated ? 1 : 0;
  }
  if (format == Format::JSON) {
    print_json(top_document(model));
  } else {
    for (const ScreenLine& line : TopScreen().lay_out(model, {Terminal::size().columns, SIZE_MAX}))
      fmt::print("{}\n", line.text);
  }
  return kExitOk;
}

// The default store's handle, which works without a quorum. A misspelt store is refused: it would look idle.
Result<Node> open_for_top(const Common& common) {
  TOOLS_TRY(Node node, open_client(common, Deadline(common.timeout_ns)));
  if (common.store.empty()) return node;
  const aspen_store_options_t options{.struct_size = sizeof options, .timeout_ns = 2'000'000'000};
  const Result<Op> op = call(
      Kind::READ, [&](aspen_op_t** out) { return aspen_store_list(node.get(), &options, nullptr, 0, out); });
  if (!op && op.error().code != ASPEN_DEADLINE_EXCEEDED) return std::unexpected(op.error());
  return store_of(node.get(), "");
}

Result<int> run_top(const Common& common, const TopArguments& arguments) {
  if (arguments.interval_ns < 100'000'000) return fail(kUsage, "--interval must be at least 100ms");
  TOOLS_TRY(const Node node, open_for_top(common));
  Signals signals;
  TopSampler sampler(node, common.store, arguments.interval_ns);
  TopModel model(common.store);
  if (arguments.once || common.format == Format::JSON || !Terminal::available())
    return print_top(sampler, model, signals, common.format);
  aspen_log_set(nullptr, nullptr, ASPEN_LOG_OFF);  // a line would garble the screen
  TopScreen screen;
  Terminal terminal;
  while (!signals.wait(nullptr, 0)) {
    TOOLS_CHECK(sampler.poll(model));
    const Terminal::Size size = Terminal::size();
    std::vector<ScreenLine> lines = screen.lay_out(model, {size.columns, size.rows - 1});
    lines.resize(size.rows);
    lines.back() = {"1-9 one table   0 all tables   ↑↓ scroll   q quit"};
    terminal.draw(lines);
    for (const char key : terminal.keys(kTopTickMs)) {
      if (key == 'q' || key == 'Q') return kExitOk;
      screen.press(key);
    }
  }
  return kExitOk;
}

}  // namespace

void add_top(Program& program) {
  auto arguments = std::make_shared<TopArguments>();
  CLI::App* command =
      program.command(program.root(), "top", "watch the network's activity", kTopHelp,
                      [&program, arguments] { return run_top(program.common(), *arguments); });
  Program::add_time(command, "--interval", arguments->interval_ns, "time between samples (default: 1s)");
  command->add_flag("--once", arguments->once, "print every row after one interval, and exit");
  program.add_network(command, "for connecting");
}

}  // namespace aspen::tools
