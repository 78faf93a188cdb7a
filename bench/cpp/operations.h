// Blocking operations and transfers through aspen.h, for the load programs. A failure ends the process.
#pragma once

#include <array>
#include <deque>
#include <span>

#include "bench/cpp/load.h"
#include "capi/include/aspen.h"

namespace aspen::bench::ours {

inline constexpr size_t kPartsInFlight = 8;

inline aspen_op_t* checked(aspen_op_t* op) {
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

inline aspen_cq_t* new_queue() {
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

inline aspen_node_t* open_node(const LoadOptions& given) {
  auto text = [&given](const char* name) { return given.has(name) ? given.text(name).c_str() : nullptr; };
  const char* dir = text("--dir");
  aspen_node_options_t options;
  aspen_node_options_init(&options, sizeof options);
  options.mode = dir != nullptr ? ASPEN_MODE_FOUND : ASPEN_MODE_CLIENT;
  options.dir = dir;
  options.ticket = text("--target");
  options.advertise = text("--unreachable-at");
  if (options.advertise != nullptr) options.nat = "off";
  options.listen = given.has("--listen") ? text("--listen") : "127.0.0.1:0";
  options.listen_tcp = text("--listen-tcp");
  if (options.listen_tcp != nullptr) options.relay_bytes_per_second = 1'000'000'000;
  return aspen_op_take_node(await(aspen_node_open, &options));
}

inline std::string_view text_of(const aspen_rpc_body_t* body) {
  return {static_cast<const char*>(body->data), body->data_size};
}

inline void reply_with_receipt(aspen_service_t* service, uint64_t call, size_t bytes) {
  const std::string reply = receipt(bytes);
  aspen_service_reply(service, call, reply.data(), reply.size(), ASPEN_ENCODING_RAW);
}

inline void receive_upload(aspen_service_t* service, uint64_t call) {
  size_t bytes = 0;
  for (size_t count = 1; count > 0;) {
    aspen_op_t* op = await(aspen_service_receive, service, call, nullptr);
    const aspen_rpc_body_t* const* parts = aspen_op_rpc_body_list(op, &count);
    for (const aspen_rpc_body_t* part : std::span(parts, count)) bytes += part->data_size;
    aspen_op_free(op);
  }
  reply_with_receipt(service, call, bytes);
}

struct Body {
  size_t part_bytes;
  size_t parts;
};

inline void upload(aspen_node_t* node, Body body) {
  const std::string part(body.part_bytes, 'x');
  aspen_op_t* op = await(aspen_rpc_open, node, "s0.upload", uint8_t{0}, nullptr);
  aspen_rpc_stream_t* stream = aspen_op_take_rpc_stream(op);
  aspen_op_free(op);
  std::deque<aspen_op_t*> sending;
  for (size_t sent = 0; sent < body.parts || !sending.empty(); sending.pop_front()) {
    for (; sent < body.parts && sending.size() < kPartsInFlight; ++sent) {
      sending.push_back(begin(nullptr, 0, aspen_rpc_stream_send, stream, part.data(), part.size(),
                              ASPEN_ENCODING_RAW, nullptr));
    }
    aspen_op_free(checked(sending.front()));
  }
  aspen_op_free(await(aspen_rpc_stream_finish, stream, nullptr));
  op = await(aspen_rpc_stream_next, stream, nullptr);
  size_t count = 0;
  const aspen_rpc_body_t* const* reply = aspen_op_rpc_body_list(op, &count);
  require(count == 1 && text_of(reply[0]) == receipt(body.parts * part.size()), "a reply is wrong");
  aspen_op_free(op);
  aspen_rpc_stream_free(stream);
}

// Blobs with different numbers have different content. Returns the digest.
inline std::string put_blob(aspen_node_t* node, Body body, size_t number) {
  std::string part = std::to_string(number);
  part.resize(body.part_bytes, 'x');
  aspen_op_t* op = await(aspen_blob_create, node, nullptr);
  aspen_blob_writer_t* writer = aspen_op_take_blob_writer(op);
  aspen_op_free(op);
  for (size_t left = body.parts; left > 0; --left)
    aspen_op_free(await(aspen_blob_writer_write, writer, part.data(), part.size(), nullptr));
  op = await(aspen_blob_writer_finish, writer, nullptr);
  std::string digest = aspen_op_blob_info(op)->digest;
  aspen_op_free(op);
  aspen_blob_writer_free(writer);
  return digest;
}

inline void get_blob(aspen_node_t* node, Body body, const std::string& digest) {
  aspen_op_t* op = await(aspen_blob_open, node, digest.c_str(), nullptr);
  aspen_blob_reader_t* reader = aspen_op_take_blob_reader(op);
  aspen_op_free(op);
  for (size_t part = 0; part < body.parts; ++part) {
    op = await(aspen_blob_reader_read, reader, part * body.part_bytes, body.part_bytes, nullptr);
    size_t size = 0;
    const uint8_t* data = aspen_op_reply(op, &size);
    require(size == body.part_bytes && data[size - 1] == 'x', "a part is wrong");
    aspen_op_free(op);
  }
  aspen_blob_reader_free(reader);
}

}  // namespace aspen::bench::ours
