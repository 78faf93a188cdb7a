// The storeless node of a command that uses the mesh. SIGINT and SIGTERM cancel the running operation, so the
// node leaves the mesh in order and a remote handler hears of it.
//
//   MeshClient client(common);
//   TOOLS_TRY(Op op, client.run(Kind::READ, aspen_mesh_peers, client.options(aspen_mesh_options_init)));
#pragma once

#include <functional>

#include "tools/support/access_watch.h"
#include "tools/support/entry.h"
#include "tools/support/signals.h"

namespace aspen::tools {

class MeshClient {
 public:
  explicit MeshClient(const Common& common) : common_(common), deadline_(common.timeout_ns) {}

  // Options with the time that the command has left.
  template <typename Options>
  Options options(void (*init)(Options*, size_t)) const {
    Options made;
    init(&made, sizeof made);
    made.timeout_ns = deadline_.left_ns();
    return made;
  }
  // Uses this node instead of connecting. Requires: no operation has run.
  void adopt(Node node) { node_ = std::move(node); }
  // Gives the next step the whole --timeout again.
  void restart_deadline() { deadline_ = Deadline(common_.timeout_ns); }
  void restart_deadline(int64_t time_ns) { deadline_ = Deadline(time_ns); }

  // Connects if need be, calls `function(node, arguments..., &options, queue, tag, op)` and waits.
  template <typename Function, typename Options, typename... Arguments>
  Result<Op> run(Kind kind, Function function, Options options, Arguments... arguments) {
    TOOLS_CHECK(connect(kind));
    options.timeout_ns = deadline_.left_ns();
    aspen_op_t* op = nullptr;
    const int32_t status = function(node_.get(), arguments..., &options, queue_.get(), 0, &op);
    return wait(kind, status, Op(op));
  }
  // The same in each of the named `stores` at once, so that one without a quorum holds up no other.
  // Requires: an operation has run.
  template <typename Function, typename Options, typename... Arguments>
  std::vector<Result<Op>> run_in(const std::vector<std::string>& stores, Kind kind, Function function,
                                 Options options, Arguments... arguments) {
    options.timeout_ns = deadline_.left_ns();
    return start_and_wait(stores, kind, [&](aspen_node_t* store, aspen_op_t** op) {
      return function(store, arguments..., &options, queue_.get(), 0, op);
    });
  }
  // Waits, without a time limit, for the next batch of a handle.
  template <typename Function, typename Handle>
  Result<Op> next(Function function, Handle* handle) {
    aspen_op_t* op = nullptr;
    const int32_t status = function(handle, nullptr, queue_.get(), 0, &op);
    return wait(Kind::READ, status, Op(op));
  }
  // Waits for standard input and returns what is there; empty at its end or after a signal.
  Result<std::string> read_input() { return read_input(0, "", 64u << 10); }
  // The same for the file `path` (empty: standard input), which is open as `descriptor`.
  Result<std::string> read_input(int descriptor, const std::string& path, size_t bytes_max);
  // Errors: as AccessWatch::check, like read_input(). Requires: an operation has run.
  Result<> wait_for_signal(const Deadline* until = nullptr);
  // False if a signal came first. A revocation ends it early. Requires: an operation has run.
  bool pause(int64_t time_ns) { return !signals_->wait(access_->queue(), time_ns); }
  // Requires: an operation has run.
  std::string_view id() const { return aspen_node_id(node_.get()); }
  // For calls from other threads. Requires: an operation has run.
  aspen_node_t* node() const { return node_.get(); }
  bool interrupted() const { return interrupted_; }

 private:
  Result<> connect(Kind kind);
  Result<Op> wait(Kind kind, int32_t status, Op op);
  std::vector<Result<Op>> start_and_wait(const std::vector<std::string>& stores, Kind kind,
                                         const std::function<int32_t(aspen_node_t*, aspen_op_t**)>& start);

  const Common& common_;
  Deadline deadline_;
  std::optional<Signals> signals_;
  Queue queue_;
  Node node_;
  std::optional<AccessWatch> access_;  // once connected
  bool interrupted_ = false;
};

template <typename Handle>
auto owned(Handle* handle, void (*release)(Handle*)) {
  return std::unique_ptr<Handle, void (*)(Handle*)>(handle, release);
}

// The records of an operation; `list` is an aspen_op_*_list function.
template <typename Record>
std::span<const Record* const> records(const Record* const* (*list)(const aspen_op_t*, size_t*),
                                       const Op& op) {
  size_t count = 0;
  const Record* const* first = list(op.get(), &count);
  return {first, count};
}

template <typename Record>
std::string_view data_of(const Record& record) {
  return {static_cast<const char*>(record.data), record.data_size};
}

inline std::vector<std::string> texts(const char* const* first, size_t count) {
  return {first, first + count};
}

// 2026-01-31T12:00:00Z
std::string utc_time(uint64_t unix_ms);
// Prints {"NAME": rows}, or a table with a column for each of `members`.
void print_rows(Format format, const std::string& name, const Json& rows,
                const std::vector<std::string>& members);
// Prints a reply: escaped on a terminal, otherwise unchanged, and then followed by a line end if `line`.
void print_reply(std::string_view data, bool line);
// Prints JSON as a line; other bytes as print_reply does, or with -o json as {"data","data_base64"}.
void print_body(std::string_view data, bool json, Format format);

}  // namespace aspen::tools
