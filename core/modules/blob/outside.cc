#include "core/modules/blob/outside.h"

#include <nlohmann/json.hpp>

#include "core/base/utf8.h"
#include "core/rt/timeout.h"

namespace aspen::blob {
namespace {

// `encode` makes the request from the location's path.
rt::Task<Result<rpc::Body>> call_store(rt::Cx& cx, rpc::Rpc& rpc, std::string location, std::string method,
                                       std::function<Bytes(std::string path)> encode) {
  ASPEN_CO_TRY(const std::string store, store_of(location));
  const bool writes = method == "write";
  Result<rpc::Body> reply = co_await rt::timeout(cx, writes ? kAnswerTime : kStoreTime, [&](rt::Cx& task) {
    return rpc.call(task, store + '.' + method, encode(location.substr(store.size() + 1)),
                    writes ? rpc::Encoding::raw : rpc::Encoding::json, {});
  });
  ASPEN_CO_CHECK(cx.checkpoint());
  if (reply) co_return reply;
  co_return fail(is_transient(reply.error()) ? Code::UNAVAILABLE : reply.error().code,
                 "cannot {} {} {} outside storage: {}", method, quoted(location, module::kNameBytesMax),
                 method == "read" ? "from" : "in", reply.error().message);
}

Bytes path_request(const std::string& path) {
  return nlohmann::json{{"path", path}}.dump();
}

}  // namespace

Result<std::string> store_of(const std::string& location) {
  if (location.size() > kLocationBytesMax) {
    return fail(Code::LIMIT_EXCEEDED, "the location is {} bytes; at most {}", location.size(),
                kLocationBytesMax);
  }
  const size_t colon = location.find(':');
  if (colon == std::string::npos || colon + 1 == location.size()) {
    return fail(Code::INVALID_ARGUMENT, "the location {} is not of the form STORE:PATH",
                quoted(location, module::kNameBytesMax));
  }
  ASPEN_CHECK(module::check_name("store name", location.substr(0, colon)));
  return location.substr(0, colon);
}

rt::Task<Result<Bytes>> read_outside(rt::Cx& cx, rpc::Rpc& rpc, std::string location, uint64_t offset,
                                     size_t length) {
  const auto request = [&](const std::string& path) {
    return nlohmann::json{{"path", path}, {"offset", offset}, {"length", length}}.dump();
  };
  ASPEN_CO_TRY(rpc::Body reply, co_await call_store(cx, rpc, location, "read", request));
  if (reply.data.size() <= length && reply.encoding == rpc::Encoding::raw) co_return std::move(reply.data);
  co_return fail(Code::INVALID_ARGUMENT, "{}.read must return raw bytes, no more than `length`",
                 *store_of(location));
}

rt::Task<Result<>> write_outside(rt::Cx& cx, rpc::Rpc& rpc, std::string location, BytesView bytes) {
  const auto request = [&](const std::string& path) { return (path + '\n').append(bytes); };
  ASPEN_CO_CHECK(co_await call_store(cx, rpc, std::move(location), "write", request));
  co_return Result<>();
}

rt::Task<Result<std::optional<uint64_t>>> stat_outside(rt::Cx& cx, rpc::Rpc& rpc, std::string location) {
  ASPEN_CO_TRY(const rpc::Body reply, co_await call_store(cx, rpc, location, "stat", path_request));
  const auto json = nlohmann::json::parse(reply.data, nullptr, false);
  if (json.contains("size") && json["size"].is_null()) co_return std::nullopt;
  if (json.contains("size") && json["size"].is_number_unsigned()) co_return json["size"].get<uint64_t>();
  co_return fail(Code::INVALID_ARGUMENT, "{}.stat must return JSON with a `size`", *store_of(location));
}

rt::Task<Result<>> delete_outside(rt::Cx& cx, rpc::Rpc& rpc, std::string location) {
  ASPEN_CO_CHECK(co_await call_store(cx, rpc, std::move(location), "delete", path_request));
  co_return Result<>();
}

rt::Task<Result<Layout>> index_outside(rt::Cx& cx, Parts& parts, std::string location) {
  Indexer indexer(parts.chunk_bytes);
  for (;;) {
    ASPEN_CO_TRY(const Bytes chunk,
                 co_await read_outside(cx, parts.rpc, location, indexer.size(), parts.chunk_bytes));
    if (!chunk.empty()) ASPEN_CO_CHECK(co_await parts.hashing->run(cx, [&] { return indexer.add(chunk); }));
    if (chunk.size() < parts.chunk_bytes) co_return indexer.finish();
  }
}

}  // namespace aspen::blob
