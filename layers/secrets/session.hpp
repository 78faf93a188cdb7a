// The sealed messages between a client and a keeper.
//
// Any ticket with `serve` can offer a keeper's service, so the transport's encryption is not enough. A client
// makes one X25519 pair for an epoch, and both sides derive their keys from it, the vault's exchange key and
// the client's node id. Only a holder can read or answer a request, and no other node can replay or relay
// one.
//
//   request: format (1), epoch (4), the client's public key (32), sealed "OPERATION\nJSON"
//   reply:   sealed, with the request's nonce as associated data: error code (2), JSON or the error's message
//
// Thread safety: immutable.
#pragma once

#include "layers/secrets/keyring.hpp"

namespace secrets {

// A reply before it is sealed. Decoding throws kProtocol.
string encode_reply(const aspen::Result<string>& reply);
aspen::Result<string> decode_reply(string_view text);

class Session {
 public:
  static constexpr size_t kHeaderBytes = 1 + 4 + kKeyBytes;

  // The client's side.
  Session(const VaultRow& vault, const string& client_id);
  // The keeper's side, from a request's header. Nothing if the header is not valid.
  static std::optional<Session> accept(const Keyring& keyring, string_view header, const string& client_id);

  string seal_request(string_view operation, string_view json) const;
  // The operation and the JSON.
  std::optional<std::pair<string, string>> open_request(string_view request) const;

  // `request` may be cut after its nonce.
  string seal_reply(string_view request, const aspen::Result<string>& reply) const;
  // Nothing if no holder made it for this request.
  std::optional<aspen::Result<string>> open_reply(string_view request, string_view reply) const;

 private:
  Session() = default;
  void derive_keys(const string& shared, const string& exchange_key, const string& client_id);

  string header_;
  string request_key_;
  string reply_key_;
};

}  // namespace secrets
