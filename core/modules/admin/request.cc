#include "core/modules/admin/request.h"

#include <fmt/ranges.h>

#include "core/base/base32.h"
#include "core/base/hash.h"
#include "core/base/utf8.h"
#include "core/crypto/ticket.h"

namespace aspen::admin {
namespace {

constexpr std::array kActionNames{"evict", "restart",   "cutover", "abort",     "freeze",
                                  "thaw",  "operators", "accept",  "quarantine"};

struct TextForm {
  std::string_view prefix;
  std::string_view noun;
};
constexpr TextForm kKeyForm{"operator-", "public key"};
constexpr TextForm kSecretForm{"aspensecret1", "secret key"};
constexpr TextForm kRequestForm{"aspenrequest1", "request"};
constexpr TextForm kApprovalForm{"aspensignature1", "signature"};
constexpr size_t kChecksumBytes = 4;
constexpr BytesView kLifeMark = "life";  // begins a nonce whose next 8 bytes are a life

// Without a checksum, a mistyped key in the policy could lock the operators out for good.
std::string to_text(const TextForm& form, BytesView payload) {
  const Hash checksum = hash("aspen/operator-text/1", {form.prefix, payload});
  return std::string(form.prefix) +
         base32_encode(Bytes(payload).append(hash_view(checksum).substr(0, kChecksumBytes)));
}

Result<Bytes> from_text(const TextForm& form, std::string_view given) {
  const std::string text = crypto::normalize_ticket(given);
  if (!text.starts_with(form.prefix)) {
    for (const TextForm& other : {kKeyForm, kSecretForm, kRequestForm, kApprovalForm}) {
      if (text.starts_with(other.prefix))
        return fail(Code::INVALID_ARGUMENT, "expected a {}, but this is a {}", form.noun, other.noun);
    }
    return fail(Code::INVALID_ARGUMENT, "expected a {}, which starts with {}", form.noun, form.prefix);
  }
  Result<Bytes> bytes = base32_decode(text.substr(form.prefix.size()), form.noun);
  if (bytes && bytes->size() > kChecksumBytes) {
    bytes->resize(bytes->size() - kChecksumBytes);
    if (to_text(form, *bytes) == text) return bytes;
  }
  return fail(Code::INVALID_ARGUMENT,
              "the {} is mistyped, cut short or followed by other text; copy it again", form.noun);
}

template <typename T>
Result<T> message_from_text(const TextForm& form, std::string_view text) {
  ASPEN_TRY(const Bytes bytes, from_text(form, text));
  Result<T> message = codec::decode<T>(bytes, "message");
  if (message) return message;
  return fail(Code::INVALID_ARGUMENT, "the {} may be from a newer release: {}", form.noun,
              message.error().message);
}

Hash signed_digest(const Request& request) {
  return hash("aspen/forced-action/1", {codec::encode(request)});
}

std::string arguments_of(const Request& request) {
  if (request.to) return "to " + request.to->to_string();
  if (request.action == Action::freeze)
    return fmt::format("for {} s", static_cast<double>(request.duration) / kSecond);
  if (request.position != 0) return fmt::format("event {}", request.position);
  if (request.action != Action::operators) return "";
  if (request.policy.required == 0) return "require no signatures";
  return fmt::format("require {} of {}", request.policy.required,
                     fmt::join(format_keys(request.policy.keys), ", "));
}

}  // namespace

const char* to_string(Action action) {
  return kActionNames.at(std::to_underlying(action));
}

Result<Action> parse_action(std::string_view name) {
  const auto* found = std::ranges::find(kActionNames, name);
  if (found != kActionNames.end()) return static_cast<Action>(found - kActionNames.begin());
  return fail(Code::INVALID_ARGUMENT, "the action {} is unknown; use one of {}", aspen::quoted(name, 32),
              fmt::join(kActionNames, ", "));
}

Result<> check_request(const Request& request) {
  const auto unused = [&](const char* what) {
    return fail(Code::INVALID_ARGUMENT, "the action {} takes no {}", to_string(request.action), what);
  };
  if (request.action < Action::freeze || request.action >= Action::accept) {
    ASPEN_CHECK(module::check_name("daemon name", request.target));
  } else if (!request.target.empty()) {
    return unused("target");
  }
  if (request.to && request.action != Action::evict) return unused("host");
  if (request.duration != 0 && request.action != Action::freeze) return unused("duration");
  const auto& [required, keys] = request.policy;
  if (required == 0 && keys.empty()) return {};
  if (request.action != Action::operators) return unused("keys");
  if (keys.size() > kOperatorsMax)
    return fail(Code::LIMIT_EXCEEDED, "{} operator keys were given; at most {}", keys.size(), kOperatorsMax);
  if (required >= 1 && required <= keys.size()) return {};
  return fail(
      Code::INVALID_ARGUMENT,
      "cannot require {} signatures of {} distinct keys; require from 1 to all of them, or 0 without keys",
      required, keys.size());
}

void bind_to_life(Request& request, uint64_t life) {
  Bytes bound(kLifeMark);
  for (int shift = 56; shift >= 0; shift -= 8) bound += static_cast<char>(life >> shift);
  request.nonce.replace(0, bound.size(), bound);
}

uint64_t life_of(const Request& request) {
  if (!request.nonce.starts_with(kLifeMark)) return 0;
  uint64_t life = 0;
  for (const char byte : request.nonce.substr(kLifeMark.size(), sizeof life))
    life = (life << 8U) | static_cast<uint8_t>(byte);
  return life;
}

ForcedAction describe(const Request& request) {
  return {to_text(kRequestForm, codec::encode(request)),
          request.network,
          to_string(request.action),
          request.target,
          arguments_of(request),
          static_cast<uint64_t>(request.expires / kMillisecond)};
}

Result<Request> parse_request(std::string_view text) {
  ASPEN_TRY(Request request, message_from_text<Request>(kRequestForm, text));
  ASPEN_CHECK(check_request(request));
  return request;
}

std::string format_key(const NodeId& key) {
  return to_text(kKeyForm, key.view());
}

std::vector<std::string> format_keys(const std::set<NodeId>& keys) {
  std::vector<std::string> texts(keys.size());
  std::ranges::transform(keys, texts.begin(), format_key);
  return texts;
}

Result<NodeId> parse_key(std::string_view text) {
  ASPEN_TRY(const Bytes bytes, from_text(kKeyForm, text));
  return NodeId::from_bytes(bytes);
}

std::string format_secret(const crypto::KeyPair& key) {
  const crypto::Seed seed = key.seed();
  return to_text(kSecretForm, as_bytes(seed.data(), seed.size()));
}

Result<crypto::KeyPair> parse_secret(std::string_view text) {
  ASPEN_TRY(const Bytes bytes, from_text(kSecretForm, text));
  crypto::Seed seed{};
  if (bytes.size() != seed.size()) return fail(Code::INVALID_ARGUMENT, "the secret key has the wrong length");
  std::ranges::copy(bytes, seed.begin());
  return crypto::KeyPair::from_seed(seed);
}

Approval approve(const Request& request, const crypto::KeyPair& key) {
  const crypto::Signature signature = key.sign(hash_view(signed_digest(request)));
  return {key.id(), Bytes(as_bytes(signature.data(), signature.size()))};
}

std::string format_approval(const Approval& approval) {
  return to_text(kApprovalForm, codec::encode(approval));
}

Result<Approval> parse_approval(std::string_view text) {
  return message_from_text<Approval>(kApprovalForm, text);
}

Result<std::set<NodeId>> signers_of(const Request& request, const std::vector<Approval>& approvals,
                                    const Policy& policy) {
  const Hash digest = signed_digest(request);
  std::set<NodeId> signers;
  for (const Approval& approval : approvals) {
    if (!policy.keys.contains(approval.key)) {
      return fail(Code::PERMISSION_DENIED, "{} is not an operator; `aspen operator list` shows them",
                  format_key(approval.key));
    }
    if (!crypto::verify(approval.key, hash_view(digest), approval.signature)) {
      return fail(Code::PERMISSION_DENIED, "the signature of {} is for another request; have this one signed",
                  format_key(approval.key));
    }
    signers.insert(approval.key);
  }
  return signers;
}

}  // namespace aspen::admin
