#include "core/modules/blob/file_store.h"

#include <nlohmann/json.hpp>

#include "core/base/utf8.h"
#include "core/modules/blob/outside.h"

namespace aspen::blob {
namespace {

Result<> check_file_path(const std::string& path) {
  if (!path.starts_with('/') && !path.contains('\0') && !("/" + path + "/").contains("/../")) return {};
  return fail(Code::INVALID_ARGUMENT, "the path {} must be relative to the store's directory, without `..`",
              quoted(path, module::kNameBytesMax));
}

Result<Bytes> answer_read(journal::Directory& directory, const nlohmann::json& json) {
  const auto is_count = [&json](const char* name) {
    return json.contains(name) && json[name].is_number_unsigned();
  };
  if (!json.contains("path") || !json["path"].is_string() || !is_count("offset") || !is_count("length") ||
      json["offset"].get<uint64_t>() > kBlobBytesMax || json["length"].get<uint64_t>() > kChunkBytes) {
    return fail(Code::INVALID_ARGUMENT, "a read needs a path, an offset and a length of at most {}",
                kChunkBytes);
  }
  const auto path = json["path"].get<std::string>();
  ASPEN_CHECK(check_file_path(path));
  ASPEN_TRY(const auto file, directory.open(path));
  return read_file(*file, json["offset"].get<uint64_t>(), json["length"].get<size_t>());
}

// Null if it is missing.
Result<std::unique_ptr<journal::File>> open_object(journal::Directory& directory, const std::string& name) {
  ASPEN_CHECK(check_file_path(name));
  if (!name.starts_with(kObjectPrefix) || name.contains('/'))
    return fail(Code::INVALID_ARGUMENT, "the path must be a file name that begins with {}", kObjectPrefix);
  Result<std::unique_ptr<journal::File>> file = directory.open(name);
  if (file) return file;
  ASPEN_TRY(const std::vector<std::string> names, directory.list());
  if (std::ranges::binary_search(names, name)) return file;
  return nullptr;
}

// The member reads the object back before it uses it, so a part that is written need not appear at once.
Result<> answer_write(journal::Directory& directory, BytesView request) {
  const std::string name(request.substr(0, request.find('\n')));
  ASPEN_CHECK(check_file_path(name));
  if (!name.starts_with(kObjectPrefix) || name.contains('/') || name.size() == request.size())
    return fail(Code::INVALID_ARGUMENT, "a write begins with a line that has the name {}...", kObjectPrefix);
  if (directory.open(name)) ASPEN_CHECK(directory.remove(name));
  ASPEN_TRY(const auto file, directory.create(name));
  ASPEN_CHECK(file->write(0, request.substr(name.size() + 1)));
  ASPEN_CHECK(file->sync());
  return directory.sync();
}

Result<Bytes> answer_file_request(journal::Directory& directory, const rpc::Request& request) {
  if (request.method == "write") {
    ASPEN_CHECK(answer_write(directory, request.data));
    return Bytes();
  }
  const auto json = nlohmann::json::parse(request.data, nullptr, false);
  if (request.method == "read") return answer_read(directory, json);
  const std::string name = json.contains("path") && json["path"].is_string() ? json["path"] : "";
  ASPEN_TRY(const auto file, open_object(directory, name));
  if (request.method == "delete") {
    if (file != nullptr) ASPEN_CHECK(directory.remove(name));
    return Bytes();
  }
  if (file == nullptr) return R"({"size":null})";
  ASPEN_TRY(const uint64_t size, file->size());
  return nlohmann::json{{"size", size}}.dump();
}

}  // namespace

rt::Task<Result<>> serve_directory(rt::Cx& cx, Parts& parts, rt::Lane& lane, uint64_t service,
                                   std::shared_ptr<journal::Directory> directory) {
  for (;;) {
    ASPEN_CO_TRY(const std::vector<rpc::Request> requests, co_await parts.rpc.next_requests(cx, service));
    if (requests.empty()) co_return Result<>();
    for (const rpc::Request& request : requests) {
      if (request.kind == rpc::RequestKind::cancel) continue;
      const net::Connection* caller = parts.context.peers.find(request.caller);
      Result<Bytes> bytes = fail(Code::INVALID_ARGUMENT, "`{}` is a unary method", request.method);
      if (request.method != "read" && (caller == nullptr || !caller->membership().is_member())) {
        bytes = fail(Code::PERMISSION_DENIED, "`{}` needs a member's ticket", request.method);
      } else if (request.kind == rpc::RequestKind::unary) {
        bytes = co_await lane.run(cx, [&] { return answer_file_request(*directory, request); });
      }
      if (bytes) {
        parts.rpc.reply(service, request.call, *std::move(bytes),
                        request.method == "stat" ? rpc::Encoding::json : rpc::Encoding::raw);
      } else {
        parts.rpc.fail(service, request.call, bytes.error().message);
      }
    }
  }
}

}  // namespace aspen::blob
