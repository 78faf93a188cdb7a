// Decodes the input as a message, a stored row and each text form.
#include <cstdlib>

#include "core/modules/admin/protocol.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  using namespace aspen::admin;
  crypto::initialize();
  const BytesView bytes = as_bytes(data, size);
  using Row = std::variant<Entry, Policy, Request, Approval, Receipt, Protections>;
  if (!codec::refused_or_canonical<Frame>(bytes) || !codec::refused_or_canonical<Row>(bytes)) std::abort();
  (void)parse_request(bytes);
  (void)parse_key(bytes);
  (void)parse_secret(bytes);
  (void)parse_approval(bytes);
  const Result<Force> force = codec::decode<Force>(bytes, "input");
  if (!force || !check_request(force->request)) return 0;
  const Result<Request> again = parse_request(describe(force->request).request);
  if (!again || codec::encode(*again) != codec::encode(force->request)) std::abort();
  (void)signers_of(force->request, force->approvals, force->request.policy);
  return 0;
}
