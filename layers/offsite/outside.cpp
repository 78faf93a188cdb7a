#include "layers/offsite/outside.hpp"

namespace offsite {
namespace {

constexpr uint64_t kPartBytes = 3 * kMiB;  // docs/guides/blobs.md, "Moving cold blobs out"
constexpr std::chrono::seconds kStatTime(60), kStatAttemptTime(15);
constexpr uint32_t kStatAttemptsMax = 4;
constexpr uint64_t kNamedMax = 100;

bool is_moved_and_pinned(const aspen::BlobInfo& blob) {
  const auto lasts = [](const string& ms) { return ms == "0" || std::stoll(ms) > layers::unix_ms(); };
  return blob.replicas == 0 && blob.location.substr(blob.location.find(':') + 1).starts_with("aspen-blob-") &&
         std::ranges::any_of(blob.pin_expiries, lasts);
}

Json size_of(const aspen::Node& node, const string& object, const Stop& stop) {
  const size_t colon = object.find(':');
  const string store = object.substr(0, colon), request = Json{{"path", object.substr(colon + 1)}}.dump();
  const aspen::RpcCallOptions options{.timeout = kStatTime,
                                      .idempotency_key = layers::random_hex(16),
                                      .attempts_max = kStatAttemptsMax,
                                      .attempt_timeout = kStatAttemptTime};
  try {
    const auto reply = node.rpc_call(store + ".stat", request, aspen::Encoding::kJson, options).get(stop);
    return layers::field<Json>(layers::parse_json(reply.data), "size");
  } catch (const aspen::Error& error) {
    fail(error.code, "`aspen blob serve " + store + "` must work, and the ticket needs call:" + store + ": " +
                         error.what());
  }
}

// Empty if there is none.
string fault_of(const aspen::Node& node, Claim& claim, const aspen::BlobInfo& blob, const Stop& stop) {
  for (uint64_t offset = 0; offset < blob.size; offset += kPartBytes) {
    claim.renew();
    const string object = blob.location + '.' + std::to_string(offset / kPartBytes);
    const Json size = size_of(node, object, stop);
    if (size != std::min(kPartBytes, blob.size - offset))
      return object + (size.is_null() ? " is missing" : " has the wrong size");
  }
  return "";
}

}  // namespace

Outside check_outside(const aspen::Node& node, Claim& claim, const Stop& stop) {
  Outside found;
  std::atomic<uint64_t> lost = 0;
  for (string after;;) {
    claim.renew();
    std::vector<aspen::BlobInfo> page = node.blob_list(after).get(stop);
    if (page.empty()) break;
    after = page.back().digest;
    std::erase_if(page, std::not_fn(is_moved_and_pinned));
    found.blobs += page.size();
    if (!found.problem.empty()) continue;
    try {
      in_parallel(page.size(), [&](size_t i) {
        const string fault = fault_of(node, claim, page[i], stop);
        if (!fault.empty() && ++lost <= kNamedMax) warn("blob " + page[i].digest + ": " + fault);
      });
    } catch (const aspen::Error& error) {
      check_stop(stop);
      found.problem = string("its outside objects could not be checked; ") + error.what();
    }
  }
  if (lost > 0)
    found.problem =
        "outside storage has lost " + std::to_string(lost) +
        " of its blobs; bring their objects back, put them again or unpin them, and back up again";
  return found;
}

}  // namespace offsite
