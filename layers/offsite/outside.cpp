#include "layers/offsite/outside.hpp"

namespace offsite {
namespace {

constexpr uint64_t kPartBytes = 3 * kMiB;  // docs/guides/blobs.md, "Moving cold blobs out"
constexpr std::chrono::seconds kStatAttemptTime(15);
constexpr uint32_t kStatAttemptsMax = 4;
constexpr uint64_t kNamedMax = 100;

bool is_moved_and_pinned(const aspen::BlobInfo& blob) {
  const auto lasts = [](const string& ms) { return ms == "0" || std::stoll(ms) > layers::unix_ms(); };
  return blob.replicas == 0 && blob.location.substr(blob.location.find(':') + 1).starts_with("aspen-blob-") &&
         std::ranges::any_of(blob.pin_expiries, lasts);
}

}  // namespace

void list_moved_blobs(const aspen::Node& node, const Stop& stop,
                      const std::function<void(const MovedBlobs&)>& take) {
  for (string after;;) {
    const std::vector<aspen::BlobInfo> page = node.blob_list(after).get(stop);
    if (page.empty()) return;
    after = page.back().digest;
    MovedBlobs moved;
    for (const aspen::BlobInfo& blob : page) {
      if (is_moved_and_pinned(blob)) moved.emplace_back(blob.location, blob.size);
    }
    take(moved);
  }
}

void OutsideCheck::add(const MovedBlobs& blobs) try {
  blobs_ += blobs.size();
  if (!obstacle_.empty()) return;
  in_parallel(blobs.size(), [&](size_t i) {
    const string fault = fault_of(blobs[i].first, blobs[i].second);
    if (!fault.empty() && ++lost_ <= kNamedMax) warn("the outside object " + fault);
  });
} catch (const aspen::Error& error) {
  check_stop(stop_);
  obstacle_ = error.what();
}

Json OutsideCheck::size_of(const string& object) const {
  const size_t colon = object.find(':');
  const string store = object.substr(0, colon), request = Json{{"path", object.substr(colon + 1)}}.dump();
  const aspen::RpcCallOptions options{.timeout = patience_,
                                      .idempotency_key = layers::random_hex(16),
                                      .attempts_max = kStatAttemptsMax,
                                      .attempt_timeout = kStatAttemptTime};
  try {
    const auto reply = node_.rpc_call(store + ".stat", request, aspen::Encoding::kJson, options).get(stop_);
    return layers::field<Json>(layers::parse_json(reply.data), "size");
  } catch (const aspen::Error& error) {
    fail(error.code, "`aspen blob serve " + store + "` must work, and the ticket needs call:" + store + ": " +
                         error.what());
  }
}

string OutsideCheck::fault_of(const string& location, uint64_t bytes) const {
  for (uint64_t offset = 0; offset < bytes; offset += kPartBytes) {
    on_object_();
    const string object = location + '.' + std::to_string(offset / kPartBytes);
    const Json size = size_of(object);
    if (size != std::min(kPartBytes, bytes - offset))
      return object + (size.is_null() ? " is missing" : " has the wrong size");
  }
  return "";
}

}  // namespace offsite
