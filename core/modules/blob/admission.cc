#include "core/modules/blob/admission.h"

#include "core/kv/quotas.h"

namespace aspen::blob {

Result<std::shared_ptr<Pipe>> Admission::accept(net::Stream& stream) {
  const net::Connection& connection = stream.connection();
  const Share share = connection.membership().share;
  std::erase_if(requests_, [](const Request& one) { return one.pipe.expired(); });
  if (std::cmp_greater_equal(std::ranges::count(requests_, connection.peer(), &Request::peer),
                             kRequestsPerPeerMax))
    return fail(Code::OVERLOADED, "too many blob requests");
  const size_t held = std::ranges::count(requests_, share, &Request::share);
  ASPEN_CHECK(check_share(share, {held, requests_.size(), kRequestsMax}, "blob requests"));
  std::shared_ptr<Pipe> pipe = Pipe::of(stream, kPipeLimits);
  requests_.push_back({connection.peer(), share, pipe});
  return pipe;
}

Result<std::shared_ptr<Admission::Upload>> Admission::begin_upload(const crypto::Membership& who,
                                                                   std::string pin) {
  std::erase_if(uploads_, [](const auto& one) { return one.expired(); });
  if (uploads_.size() >= kUploadsMax)
    return fail(Code::OVERLOADED, "the member is receiving {} blobs", uploads_.size());
  const size_t held =
      std::ranges::count(uploads_, who.share, [](const auto& one) { return one.lock()->share; });
  ASPEN_CHECK(check_share(who.share, {held, uploads_.size(), kUploadsMax}, "blob uploads"));
  // Only a quota knows how many blobs a prefix has.
  const std::vector<Bytes> own = who.share_prefixes(crypto::Permission::blob_write);
  const size_t files = parts_.files.all().size();
  size_t blobs = 0;
  for (const kv::Quota& quota : quotas_over_(pin)) {
    if (under_any(own, quota.prefix))
      blobs = std::max<size_t>(blobs, quota.other->kinds[std::to_underlying(kv::UseKind::blobs)].objects);
  }
  if (blobs > 0)
    ASPEN_CHECK(check_share(who.share, {std::min(blobs, files), files, files_max()},
                            "a member's blobs (blobs in its ASPEN_LIMITS)", Code::LIMIT_EXCEEDED));
  auto upload = std::make_shared<Upload>(who.share, std::move(pin));
  uploads_.emplace_back(upload);
  return upload;
}

Result<> Admission::check_quotas(const std::string& pin) {
  for (const kv::Quota& quota : quotas_over_(pin)) {
    uint64_t bytes = 0;
    for (const auto& one : uploads_) {
      if (const auto upload = one.lock(); upload && upload->pin.starts_with(quota.prefix))
        bytes += upload->bytes;
    }
    ASPEN_CHECK(quota.check_bytes(static_cast<int64_t>(bytes)));
  }
  return {};
}

bool Admission::is_only_excess(Upload& upload) {
  const uint64_t bytes = std::exchange(upload.bytes, 0);
  const bool fits = check_quotas(upload.pin).has_value();
  upload.bytes = bytes;
  return fits;
}

}  // namespace aspen::blob
