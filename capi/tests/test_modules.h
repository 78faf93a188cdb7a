// Shorthand for testing the generated functions of aspen.h.
#pragma once

#include <vector>

#include "capi/test_node.h"

namespace aspen::capi_test {

using MeshWatch = std::unique_ptr<aspen_mesh_watch_t, Deleter<aspen_mesh_watch_free>>;
using Subscription = std::unique_ptr<aspen_subscription_t, Deleter<aspen_subscription_free>>;
using Service = std::unique_ptr<aspen_service_t, Deleter<aspen_service_free>>;
using RpcStream = std::unique_ptr<aspen_rpc_stream_t, Deleter<aspen_rpc_stream_free>>;
using DaemonHost = std::unique_ptr<aspen_daemon_host_t, Deleter<aspen_daemon_host_free>>;
using Texts = std::vector<std::string>;

inline constexpr int64_t kMillisecondNs = 1'000'000;

// Calls `function(arguments..., no queue, no tag, &op)`.
template <typename Function, typename... Arguments>
Op start(Function function, Arguments... arguments) {
  aspen_op_t* op = nullptr;
  EXPECT_EQ(function(arguments..., nullptr, 0, &op), ASPEN_OK);
  return Op(op);
}

inline int32_t status_of(const Op& op) {
  EXPECT_EQ(aspen_op_wait(op.get(), 30'000 * kMillisecondNs), ASPEN_OK);
  return aspen_op_status(op.get());
}

// Like start(), and waits for success.
template <typename Function, typename... Arguments>
Op succeed(Function function, Arguments... arguments) {
  Op op = start(function, arguments...);
  EXPECT_EQ(status_of(op), ASPEN_OK) << aspen_op_message(op.get());
  return op;
}

inline testing::AssertionResult fails(const Op& op, int32_t code, const std::string& part = "",
                                      int32_t applied = ASPEN_APPLIED_NO) {
  const int32_t status = status_of(op);
  const std::string message = aspen_op_message(op.get());
  return testing::AssertionResult(status == code && message.contains(part) &&
                                  aspen_op_applied(op.get()) == applied)
         << aspen_error_name(status) << ", applied " << aspen_op_applied(op.get()) << ": " << message;
}

// Waits for success. The records point into `op`.
template <typename Record>
std::vector<Record> list_of(const Record* const* (*read)(const aspen_op_t*, size_t*), const Op& op) {
  EXPECT_EQ(status_of(op), ASPEN_OK) << aspen_op_message(op.get());
  size_t count = 0;
  const Record* const* pointers = read(op.get(), &count);
  std::vector<Record> records(count);
  for (size_t i = 0; i < count; ++i) records[i] = *pointers[i];
  return records;
}

template <typename Record>
std::string data_of(const Record& record) {
  return {static_cast<const char*>(record.data), record.data_size};
}

template <typename Options>
Options defaults(void (*init)(Options*, size_t)) {
  Options options;
  init(&options, sizeof options);
  return options;
}

inline Subscription subscribe(aspen_node_t* node, const char* pattern) {
  return Subscription(
      aspen_op_take_subscription(succeed(aspen_channel_subscribe, node, pattern, nullptr).get()));
}

inline Service serve(aspen_node_t* node, const char* name, const char* method) {
  return Service(aspen_op_take_service(succeed(aspen_rpc_serve, node, name, &method, 1, nullptr).get()));
}

}  // namespace aspen::capi_test
