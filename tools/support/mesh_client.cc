#include "tools/support/mesh_client.h"

#include <fmt/ranges.h>
#include <poll.h>
#include <unistd.h>

#include <cstring>
#include <ctime>

namespace aspen::tools {

Result<> MeshClient::connect(Kind kind) {
  if (signals_) return {};
  aspen_cq_t* queue = nullptr;
  if (const int32_t status = aspen_cq_new(&queue); status != ASPEN_OK)
    return std::unexpected(refused(status));
  queue_.reset(queue);
  if (!node_) {
    TOOLS_TRY(node_, open_client(common_, deadline_, kind));
  }
  TOOLS_TRY(access_, AccessWatch::start(node_.get()));
  // Only now, so that Ctrl-C ends a slow connect at once. The engine's threads block all signals.
  signals_.emplace();
  return {};
}

Result<Op> MeshClient::wait(Kind kind, int32_t status, Op op) {
  if (status != ASPEN_OK) return std::unexpected(refused(status));
  aspen_event_t event;
  do {
    if (!signals_->wait(queue_.get(), -1)) continue;
    interrupted_ = true;
    signals_->second_interrupt_ends_process();
    aspen_op_cancel(op.get());
  } while (aspen_cq_poll(queue_.get(), &event, 1) == 0);
  if (aspen_op_status(op.get()) == ASPEN_OK) return op;
  Failure failure = failure_of(op.get(), kind);
  failure.needed = true;
  if (failure.is_only(ASPEN_DEADLINE_EXCEEDED)) {
    failure.hint = "see `aspen inspect` and `aspen doctor`; --timeout allows more time";
  }
  return std::unexpected(std::move(failure));
}

std::vector<Result<Op>> MeshClient::start_and_wait(
    const std::vector<std::string>& stores, Kind kind,
    const std::function<int32_t(aspen_node_t*, aspen_op_t**)>& start) {
  const auto begin = [&](const std::string& name) -> Result<Op> {
    TOOLS_TRY(const Node store, store_of(node_.get(), name));
    aspen_op_t* op = nullptr;
    if (const int32_t status = start(store.get(), &op); status != ASPEN_OK)
      return std::unexpected(refused(status));
    return Op(op);
  };
  std::vector<Result<Op>> ops;
  std::ranges::transform(stores, std::back_inserter(ops), begin);
  aspen_event_t event;
  for (auto left = std::ranges::count_if(ops, [](const Result<Op>& op) { return op.has_value(); });
       left > 0;) {
    if (signals_->wait(queue_.get(), -1)) {
      interrupted_ = true;
      signals_->second_interrupt_ends_process();
      for (const Result<Op>& op : ops) {
        if (op) aspen_op_cancel(op->get());
      }
    }
    while (aspen_cq_poll(queue_.get(), &event, 1) == 1) --left;
  }
  for (Result<Op>& op : ops) {
    if (op && aspen_op_status(op->get()) != ASPEN_OK) op = std::unexpected(failure_of(op->get(), kind));
  }
  return ops;
}

Result<> MeshClient::wait_for_signal(const Deadline* until) {
  while (!interrupted_ && access_->check() && (until == nullptr || !until->passed()))
    interrupted_ = signals_->wait(access_->queue(), until != nullptr ? until->left_ns() : -1);
  signals_->second_interrupt_ends_process();
  return access_->check();
}

Result<std::string> MeshClient::read_input(int descriptor, const std::string& path, size_t bytes_max) {
  TOOLS_CHECK(connect(Kind::READ));
  pollfd ready[] = {
      {signals_->fd(), POLLIN, 0}, {descriptor, POLLIN, 0}, {aspen_cq_fd(access_->queue()), POLLIN, 0}};
  while (!interrupted_ && poll(ready, std::size(ready), -1) < 0 && errno == EINTR) continue;
  TOOLS_CHECK(access_->check());
  interrupted_ = interrupted_ || signals_->wait(nullptr, 0);
  if (interrupted_) return "";
  std::string bytes;
  ssize_t size = 0;
  bytes.resize_and_overwrite(bytes_max, [&](char* data, size_t) {
    size = ::read(descriptor, data, bytes_max);
    return std::max<ssize_t>(size, 0);
  });
  if (size >= 0) return bytes;
  return fail(ASPEN_IO, "cannot read {}: {}", path.empty() ? "standard input" : display(path, 0),
              std::strerror(errno));
}

std::string utc_time(uint64_t unix_ms) {
  const auto seconds = static_cast<time_t>(unix_ms / 1000);
  tm utc{};
  gmtime_r(&seconds, &utc);
  std::string time(32, '\0');
  time.resize(strftime(time.data(), time.size(), "%Y-%m-%dT%H:%M:%SZ", &utc));
  return time;
}

void print_rows(Format format, const std::string& name, const Json& rows,
                const std::vector<std::string>& members) {
  if (format == Format::JSON) return print_json({{name, rows}});
  std::vector<std::string> head = members;
  for (std::string& title : head) {
    for (char& letter : title) letter = static_cast<char>(std::toupper(letter));
  }
  Table table(head);
  for (const Json& row : rows) {
    std::vector<std::string> cells;
    for (const std::string& member : members) {
      std::vector<std::string> items;
      for (const Json& item : row[member])
        items.push_back(item.is_string() ? item.get<std::string>() : item.dump());
      cells.push_back(display(fmt::format("{}", fmt::join(items, ",")), 0));
    }
    table.add(std::move(cells));
  }
  table.print(stdout);
}

void print_reply(std::string_view data, bool line) {
  const bool terminal = is_terminal(stdout);
  const std::string text = (terminal ? display(data, 0) : std::string(data)) + (terminal || line ? "\n" : "");
  std::fwrite(text.data(), 1, text.size(), stdout);
  std::fflush(stdout);
}

void print_body(std::string_view data, bool json, Format format) {
  if (json) {
    // It is not parsed here, which would round large numbers.
    std::puts(json_line(data).c_str());
    std::fflush(stdout);
  } else if (format == Format::JSON) {
    Json document;
    add_bytes(document, "data", data);
    print_json(document);
  } else {
    print_reply(data, false);
  }
}

}  // namespace aspen::tools
