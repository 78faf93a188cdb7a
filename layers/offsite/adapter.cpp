#include "layers/offsite/adapter.hpp"

namespace offsite {
namespace {

constexpr size_t kReadBytesMax = 4 * kMiB;  // of any reply
constexpr size_t kPathBytesMax = 1024;
constexpr uint64_t kOffsetMax = uint64_t{1} << 62U;
constexpr uint32_t kRunningCallsMax = 32, kWaitingCallsMax = 256;

void require(bool holds, const char* rule) {
  if (!holds) throw aspen::BadRequest(rule, aspen::Applied::kNo);
}

string checked_path(string path) {
  require(
      path.size() <= kPathBytesMax && is_plain_path(path),
      "a path must be relative, of at most 1024 bytes, and without `..`, `.`, `//` or control characters");
  return path;
}

string path_in(const aspen::Call& call) {
  return checked_path(layers::field<string>(layers::parse_json(call.data), "path"));
}

// Readers of blobs may call this service, so `call` must not be enough to change objects. Members have
// `admin`.
string own_object(const aspen::Call& call, string path) {
  require(call.allows("admin", ""),
          "write, stat and delete are for members, and need `admin` without a prefix");
  require(path.starts_with("aspen-blob-") && path.find('/') == string::npos,
          "write, stat and delete take a path that begins with aspen-blob- and has no slash");
  return path;
}

string read_object(Storage& storage, const aspen::Call& call) {
  const string path = path_in(call);
  const Json request = layers::parse_json(call.data);
  const auto offset = layers::field<uint64_t>(request, "offset"),
             length = layers::field<uint64_t>(request, "length");
  require(length <= kReadBytesMax && offset <= kOffsetMax,
          "a read has at most 4 MiB, at an offset of at most 2^62");
  std::optional<string> bytes =
      storage.get(call.stop_token(), path, Range{offset, std::max<uint64_t>(length, 1)});
  if (!bytes) fail(Code::kNotFound, "the object " + path + " is missing");
  bytes->resize(std::min(bytes->size(), length));
  return *std::move(bytes);
}

void write_object(Storage& storage, const aspen::Call& call) {
  const size_t end = call.data.find('\n');
  require(end != string::npos, "a write is a path, a newline and the object");
  storage.put(call.stop_token(), own_object(call, checked_path(call.data.substr(0, end))),
              string_view(call.data).substr(end + 1), IfPresent::kReplace);
}

aspen::Body stat_object(Storage& storage, const aspen::Call& call) {
  const std::optional<uint64_t> size = storage.size(call.stop_token(), own_object(call, path_in(call)));
  return layers::json_reply({{"size", size ? Json(*size) : Json()}});
}

}  // namespace

aspen::Server serve_adapter(const aspen::Node& node, const string& name, Storage& storage) {
  storage.size({}, "aspen-probe");
  const aspen::Methods methods{{"read", [&](aspen::Call& call) { return read_object(storage, call); }},
                               {"write", [&](aspen::Call& call) { write_object(storage, call); }},
                               {"stat", [&](aspen::Call& call) { return stat_object(storage, call); }},
                               {"delete", [&](aspen::Call& call) {
                                  storage.remove(call.stop_token(), own_object(call, path_in(call)));
                                }}};
  return node.serve(name, methods, {.concurrency_max = kRunningCallsMax, .queue_max = kWaitingCallsMax});
}

}  // namespace offsite
