// aspen's side of bench/vs_grpc, through aspen.h with one application thread. grpc_load.cc does the same
// work. bench/blob_transfer.py runs the blob loads.
//
//   rpc_load serve --dir DIR | --target TICKET
//   rpc_load echo|count --target TICKET --bytes N --in-flight N --seconds S
//   rpc_load upload|blob-get|blob-put --target TICKET --bytes N --parts N --seconds S
//
// --unreachable-at HOST:PORT, an address that never answers, leaves other nodes only relayed paths.
#include <array>
#include <deque>
#include <span>
#include <vector>

#include "bench/load.h"
#include "capi/include/aspen.h"

namespace aspen::bench::ours {
namespace {

constexpr size_t kPartsInFlight = 8;

aspen_op_t* checked(aspen_op_t* op) {
  aspen_op_wait(op, -1);
  require(aspen_op_status(op) == ASPEN_OK, op != nullptr ? aspen_op_message(op) : "a call was malformed");
  return op;
}

// Calls `function(arguments..., queue, tag, &op)` and returns the operation.
aspen_op_t* begin(aspen_cq_t* queue, uint64_t tag, auto function, auto... arguments) {
  aspen_op_t* op = nullptr;
  require(function(arguments..., queue, tag, &op) == ASPEN_OK, "a call was malformed");
  return op;
}

aspen_op_t* await(auto function, auto... arguments) {
  return checked(begin(nullptr, 0, function, arguments...));
}

aspen_cq_t* new_queue() {
  aspen_cq_t* queue = nullptr;
  require(aspen_cq_new(&queue) == ASPEN_OK, "cannot make a completion queue");
  return queue;
}

[[noreturn]] void for_each_event(aspen_cq_t* queue, auto handle) {
  for (std::array<aspen_event_t, 64> events;;) {
    aspen_cq_wait(queue, -1);
    for (const aspen_event_t& event : std::span(events).first(aspen_cq_poll(queue, events.data(), 64))) {
      handle(event.tag, checked(event.op));
      aspen_op_free(event.op);
    }
  }
}

aspen_node_t* open_node(const LoadOptions& given) {
  auto text = [&given](const char* name) { return given.has(name) ? given.text(name).c_str() : nullptr; };
  const char* dir = text("--dir");
  aspen_node_options_t options;
  aspen_node_options_init(&options, sizeof options);
  options.mode = dir != nullptr ? ASPEN_MODE_FOUND : ASPEN_MODE_CLIENT;
  options.dir = dir;
  options.ticket = text("--target");
  options.advertise = text("--unreachable-at");
  if (options.advertise != nullptr) options.nat = "off";
  options.listen = "127.0.0.1:0";
  return aspen_op_take_node(await(aspen_node_open, &options));
}

std::string_view text_of(const aspen_rpc_body_t* body) {
  return {static_cast<const char*>(body->data), body->data_size};
}

void reply_with_receipt(aspen_service_t* service, uint64_t call, size_t bytes) {
  const std::string reply = receipt(bytes);
  aspen_service_reply(service, call, reply.data(), reply.size(), ASPEN_ENCODING_RAW);
}

void receive_upload(aspen_service_t* service, uint64_t call) {
  size_t bytes = 0;
  for (size_t count = 1; count > 0;) {
    aspen_op_t* op = await(aspen_service_receive, service, call, nullptr);
    const aspen_rpc_body_t* const* parts = aspen_op_rpc_body_list(op, &count);
    for (const aspen_rpc_body_t* part : std::span(parts, count)) bytes += part->data_size;
    aspen_op_free(op);
  }
  reply_with_receipt(service, call, bytes);
}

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

[[noreturn]] void upload(aspen_node_t* node, const LoadOptions& options) {
  const std::string part(options.count("--bytes"), 'x');
  const size_t parts = options.count("--parts");
  Meter meter(options);
  for (auto started = Meter::Clock::now();; started = meter.completed(started)) {
    aspen_op_t* op = await(aspen_rpc_open, node, "s0.upload", uint8_t{0}, nullptr);
    aspen_rpc_stream_t* stream = aspen_op_take_rpc_stream(op);
    aspen_op_free(op);
    std::deque<aspen_op_t*> sending;
    for (size_t sent = 0; sent < parts || !sending.empty(); sending.pop_front()) {
      for (; sent < parts && sending.size() < kPartsInFlight; ++sent) {
        sending.push_back(begin(nullptr, 0, aspen_rpc_stream_send, stream, part.data(), part.size(),
                                ASPEN_ENCODING_RAW, nullptr));
      }
      aspen_op_free(checked(sending.front()));
    }
    aspen_op_free(await(aspen_rpc_stream_finish, stream, nullptr));
    op = await(aspen_rpc_stream_next, stream, nullptr);
    size_t count = 0;
    const aspen_rpc_body_t* const* reply = aspen_op_rpc_body_list(op, &count);
    require(count == 1 && text_of(reply[0]) == receipt(parts * part.size()), "a reply is wrong");
    aspen_op_free(op);
    aspen_rpc_stream_free(stream);
  }
}

// Blobs with different numbers have different content. Returns the digest.
std::string put_blob(aspen_node_t* node, const LoadOptions& options, size_t number) {
  std::string part = std::to_string(number);
  part.resize(options.count("--bytes"), 'x');
  aspen_op_t* op = await(aspen_blob_create, node, nullptr);
  aspen_blob_writer_t* writer = aspen_op_take_blob_writer(op);
  aspen_op_free(op);
  for (size_t left = options.count("--parts"); left > 0; --left)
    aspen_op_free(await(aspen_blob_writer_write, writer, part.data(), part.size(), nullptr));
  op = await(aspen_blob_writer_finish, writer, nullptr);
  std::string digest = aspen_op_blob_info(op)->digest;
  aspen_op_free(op);
  aspen_blob_writer_free(writer);
  return digest;
}

void get_blob(aspen_node_t* node, const LoadOptions& options, const std::string& digest) {
  const size_t bytes = options.count("--bytes");
  aspen_op_t* op = await(aspen_blob_open, node, digest.c_str(), nullptr);
  aspen_blob_reader_t* reader = aspen_op_take_blob_reader(op);
  aspen_op_free(op);
  for (size_t part = 0, parts = options.count("--parts"); part < parts; ++part) {
    op = await(aspen_blob_reader_read, reader, part * bytes, bytes, nullptr);
    size_t size = 0;
    const uint8_t* data = aspen_op_reply(op, &size);
    require(size == bytes && data[size - 1] == 'x', "a part is wrong");
    aspen_op_free(op);
  }
  aspen_blob_reader_free(reader);
}

[[noreturn]] void transfer_blobs(aspen_node_t* node, const LoadOptions& options) {
  size_t number = 0;
  const std::string digest = put_blob(node, options, number);
  Meter meter(options);
  for (auto started = Meter::Clock::now();; started = meter.completed(started))
    options.command == "blob-get" ? get_blob(node, options, digest) : void(put_blob(node, options, ++number));
}

}  // namespace
}  // namespace aspen::bench::ours

int main(int argc, char** argv) {
  namespace ours = aspen::bench::ours;
  const aspen::bench::LoadOptions options(argc, argv);
  if (options.command == "serve") ours::serve(options);
  aspen_node_t* node = ours::open_node(options);
  if (options.command.starts_with("blob-")) ours::transfer_blobs(node, options);
  options.command == "upload" ? ours::upload(node, options) : ours::call(node, options);
}
