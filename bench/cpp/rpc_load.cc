// aspen's side of bench/vs_grpc, through aspen.h with one application thread. grpc_load.cc does the same
// work. bench/work/blob_transfer.py runs the blob loads.
//
//   rpc_load serve --dir DIR | --target TICKET
//   rpc_load relay --target TICKET --listen-tcp HOST:PORT
//   rpc_load echo|count --target TICKET --bytes N --in-flight N --seconds S
//   rpc_load upload|blob-get|blob-put --target TICKET --bytes N --parts N --seconds S
//
// --unreachable-at HOST:PORT, an address that never answers, leaves other nodes only relayed paths.
#include <unistd.h>

#include <array>
#include <span>
#include <vector>

#include "bench/cpp/operations.h"

namespace aspen::bench::ours {
namespace {

void answer(aspen_service_t* service, const aspen_rpc_request_t& request) {
  if (request.kind == ASPEN_REQUEST_KIND_CLIENT_STREAM) return receive_upload(service, request.call);
  if (request.kind != ASPEN_REQUEST_KIND_UNARY) return;
  if (request.method == std::string_view("count")) {
    return reply_with_receipt(service, request.call, request.data_size);
  }
  aspen_service_reply(service, request.call, request.data, request.data_size, ASPEN_ENCODING_RAW);
}

[[noreturn]] void serve(const LoadOptions& options) {
  aspen_node_t* node = open_node(options);
  const char* ticket = options.has("--dir") ? aspen_op_text(await(aspen_ticket_new, node, nullptr)) : "";
  const std::array methods{"echo", "count", "upload"};
  aspen_service_t* service =
      aspen_op_take_service(await(aspen_rpc_serve, node, "s0", methods.data(), methods.size(), nullptr));
  aspen_cq_t* queue = new_queue();
  begin(queue, 0, aspen_service_next, service, nullptr);
  std::printf("{\"target\": \"%s\"}\n", ticket);
  std::fflush(stdout);

  for_each_event(queue, [&](uint64_t tag, aspen_op_t* op) {
    size_t count = 0;
    const aspen_rpc_request_t* const* requests = aspen_op_rpc_request_list(op, &count);
    for (const aspen_rpc_request_t* request : std::span(requests, count)) answer(service, *request);
    begin(queue, tag, aspen_service_next, service, nullptr);
  });
}

[[noreturn]] void relay(aspen_node_t* node) {
  await(aspen_mesh_peers, node, nullptr);  // the member learns the URL
  std::printf("{\"target\": \"%s\"}\n", aspen_op_text(await(aspen_ticket_new, node, nullptr)));
  std::fflush(stdout);
  for (;;) pause();
}

// Lets many loads begin together: prints a line once it is connected, and waits for one.
void wait_for_signal(aspen_node_t* node) {
  aspen_op_free(await(aspen_rpc_call, node, "s0.echo", "", size_t{0}, ASPEN_ENCODING_RAW, nullptr));
  std::puts("{}");
  std::fflush(stdout);
  std::getchar();
}

[[noreturn]] void call(aspen_node_t* node, const LoadOptions& options) {
  const std::string request(options.count("--bytes"), 'x');
  const std::string expected = options.command == "echo" ? request : receipt(request.size());
  const std::string target = "s0." + options.command;
  aspen_cq_t* queue = new_queue();
  Meter meter(options);
  std::vector<Meter::Clock::time_point> started(options.count("--in-flight"), Meter::Clock::now());
  auto next = [&](uint64_t slot) {
    begin(queue, slot, aspen_rpc_call, node, target.c_str(), request.data(), request.size(),
          ASPEN_ENCODING_RAW, nullptr);
  };
  for (size_t slot = 0; slot < started.size(); ++slot) next(slot);
  for_each_event(queue, [&](uint64_t slot, aspen_op_t* op) {
    require(text_of(aspen_op_rpc_body(op)) == expected, "a reply is wrong");
    started[slot] = meter.completed(started[slot]);
    next(slot);
  });
}

[[noreturn]] void transfer(aspen_node_t* node, const LoadOptions& options) {
  const Body body{options.count("--bytes"), options.count("--parts")};
  size_t number = 0;
  const std::string digest = options.command == "blob-get" ? put_blob(node, body, number) : "";
  Meter meter(options);
  for (auto started = Meter::Clock::now();; started = meter.completed(started)) {
    if (options.command == "upload") {
      upload(node, body);
    } else if (options.command == "blob-get") {
      get_blob(node, body, digest);
    } else {
      put_blob(node, body, ++number);
    }
  }
}

}  // namespace
}  // namespace aspen::bench::ours

int main(int argc, char** argv) {
  namespace ours = aspen::bench::ours;
  const aspen::bench::LoadOptions options(argc, argv);
  if (options.command == "serve") ours::serve(options);
  aspen_node_t* node = ours::open_node(options);
  if (options.command == "relay") ours::relay(node);
  if (options.has("--on-signal")) ours::wait_for_signal(node);
  options.has("--parts") ? ours::transfer(node, options) : ours::call(node, options);
}
