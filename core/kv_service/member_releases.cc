#include "core/kv_service/member_releases.h"

#include <nlohmann/json.hpp>

#include "core/group/protocol.h"

namespace aspen::node {
namespace {

constexpr size_t kReleaseBytesMax = 64;

std::optional<Release> release_in(BytesView frame) {
  const auto reply = decode_response(frame);
  if (!reply || !reply->response.body) return std::nullopt;
  const auto status = nlohmann::json::parse(*reply->response.body, nullptr, false);
  const auto text = [&status](const char* name) {
    const auto found = status.find(name);
    const bool valid = found != status.end() && found->is_string();
    return valid ? found->get<std::string>() : "";
  };
  Release release{text("release"), text("release_commit")};
  if (release.version.empty() || release.version.size() + release.commit.size() > kReleaseBytesMax)
    return std::nullopt;
  return release;
}

}  // namespace

void MemberReleases::ask(net::Connection& member) {
  const NodeId node = member.peer();
  if (asked_.contains(node)) return;
  const Result<net::Stream*> stream = member.open_stream(kStore);
  if (!stream) return;
  asked_.emplace(node, std::nullopt);
  (*stream)->on_frame([this, node](const Bytes& frame) {
    if (const auto found = asked_.find(node); found != asked_.end()) found->second = release_in(frame);
  });
  // A status request is answered at once, before the member finishes its side too.
  std::ignore = (*stream)->send(encode_request(1, {.kind = RequestKind::status}));
  (*stream)->finish();
}

std::optional<Release> MemberReleases::of(const NodeId& member) const {
  const auto found = asked_.find(member);
  return found != asked_.end() ? found->second : std::nullopt;
}

}  // namespace aspen::node
