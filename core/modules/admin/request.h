// A request for a forced action, operators' keys and signatures, and their text forms. Sans-I/O.
//
// A signature covers the whole request. Parse errors are INVALID_ARGUMENT and never repeat the text, which
// may be a secret key given by mistake.
#pragma once

#include "core/modules/admin/types.h"

namespace aspen::admin {

// Signed: values never change.
enum class Action : uint8_t {
  evict = 0,
  restart = 1,
  cutover = 2,
  abort = 3,
  freeze = 4,
  thaw = 5,
  operators = 6,
  accept = 7,
  quarantine = 8
};

// `required` of `keys` must sign each forced action. Also a value in the system keyspace.
struct Policy {
  static constexpr uint64_t kKind = 2;
  uint32_t required = 0;
  std::set<NodeId> keys = {};

  static void fields(auto& self, auto& field) {
    field("required", self.required, {.max = kOperatorsMax});
    field("keys", self.keys, {.count = kOperatorsMax});
  }
};

struct Request {
  static constexpr uint64_t kKind = 3;
  NetworkId network;
  Action action = Action::evict;
  std::string target = {};        // a daemon
  std::optional<NodeId> to = {};  // of evict
  DurationNs duration = 0;        // of freeze
  Policy policy = {};             // of operators
  WallNs expires = 0;
  Bytes nonce = {};
  uint64_t position = 0;  // of quarantine: the event that the daemon must be stuck in; 0: any

  static void fields(auto& self, auto& field) {
    field("network", self.network);
    field("action", self.action, {.max = std::to_underlying(Action::quarantine)});
    field("target", self.target, kTargetField);
    field("to", self.to);
    field("duration", self.duration);
    field("policy", self.policy);
    field("expires", self.expires);
    field("nonce", self.nonce, {.max = kNonceBytes});
    if (self.action == Action::quarantine) field("position", self.position);
  }
};

struct Approval {
  static constexpr uint64_t kKind = 4;
  NodeId key;
  Bytes signature = {};

  static void fields(auto& self, auto& field) {
    field("key", self.key);
    field("signature", self.signature, {.max = crypto::kSignatureBytes});
  }
};

const char* to_string(Action action);
Result<Action> parse_action(std::string_view name);
// Also refuses an argument that the action does not use, so that describe() shows all that is signed.
Result<> check_request(const Request& request);
// Makes the request valid only for the daemon with this life. The life is a part of the nonce, so it is
// signed, and earlier releases can still show and sign the request. Requires: the nonce has kNonceBytes.
void bind_to_life(Request& request, uint64_t life);
// 0 if the request is for any daemon of that name.
uint64_t life_of(const Request& request);
// The fields that need no cluster.
ForcedAction describe(const Request& request);
Result<Request> parse_request(std::string_view text);

std::string format_key(const NodeId& key);
std::vector<std::string> format_keys(const std::set<NodeId>& keys);
Result<NodeId> parse_key(std::string_view text);
std::string format_secret(const crypto::KeyPair& key);
Result<crypto::KeyPair> parse_secret(std::string_view text);

Approval approve(const Request& request, const crypto::KeyPair& key);
std::string format_approval(const Approval& approval);
Result<Approval> parse_approval(std::string_view text);
// The distinct operators who signed. Errors: PERMISSION_DENIED for a signature of another request or key.
Result<std::set<NodeId>> signers_of(const Request& request, const std::vector<Approval>& approvals,
                                    const Policy& policy);

}  // namespace aspen::admin
