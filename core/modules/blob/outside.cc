#include "core/modules/blob/outside.h"

#include <nlohmann/json.hpp>

#include "core/base/utf8.h"
#include "core/rt/timeout.h"

namespace aspen::blob {
namespace {

Result<Bytes> answer_read(journal::Directory& directory, BytesView request) {
  const auto json = nlohmann::json::parse(request, nullptr, false);
  const auto is_count = [&json](const char* name) {
    return json.contains(name) && json[name].is_number_unsigned();
  };
  if (!json.contains("path") || !json["path"].is_string() || !is_count("offset") || !is_count("length") ||
      json["offset"].get<uint64_t>() > kBlobBytesMax || json["length"].get<uint64_t>() > kChunkBytes) {
    return fail(Code::INVALID_ARGUMENT, "a read needs a path, an offset and a length of at most {}",
                kChunkBytes);
  }
  const auto path = json["path"].get<std::string>();
  if (path.starts_with('/') || path.contains('\0') || ("/" + path + "/").contains("/../")) {
    return fail(Code::INVALID_ARGUMENT, "the path {} must be relative to the store's directory, without `..`",
                quoted(path, module::kNameBytesMax));
  }
  ASPEN_TRY(const auto file, directory.open(path));
  return read_file(*file, json["offset"].get<uint64_t>(), json["length"].get<size_t>());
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
  ASPEN_CO_TRY(const std::string store, store_of(location));
  const Bytes request = nlohmann::json{
      {"path", location.substr(store.size() + 1)},
      {"offset", offset},
      {"length", length}}.dump();
  Result<rpc::Body> reply = co_await rt::timeout(cx, kStoreTime, [&](rt::Cx& task) {
    return rpc.call(task, store + ".read", request, rpc::Encoding::json, {});
  });
  ASPEN_CO_CHECK(cx.checkpoint());
  if (!reply) {
    co_return fail(is_transient(reply.error()) ? Code::UNAVAILABLE : reply.error().code,
                   "cannot read {} from outside storage: {}", quoted(location, module::kNameBytesMax),
                   reply.error().message);
  }
  if (reply->data.size() <= length && reply->encoding == rpc::Encoding::raw) co_return std::move(reply->data);
  co_return fail(Code::INVALID_ARGUMENT, "{}.read must return raw bytes, no more than `length`", store);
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

rt::Task<Result<>> serve_directory(rt::Cx& cx, rpc::Rpc& rpc, rt::Lane& lane, uint64_t service,
                                   std::shared_ptr<journal::Directory> directory) {
  for (;;) {
    ASPEN_CO_TRY(const std::vector<rpc::Request> requests, co_await rpc.next_requests(cx, service));
    if (requests.empty()) co_return Result<>();
    for (const rpc::Request& request : requests) {
      if (request.kind == rpc::RequestKind::cancel) continue;
      Result<Bytes> bytes = fail(Code::INVALID_ARGUMENT, "`read` is a unary method");
      if (request.kind == rpc::RequestKind::unary)
        bytes = co_await lane.run(cx, [&] { return answer_read(*directory, request.data); });
      if (bytes) {
        rpc.reply(service, request.call, *std::move(bytes), rpc::Encoding::raw);
      } else {
        rpc.fail(service, request.call, bytes.error().message);
      }
    }
  }
}

}  // namespace aspen::blob
