// Channel policies: checks them, finds the one for a channel, and applies it to nodes and subscriptions.
//
// Thread safety: none.
#pragma once

#include "core/channel/pattern_trie.h"
#include "core/channel/protocol.h"

namespace aspen::channel {

// Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<> check_condition(const TagCondition& condition);
Result<> check_policy(const Policy& policy);

bool satisfies(const std::set<std::string>& tags, const TagCondition& condition);

// Whether a node's ticket and the policy allow it to publish or subscribe. Errors: PERMISSION_DENIED.
Result<> authorize(const Policy& policy, const crypto::Membership& who, const std::set<std::string>& tags,
                   module::Action action, std::string_view name);

// Combines a subscriber's options with the policy. Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<Terms> make_terms(const Policy& policy, const SubscribeOptions& options);

// A channel's policy also overrules subscriptions that are older or have a wider pattern. A direct stream
// blocks by default.
Overflow effective_overflow(const Policy& policy, const Terms& terms, bool direct);

class PolicyTable {
 public:
  // Requires: the policies are valid. False if nothing changed.
  bool assign(std::vector<Policy> policies);

  // The most specific policy that covers a channel or a whole pattern, or else the default one. From the
  // left, a literal segment goes before `*`, and that before `>`.
  const Policy& find(std::string_view name) const;
  // Whether a channel that matches `pattern` may have retained messages.
  bool retains(std::string_view pattern) const;

 private:
  std::vector<Policy> policies_;
  PatternTrie<const Policy*> index_;
  Policy default_;
};

}  // namespace aspen::channel
