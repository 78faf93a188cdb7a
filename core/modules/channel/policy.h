// Channel policies: checks them, finds the one for a channel, and applies it to nodes and subscriptions.
//
// Thread safety: none.
#pragma once

#include "core/modules/channel/pattern_trie.h"
#include "core/modules/channel/protocol.h"

namespace aspen::channel {

// Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<> check_condition(const TagCondition& condition);
// Checks it, and fills in `compiled`.
Result<> compile_policy(Policy& policy);

bool satisfies(const std::set<std::string>& tags, const TagCondition& condition);

// What is known of a node. Without `capabilities`, a predicate refuses only if the tags alone fail it.
struct Profile {
  Profile(const mesh::Record& record) : tags(record.tags), capabilities(&record.capabilities) {}
  Profile(const std::set<std::string>& claimed, const mesh::Capabilities* known = nullptr)
      : tags(claimed), capabilities(known) {}

  const std::set<std::string>& tags;
  const mesh::Capabilities* capabilities;
};

// Whether a node's ticket and the policy allow it to publish or subscribe. Errors: PERMISSION_DENIED.
Result<> authorize(const Policy& policy, const crypto::Membership& who, Profile profile,
                   module::Action action, std::string_view name);

// The part of that which does not depend on the node.
Result<> authorize_ticket(const Policy& policy, const crypto::Membership& who, module::Action action,
                          std::string_view name);

// Combines a subscriber's options with the policy. Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<Terms> make_terms(const Policy& policy, const SubscribeOptions& options);

// A channel's policy also overrules subscriptions that are older or have a wider pattern. A direct stream
// blocks by default.
Overflow effective_overflow(const Policy& policy, const Terms& terms, bool direct);

class PolicyTable {
 public:
  // Requires: the policies are compiled. False if nothing changed.
  bool assign(std::vector<Policy> policies, SubnetMap subnets = {});

  // The most specific policy that covers a channel or a whole pattern, or else the default one. From the
  // left, a literal segment goes before `*`, and that before `>`.
  const Policy& find(std::string_view name) const;
  // Whether a channel that matches `pattern` may have retained messages.
  bool retains(std::string_view pattern) const;
  // The highest Policy::created.
  uint64_t revision() const;
  // Whether all policies that retain the channel's messages are newer than a table with that revision().
  bool retains_only_after(std::string_view channel, uint64_t revision) const;
  // Whether the policy's visibility lets a message pass between nodes with these tags.
  bool visible(const Policy& policy, const std::set<std::string>& publisher,
               const std::set<std::string>& subscriber) const;

 private:
  std::vector<Policy> policies_;
  PatternTrie<const Policy*> index_;
  Policy default_;
  SubnetMap subnets_;
};

}  // namespace aspen::channel
