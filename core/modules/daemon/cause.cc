#include "core/modules/daemon/cause.h"

#include <map>
#include <span>

#include "core/base/hash.h"

namespace aspen::daemon {

Bytes output_hash(Cause cause, BytesView data) {
  cause.hash.clear();
  cause.seal.reset();
  return Bytes(hash_view(hash("aspen daemon output", {codec::encode(cause), data})));
}

CausalLink link_of(const Cause& cause) {
  return {cause.daemon,           cause.position,        cause.index,
          cause.to.name,          hash_text(cause.hash), hash_text(cause.previous),
          hash_text(cause.parent)};
}

std::vector<Bytes> seal_causes(const crypto::KeyPair& host, const Bytes& assignment,
                               std::vector<Cause> causes) {
  std::vector<Bytes> encoded;
  while (encoded.size() < causes.size()) {
    const std::span<Cause> batch = std::span(causes).subspan(
        encoded.size(), std::min(causes.size() - encoded.size(), kSealedOutputsMax));
    std::vector<Bytes> hashes;
    for (const Cause& cause : batch) hashes.push_back(cause.hash);
    std::vector<Seal> seals = make_seals(host, assignment, std::move(hashes));
    for (size_t i = 0; i < batch.size(); ++i) {
      batch[i].seal.emplace(std::move(seals[i]));
      encoded.push_back(codec::encode(batch[i]));
    }
  }
  return encoded;
}

Result<std::vector<CausalLink>> verify_chain(const std::vector<Bytes>& causes,
                                             const std::vector<Bytes>& data) {
  if (causes.size() != data.size())
    return fail(Code::INVALID_ARGUMENT, "there are {} causes for {} outputs", causes.size(), data.size());
  std::map<std::tuple<std::string, uint64_t, Destination>, Bytes> heads;
  std::vector<CausalLink> links;
  for (size_t i = 0; i < causes.size(); ++i) {
    if (causes[i].empty())
      return fail(Code::INVALID_ARGUMENT, "item {} has no cause: it is not the output of a daemon", i);
    const Result<Cause> cause = codec::decode<Cause>(causes[i], "cause");
    if (!cause || cause->hash != output_hash(*cause, data[i]))
      return fail(Code::CORRUPT, "output {} does not match its hash: its data or its cause was changed", i);
    Bytes& head = heads[{cause->daemon, cause->life, cause->to}];
    if (!head.empty() && head != cause->previous) {
      return fail(Code::CORRUPT,
                  "the chain of daemon {:?} breaks at output {}: one is missing, repeated or out of order",
                  cause->daemon, i);
    }
    head = cause->hash;
    links.push_back(link_of(*cause));
  }
  return links;
}

}  // namespace aspen::daemon
