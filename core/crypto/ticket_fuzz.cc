// Reads the input as a ticket's text, a root key and a permission, and with a valid checksum as a ticket's
// encoding.
#include <cstdlib>

#include "core/base/base32.h"
#include "core/base/hash.h"
#include "core/crypto/root_key.h"
#include "core/crypto/ticket.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  using namespace aspen::crypto;
  initialize();
  const Bytes bytes(as_bytes(data, size));
  const Bytes checksum(hash_view(hash("aspen/ticket/1", {bytes})).substr(0, 4));
  for (const std::string& text : {bytes, "aspen1" + base32_encode(bytes + checksum)}) {
    const Result<Ticket> ticket = parse_ticket(text, 0);
    if (ticket && format_ticket(*ticket) != normalize_ticket(text)) std::abort();
    if (!ticket && ticket.error().code != Code::TICKET_INVALID) std::abort();
  }
  for (const std::string& text : {bytes, "aspenroot1" + base32_encode(bytes)}) {
    const Result<KeyPair> root = root_key_of_secret(text);
    if (root && is_root_key(text) && format_root_key(root->seed()) != normalize_ticket(text)) std::abort();
  }
  const Result<AllowList> list = parse_allow({bytes});
  if (list && parse_allow({format_allow(list->at(0))}).value_or(AllowList()) != *list) std::abort();
  return 0;
}
