#include "layers/secrets/session.hpp"

namespace secrets {
namespace {

constexpr char kWireFormat = 1;
constexpr size_t kCodeBytes = 2;

string_view nonce_of(string_view request) {
  return request.substr(Session::kHeaderBytes, kNonceBytes);
}

}  // namespace

Session::Session(const VaultRow& vault, const string& client_id) {
  const KeyPair own = exchange_pair(random_bytes(kKeyBytes));
  const std::optional<string> shared = shared_secret(own.secret_key, vault.exchange_key());
  if (!shared) fail(Code::kCorrupt, "the vault's exchange key is not valid");
  header_ = kWireFormat + number_bytes(vault.epoch(), 4) + own.public_key;
  derive_keys(*shared, vault.exchange_key(), client_id);
}

std::optional<Session> Session::accept(const Keyring& keyring, string_view header, const string& client_id) {
  if (header.size() != kHeaderBytes || header[0] != kWireFormat) return std::nullopt;
  const auto epoch = static_cast<uint32_t>(number_of(header.substr(1, 4)));
  if (epoch == 0 || epoch > keyring.epoch()) return std::nullopt;
  const KeyPair own = keyring.exchange_keys(epoch);
  const std::optional<string> shared = shared_secret(own.secret_key, header.substr(1 + 4));
  if (!shared) return std::nullopt;
  Session session;
  session.header_ = header;
  session.derive_keys(*shared, own.public_key, client_id);
  return session;
}

void Session::derive_keys(const string& shared, const string& exchange_key, const string& client_id) {
  const string context = header_ + exchange_key + client_id;
  request_key_ = derive(shared, "request " + context);
  reply_key_ = derive(shared, "reply " + context);
}

string Session::seal_request(string_view operation, string_view json) const {
  return header_ + seal(request_key_, string(operation).append("\n").append(json), "");
}

std::optional<std::pair<string, string>> Session::open_request(string_view request) const {
  const std::optional<string> text = unseal(request_key_, request.substr(kHeaderBytes), "");
  const size_t end = text ? text->find('\n') : string::npos;
  if (!text || end == string::npos) return std::nullopt;
  return std::pair(text->substr(0, end), text->substr(end + 1));
}

string Session::seal_reply(string_view request, const aspen::Result<string>& reply) const {
  return seal(reply_key_, encode_reply(reply), nonce_of(request));
}

std::optional<aspen::Result<string>> Session::open_reply(string_view request, string_view reply) const {
  const std::optional<string> text = unseal(reply_key_, reply, nonce_of(request));
  return text ? std::optional(decode_reply(*text)) : std::nullopt;
}

string encode_reply(const aspen::Result<string>& reply) {
  string text = number_bytes(reply ? 0 : static_cast<uint64_t>(reply.error().code), kCodeBytes);
  text += reply ? string_view(*reply) : string_view(reply.error().what());
  return text;
}

aspen::Result<string> decode_reply(string_view text) {
  if (text.size() < kCodeBytes) fail(Code::kProtocol, "the keeper's reply is too short");
  const uint64_t code = number_of(text.substr(0, kCodeBytes));
  if (code != 0) return aspen::Error(static_cast<Code>(code), string(text.substr(kCodeBytes)));
  return string(text.substr(kCodeBytes));
}

}  // namespace secrets
