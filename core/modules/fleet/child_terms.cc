#include "core/modules/fleet/child_terms.h"

#include <nlohmann/json.hpp>

#include "core/base/defaults_gen.h"
#include "core/base/utf8.h"
#include "core/kv/cluster_versions.h"
#include "core/modules/fleet/supervisor.h"
#include "core/modules/fleet/tree.h"

namespace aspen::daemon {
namespace {

std::optional<module::Rights> parse_rights(const std::string& json) {
  const auto is_flat = [](int depth, auto /*event*/, auto& /*value*/) { return depth <= 2; };
  const nlohmann::json given = nlohmann::json::parse(json, is_flat, /*allow_exceptions=*/false);
  if (!given.is_object()) return std::nullopt;
  module::Rights rights;
  const std::map<std::string, std::vector<std::string>*> lists{
      {"allow", &rights.allow}, {"secrets", &rights.secrets}, {"paths", &rights.paths}};
  for (const auto& [name, list] : given.items()) {
    if (!lists.contains(name) || !list.is_array() || !std::ranges::all_of(list, &nlohmann::json::is_string))
      return std::nullopt;
    list.get_to(*lists.at(name));
  }
  return rights;
}

Result<ChildTerms> terms_for(const module::Context& node, const GroupSpec& spec, size_t member) {
  const auto has = [&node](const defaults::Option& rule, std::string_view value) {
    return node.defaults.value(rule) == value;
  };
  ChildTerms terms = spec.terms_of(spec.members[member].id);
  terms.is_forgotten = spec.members[member].restart == actor::Restart::temporary &&
                       has(defaults::kTemporaryChildren, "forget");
  if (spec.job_of(member) == nullptr) return terms;
  terms.counts_losses = has(defaults::kLostWorkers, "count");
  if (!terms.rights) {
    terms.rights = module::inherited_rights(node.identity.membership);
    terms.inherits = terms.rights.has_value();
    return terms;
  }
  const std::string store = node.named != nullptr ? node.named->name : "";
  ASPEN_CHECK(module::require_rights(node.identity.membership, *terms.rights, store, "submitter's"));
  return terms;
}

}  // namespace

Result<> state_rights(GroupSpec& spec, const std::string& child, const std::string& json) {
  std::optional<module::Rights> rights = parse_rights(json);
  if (!rights || !spec.jobs || spec.jobs->empty() || spec.jobs->back().id != child) {
    return fail(Code::INVALID_ARGUMENT,
                "the rights of child {} are not valid; only a job has any, as a JSON object with the lists "
                "allow, secrets and paths",
                aspen::quoted(child, module::kNameBytesMax));
  }
  spec.set_terms({.id = child, .rights = std::move(rights)});
  return {};
}

rt::Task<Result<>> add_terms(rt::Cx& cx, const module::Context& node, Group& group, size_t first) {
  for (size_t i = first; group.spec.type == GroupKind::supervisor && i < group.spec.members.size(); ++i) {
    ASPEN_CO_TRY(ChildTerms terms, terms_for(node, group.spec, i));
    const bool has_terms = terms != ChildTerms{terms.id};
    if (!has_terms && group.spec.job_of(i) == nullptr) continue;
    // Also for a job without terms, because its supervisor then waits for its descendants.
    ASPEN_CO_TRY(const bool is_known, co_await node.store->has_version(cx, kv::kClusterVersionDescendants));
    if (!is_known && terms.rights) {
      co_return fail(Code::UNSUPPORTED,
                     "the rights of a supervised job need cluster version {}; upgrade all members, and run "
                     "`aspen upgrade finish`",
                     kv::kClusterVersionDescendants);
    }
    if (!is_known || !has_terms) continue;
    make_tree(group);
    group.spec.set_terms(std::move(terms));
  }
  co_return Result<>();
}

std::set<uint64_t> forgettable(const Group& group) {
  std::set<uint64_t> keys;
  if (!group.spec.terms || ASPEN_MUTANT("fleet-keeps-temporary-child")) return keys;
  for (const auto& [key, slot] : layout_of(group)) {
    if (slot.node.nested || !group.spec.terms_of(slot.node.id).is_forgotten || any_alive(group, slot))
      continue;
    if (!should_restart(group, slot.members[0])) keys.insert(key);
  }
  return keys;
}

}  // namespace aspen::daemon
