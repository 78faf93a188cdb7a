#include "core/modules/channel/policy.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/mutant.h"
#include "core/base/utf8.h"

namespace aspen::channel {
namespace {

Result<> check_queue(DeliveryClass delivery, Overflow overflow, uint64_t bytes) {
  if (bytes > kWindowBytes)
    return fail(Code::LIMIT_EXCEEDED, "queue_bytes is {}; at most {} (16 MiB)", bytes, kWindowBytes);
  if (delivery == DeliveryClass::reliable && sheds(overflow) && overflow != Overflow::disconnect)
    return fail(Code::INVALID_ARGUMENT,
                "reliable delivery drops nothing; overflow must be block or disconnect");
  if (delivery == DeliveryClass::lossy && overflow == Overflow::block)
    return fail(Code::INVALID_ARGUMENT, "lossy delivery never waits; overflow must not be block");
  return {};
}

// A permission without a prefix is needed on the channel's name.
bool has_permission(const crypto::Membership& who, const std::string& permission, std::string_view name) {
  const auto needed = crypto::parse_allow({permission});
  return needed && std::ranges::all_of(*needed, [&](const crypto::Allow& one) {
           return who.allows(one.permission, one.prefix.empty() ? name : BytesView(one.prefix));
         });
}

std::unexpected<Error> policy_denial(const Policy& policy, module::Action action, std::string_view name,
                                     std::string_view needed) {
  return fail(Code::PERMISSION_DENIED, "cannot {} {}: the policy for {} requires {}",
              action == module::Action::publish ? "publish on" : "subscribe to",
              quoted(name, module::kNameBytesMax), quoted(policy.pattern, module::kNameBytesMax), needed);
}

// 0 is no limit.
uint32_t tighter_limit(uint32_t a, uint32_t b) {
  return a == 0 || b == 0 ? a + b : std::min(a, b);
}

Result<mesh::Predicate> parse_condition(const char* what, const std::string& text) {
  Result<mesh::Predicate> predicate = mesh::Predicate::parse(text);
  if (!predicate) predicate.error().message.insert(0, fmt::format("{}: ", what));
  return predicate;
}

Result<std::vector<SubnetId>> parse_exports(const Policy& policy) {
  if (policy.export_to.empty() == (policy.visibility == Visibility::exported))
    return fail(Code::INVALID_ARGUMENT,
                "the visibility exported and the subnets to export to go together; give both");
  if (policy.export_to.size() > kExportsMax)
    return fail(Code::LIMIT_EXCEEDED, "{} subnets to export to; at most {}", policy.export_to.size(),
                kExportsMax);
  std::vector<SubnetId> exports;
  for (const std::string& subnet : policy.export_to) {
    ASPEN_CHECK(module::check_name("subnet", subnet));
    ASPEN_TRY(exports.emplace_back(), SubnetId::parse(subnet));
  }
  return exports;
}

}  // namespace

Result<> check_condition(const TagCondition& condition) {
  if (condition.size() > kConditionTagsMax)
    return fail(Code::LIMIT_EXCEEDED, "a condition has {} tags; at most {}", condition.size(),
                kConditionTagsMax);
  for (const std::string& tag : condition) ASPEN_CHECK(module::check_name("tag", tag == "!" ? "" : tag));
  return {};
}

Result<> compile_policy(Policy& policy) {
  ASPEN_CHECK(check_pattern(policy.pattern));
  ASPEN_CHECK(check_condition(policy.publish_tags));
  ASPEN_CHECK(check_condition(policy.subscribe_tags));
  for (const std::string& permission : {policy.publish_permission, policy.subscribe_permission}) {
    if (permission.empty()) continue;
    ASPEN_CHECK(module::check_name("permission", permission));
    ASPEN_CHECK(crypto::parse_allow({permission}));
  }
  if (policy.retain > kRetainMax)
    return fail(Code::LIMIT_EXCEEDED, "retain is {} messages; at most {}", policy.retain, kRetainMax);
  if (policy.retain > 0 && policy.visibility != Visibility::global) {
    return fail(Code::INVALID_ARGUMENT,
                "members would keep retained messages outside the subnet; use retain only with the "
                "visibility global");
  }
  ASPEN_TRY(policy.compiled.publishers, parse_condition("publish_where", policy.publish_where));
  ASPEN_TRY(policy.compiled.subscribers, parse_condition("subscribe_where", policy.subscribe_where));
  ASPEN_TRY(policy.compiled.exports, parse_exports(policy));
  return check_queue(policy.delivery, policy.overflow, policy.queue_bytes);
}

bool satisfies(const std::set<std::string>& tags, const TagCondition& condition) {
  return std::ranges::all_of(condition, [&](const std::string& tag) {
    return tag.starts_with('!') ? !tags.contains(tag.substr(1)) : tags.contains(tag);
  });
}

Result<> authorize_ticket(const Policy& policy, const crypto::Membership& who, module::Action action,
                          std::string_view name) {
  ASPEN_CHECK(module::authorize(who, action, name));
  const std::string& permission =
      action == module::Action::publish ? policy.publish_permission : policy.subscribe_permission;
  if (permission.empty() || has_permission(who, permission, name)) return {};
  return policy_denial(policy, action, name, "a ticket with the permission " + permission);
}

Result<> authorize(const Policy& policy, const crypto::Membership& who, Profile profile,
                   module::Action action, std::string_view name) {
  ASPEN_CHECK(authorize_ticket(policy, who, action, name));
  const bool publishes = action == module::Action::publish;
  auto deny = [&](std::string_view needed) { return policy_denial(policy, action, name, needed); };
  const TagCondition& condition = publishes ? policy.publish_tags : policy.subscribe_tags;
  if (!satisfies(profile.tags, condition))
    return deny(fmt::format("a node with the tags {}", fmt::join(condition, ", ")));
  const mesh::Predicate& predicate = publishes ? policy.compiled.publishers : policy.compiled.subscribers;
  if (profile.capabilities == nullptr)
    return predicate.could_match(profile.tags) ? Result<>() : deny("other tags");
  if (predicate.matches(profile.tags, *profile.capabilities)) return {};
  return deny("a node that matches its predicate: " + predicate.explain(profile.tags, *profile.capabilities));
}

Result<Terms> make_terms(const Policy& policy, const SubscribeOptions& options) {
  if (!options.group.empty()) ASPEN_CHECK(module::check_name("group name", options.group));
  ASPEN_CHECK(check_condition(options.publisher_tags));
  Terms terms{.window = tighter_limit(tighter_limit(options.queue_bytes, policy.queue_bytes), kWindowBytes),
              .messages_max = tighter_limit(options.queue_messages, policy.queue_messages),
              .delivery = options.delivery == DeliveryClass::automatic ? policy.delivery : options.delivery,
              .overflow = options.overflow,
              .group = options.group,
              .publisher = options.publisher,
              .publisher_tags = options.publisher_tags};
  ASPEN_CHECK(check_queue(terms.delivery, terms.overflow, options.queue_bytes));
  const Overflow imposed = effective_overflow(policy, terms, false);
  if ((terms.overflow != Overflow::automatic && terms.overflow != imposed) ||
      !check_queue(terms.delivery, imposed, 0)) {
    return fail(Code::INVALID_ARGUMENT,
                "the policy for {} sets another overflow; subscribe without delivery and overflow",
                quoted(policy.pattern, module::kNameBytesMax));
  }
  return terms;
}

Overflow effective_overflow(const Policy& policy, const Terms& terms, bool direct) {
  if (terms.keeper) return Overflow::drop_oldest;
  if (policy.overflow != Overflow::automatic) return policy.overflow;
  if (terms.overflow != Overflow::automatic) return terms.overflow;
  if (terms.delivery == DeliveryClass::lossy) return Overflow::drop_oldest;
  return direct || terms.delivery == DeliveryClass::reliable ? Overflow::block : Overflow::automatic;
}

bool PolicyTable::assign(std::vector<Policy> policies, SubnetMap subnets) {
  if (policies == policies_ && subnets == subnets_) return false;
  subnets_ = std::move(subnets);
  policies_ = std::move(policies);
  index_ = {};
  for (const Policy& policy : policies_) index_.insert(policy.pattern, &policy);
  return true;
}

const Policy& PolicyTable::find(std::string_view name) const {
  if (policies_.empty()) return default_;
  std::vector<const Policy*> found;
  index_.match(name, found);
  return found.empty() ? default_ : *found.front();
}

uint64_t PolicyTable::revision() const {
  return policies_.empty() ? 0 : std::ranges::max_element(policies_, {}, &Policy::created)->created;
}

bool PolicyTable::retains_only_after(std::string_view channel, uint64_t revision) const {
  std::vector<const Policy*> found;
  index_.match(channel, found);
  const auto unretained = std::ranges::find(found, 0U, &Policy::retain);
  return unretained != found.begin() && !ASPEN_MUTANT("channel-cleared-messages-return") &&
         std::all_of(found.begin(), unretained, [&](const Policy* one) { return one->created > revision; });
}

bool PolicyTable::visible(const Policy& policy, const std::set<std::string>& publisher,
                          const std::set<std::string>& subscriber) const {
  if (policy.visibility == Visibility::global) return true;
  const SubnetId from = subnets_.subnet_of(publisher), to = subnets_.subnet_of(subscriber);
  if (from == to) return true;
  if (policy.visibility == Visibility::parent_visible) return to.contains(from);
  return std::ranges::any_of(policy.compiled.exports, [&](const SubnetId& one) { return one.contains(to); });
}

bool PolicyTable::retains(std::string_view pattern) const {
  return std::ranges::any_of(
      policies_, [&](const Policy& policy) { return policy.retain > 0 && overlap(policy.pattern, pattern); });
}

}  // namespace aspen::channel
