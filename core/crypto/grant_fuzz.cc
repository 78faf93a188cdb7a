// Decodes the input as a chain, then signs its links again: whatever can be issued must only narrow.
#include <cstdlib>

#include "core/crypto/grant.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  using namespace aspen::crypto;
  wire::Reader reader(as_bytes(data, size));
  const GrantChain chain = decode_chain(reader);
  if (!reader.finish("chain")) return 0;
  wire::Writer writer;
  encode(writer, chain);
  if (writer.view() != as_bytes(data, size)) std::abort();

  initialize();
  static const KeyPair key = KeyPair::from_seed({});
  GrantChain issued;
  Membership before{.roles = kRolesAll};
  for (Grant link : chain) {
    link.subject = key.id();
    const Result<Grant> next = issue(key.id(), issued, key, link);
    if (!next) break;
    issued.push_back(*next);
    const Membership after = verify_links(key.id(), issued, 0).value();
    for (const auto& [permission, prefix] : after.permissions()) {
      if (!before.allows(permission, prefix)) std::abort();
      if (link.kind != GrantKind::node && !before.allows(Permission::invite, prefix)) std::abort();
    }
    if (!before.allows(Permission::admin, {}) && after.share != before.share) std::abort();
    before = after;
  }
  return 0;
}
