#include "core/module/system_store.h"

namespace aspen::module {

// The leader checks a transaction's cluster version before its comparisons, which here cannot both hold. A
// leader of an earlier release denies the area.
rt::Task<Result<bool>> SystemStore::has_version(rt::Cx& cx, uint32_t version) {
  constexpr DurationNs kRefusalTime = 5 * kSecond;
  if (version <= known_version_) co_return true;
  if (version >= refused_version_ && cx.now() < refused_until_) co_return false;
  const Bytes key = system_key(Area::version_probe, Bytes(1, static_cast<char>(version)));
  kv::Transaction probe{.compares = {kv::key_absent(key), kv::key_present(key)}};
  probe.then.push_back({.key = key, .nested = {}});
  const Result<kv::WriteReply> reply = co_await write(cx, std::move(probe));
  if (reply) {
    known_version_ = std::max(known_version_, version);
    co_return true;
  }
  if (reply.error().code != Code::UNSUPPORTED && reply.error().code != Code::PERMISSION_DENIED)
    co_return std::unexpected(Error(reply.error().code, Applied::NO, reply.error().message));
  refused_version_ = version;
  refused_until_ = cx.after(kRefusalTime);
  co_return false;
}

}  // namespace aspen::module
