#include "core/modules/fleet/tree.h"

#include <charconv>
#include <sstream>

#include "core/base/mutant.h"
#include "core/base/utf8.h"
#include "core/modules/fleet/child_terms.h"

namespace aspen::daemon {
namespace {

// The first name is the default.
template <typename Enum>
Result<Enum> parse_choice(const char* what, const std::string& given,
                          const std::array<const char*, 3>& names) {
  for (size_t i = 0; i < names.size(); ++i) {
    if (given.empty() || given == names.at(i)) return static_cast<Enum>(i);
  }
  return fail(Code::INVALID_ARGUMENT, "{} {} is unknown; use {}, {} or {}", what,
              aspen::quoted(given, module::kNameBytesMax), names[0], names[1], names[2]);
}

std::vector<std::string> words_of(const std::string& text) {
  std::vector<std::string> words;
  std::istringstream stream(text);
  for (std::string word; std::getline(stream, word, ' ');) words.push_back(word);
  return words;
}

Result<actor::SupervisionOptions> supervision_of(const SupervisorOptions& given) {
  actor::SupervisionOptions options = kSupervisorDefaults;
  ASPEN_TRY(options.strategy, parse_choice<actor::Strategy>("strategy", given.strategy,
                                                            {"one_for_one", "one_for_all", "rest_for_one"}));
  if (given.restarts_max != 0) options.restarts_max = given.restarts_max;
  if (given.period != 0) options.period = given.period;
  options.backoff.max =
      given.backoff_max != 0 ? given.backoff_max : std::max(options.backoff.max, given.backoff);
  options.backoff.first =
      given.backoff != 0 ? given.backoff : std::min(options.backoff.first, options.backoff.max);
  return options;
}

template <typename T>
bool parse_setting(std::string_view text, T& value) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  return error == std::errc() && end == text.data() + text.size() && !text.starts_with('-');
}

bool apply_job_setting(const std::string& key, const std::string& value, JobChild& job) {
  if (key == "job") job.json = value == "json";
  return (key == "job" && (job.json || value == "bytes")) ||
         (key == "attempts_max" && parse_setting(value, job.attempts_max) && job.attempts_max > 0) ||
         (key == "attempt_timeout_ns" && parse_setting(value, job.attempt_timeout));
}

// A child without a kind and with a strategy is a supervisor. One whose first setting is `job` is a job.
Result<> apply_settings(const std::string& settings, bool has_kind, TreeNode& node,
                        std::optional<JobChild>& job) {
  if (has_kind && settings.starts_with("job=")) {
    job = {node.id};
    node.shutdown = kJobShutdownDefault;
  }
  SupervisorOptions nested;
  for (const std::string& word : words_of(settings)) {
    const std::string key = word.substr(0, word.find('='));
    const std::string value = word.substr(std::min(key.size() + 1, word.size()));
    if (key == "strategy") nested.strategy = value;
    const bool valid = has_kind ? key == "shutdown_ns" && parse_setting(value, node.shutdown)
                                : (key == "strategy" && !value.empty()) ||
                                      (key == "restarts_max" && parse_setting(value, nested.restarts_max)) ||
                                      (key == "period_ns" && parse_setting(value, nested.period)) ||
                                      (key == "backoff_ns" && parse_setting(value, nested.backoff)) ||
                                      (key == "backoff_max_ns" && parse_setting(value, nested.backoff_max));
    if (valid || (job && apply_job_setting(key, value, *job))) continue;
    return fail(Code::INVALID_ARGUMENT,
                "the setting {} of child {} is not valid; a daemon takes shutdown_ns=N, a job also "
                "attempts_max=N and attempt_timeout_ns=N after job=json or job=bytes, and a supervisor "
                "strategy=NAME, restarts_max=N, period_ns=N, backoff_ns=N and backoff_max_ns=N",
                aspen::quoted(word, module::kNameBytesMax), aspen::quoted(node.id, module::kNameBytesMax));
  }
  if (nested.strategy.empty()) return {};
  ASPEN_TRY(node.nested.emplace().options, supervision_of(nested));
  return {};
}

Result<> append_job(GroupSpec& spec, JobChild job, const std::string& where) {
  const std::string child = aspen::quoted(job.id, module::kNameBytesMax);
  if (!where.empty()) return fail(Code::INVALID_ARGUMENT, "the job {} takes no `where`; give it tags", child);
  if (!spec.jobs) spec.jobs.emplace();
  size_t bytes = job.payload.size();
  for (const JobChild& other : *spec.jobs) bytes += other.payload.size();
  if (job.payload.size() > kChildPayloadBytesMax || bytes > kChildPayloadsBytesMax)
    return fail(
        Code::LIMIT_EXCEEDED,
        "the payload of child {} is too large: each has at most {} bytes, and all {}; put it in a blob",
        child, kChildPayloadBytesMax, kChildPayloadsBytesMax);
  spec.jobs->push_back(std::move(job));
  return {};
}

}  // namespace

Layout layout_of(const Group& group) {
  Layout layout;
  if (!group.spec.tree) {
    for (size_t i = 0; i < group.spec.members.size(); ++i)
      layout[i + 1] = {{.key = i + 1, .id = group.spec.members[i].id}, group.member_name(i), {i}};
    return layout;
  }
  size_t member = 0;
  for (const TreeNode& node : group.spec.tree->nodes) {
    layout[node.key] = {node, group.name + '/' + node.id, {}};
    if (node.nested) continue;
    for (uint64_t key = node.key; key != 0; key = layout.at(key).node.parent)
      layout.at(key).members.push_back(member);
    ++member;
  }
  return layout;
}

DurationNs shutdown_time(const Group& group, size_t member) {
  if (!group.spec.tree) return 0;
  return std::ranges::find(group.spec.tree->nodes, group.spec.members[member].id, &TreeNode::id)->shutdown;
}

bool can_be_asked(const Stored& member) {
  return member.hosted() || (member.record.policy.is_job() && is_alive(member));
}

bool any_alive(const Group& group, const Slot& slot) {
  return std::ranges::any_of(slot.members,
                             [&](size_t i) { return group.has(i) && is_alive(group.members[i]); });
}

Result<> check_supervision(const actor::SupervisionOptions& options) {
  ASPEN_CHECK(actor::Supervision::check(options));
  if (std::max(options.period, options.backoff.max) <= kSupervisionTimeMax) return {};
  return fail(Code::LIMIT_EXCEEDED, "a supervisor's period and back-off are at most {} s",
              kSupervisionTimeMax / kSecond);
}

Result<> check_tree(const Group& group) {
  const Tree& tree = *group.spec.tree;
  if (tree.nodes.size() > kMembersMax)
    return fail(Code::LIMIT_EXCEEDED, "{} has {} children on all levels; at most {}", group_label(group.name),
                tree.nodes.size(), kMembersMax);
  ASPEN_CHECK(check_placement({.spread = tree.spread}));
  const auto damaged = [] { return fail(Code::INVALID_ARGUMENT, "the tree of children is inconsistent"); };
  std::map<uint64_t, size_t> depths{{0, 1}};  // of the supervisors
  std::set<std::string> ids;
  size_t member = 0;
  uint64_t last_key = 0;
  for (const TreeNode& node : tree.nodes) {
    const std::string name = group.name + '/' + node.id;
    ASPEN_CHECK(module::check_name("child name", node.id));
    ASPEN_CHECK(module::check_name("daemon name", name));
    if (!ids.insert(node.id).second)
      return fail(Code::INVALID_ARGUMENT, "{} is listed twice; give each child its own name", label(name));
    if (node.shutdown > kShutdownTimeMax)
      return fail(Code::LIMIT_EXCEEDED, "the shutdown time of {} is over {} s", label(name),
                  kShutdownTimeMax / kSecond);
    if (node.key <= std::exchange(last_key, node.key) || !depths.contains(node.parent)) return damaged();
    if (!node.nested) {
      if (member == group.spec.members.size() || group.spec.members[member++].id != node.id) return damaged();
      continue;
    }
    ASPEN_CHECK(check_supervision(node.nested->options));
    const size_t depth = depths.at(node.parent) + 1;
    if (depth > kTreeDepthMax)
      return fail(Code::LIMIT_EXCEEDED, "supervisors nest at most {} deep", kTreeDepthMax);
    depths[node.key] = depth;
  }
  if (group.spec.type != GroupKind::supervisor || member != group.spec.members.size() ||
      last_key > tree.last_key)
    return damaged();
  return {};
}

Result<GroupSpec> supervisor_spec(const std::vector<std::string>& children,
                                  const std::vector<std::string>& kinds, const SupervisorOptions& given) {
  GroupSpec spec{.is_volatile = given.is_volatile};
  ASPEN_TRY(spec.options, supervision_of(given));
  spec.tree.emplace().spread = given.spread;
  ASPEN_CHECK(append_children(
      spec, children, kinds,
      {given.restarts, given.tags, given.where, given.settings, 0, given.payloads, given.rights}));
  if (spec.jobs && ASPEN_MUTANT("job-siblings-spared")) spec.options.strategy = actor::Strategy::one_for_one;
  if (!spec.jobs && std::ranges::none_of(spec.tree->nodes, [](const TreeNode& node) {
        return node.nested || node.shutdown != 0;
      }))
    spec.tree.reset();
  return spec;
}

void make_tree(Group& group) {
  if (group.spec.tree) return;
  Tree tree{group.spec.members.size(), group.spec.members[0].placement.spread};
  for (const auto& [key, slot] : layout_of(group)) tree.nodes.push_back(slot.node);
  group.spec.tree.emplace(std::move(tree));
}

Result<> append_children(GroupSpec& spec, const std::vector<std::string>& children,
                         const std::vector<std::string>& kinds, ChildOptions given) {
  bool complete = kinds.size() == children.size();
  for (std::vector<std::string>* list :
       {&given.restarts, &given.tags, &given.where, &given.settings, &given.payloads, &given.rights}) {
    if (list->empty()) list->resize(children.size());
    complete = complete && list->size() == children.size();
  }
  if (!complete)
    return fail(Code::INVALID_ARGUMENT,
                "kinds, restarts, tags, where, settings, payloads and rights need one entry for each of the "
                "{} children",
                children.size());
  Tree& tree = *spec.tree;
  for (size_t i = 0; i < children.size(); ++i) {
    TreeNode node{.key = ++tree.last_key, .id = children[i]};
    std::optional<JobChild> job;
    ASPEN_CHECK(apply_settings(given.settings[i], !kinds[i].empty(), node, job));
    if (job) {
      job->payload = std::move(given.payloads[i]);
      ASPEN_CHECK(append_job(spec, *std::move(job), given.where[i]));
      if (given.restarts[i].empty()) given.restarts[i] = "transient";
    }
    if (!given.rights[i].empty()) ASPEN_CHECK(state_rights(spec, node.id, given.rights[i]));
    // Of the supervisors whose names lead its own, the innermost is the latest.
    for (size_t j = 0; j < std::min(tree.nodes.size(), kMembersMax); ++j) {
      const TreeNode& other = tree.nodes[j];
      if (!other.nested || !node.id.starts_with(other.id + '/')) continue;
      if (other.removing)
        return fail(Code::NOT_FOUND, "the supervisor of child {} is being removed",
                    aspen::quoted(node.id, module::kNameBytesMax));
      node.parent = other.key;
    }
    MemberSpec member{
        .id = node.id, .kind = kinds[i], .placement = {words_of(given.tags[i]), tree.spread, given.where[i]}};
    ASPEN_TRY(member.restart, parse_choice<actor::Restart>("restart policy", given.restarts[i],
                                                           {"permanent", "transient", "temporary"}));
    if (!node.nested) {
      spec.members.push_back(std::move(member));
    } else if (member.restart != actor::Restart::permanent || !given.tags[i].empty() ||
               !given.where[i].empty()) {
      return fail(
          Code::INVALID_ARGUMENT,
          "the nested supervisor {} is permanent and has no host; give restart, tags and where to its "
          "children",
          aspen::quoted(node.id, module::kNameBytesMax));
    }
    tree.nodes.push_back(std::move(node));
  }
  return {};
}

bool drop_removed(const Group& group, Edit& edit) {
  if (!group.spec.tree || std::ranges::none_of(group.spec.tree->nodes, &TreeNode::removing)) return false;
  GroupSpec kept = group.spec;
  kept.members.clear();
  kept.tree->nodes.clear();
  std::set<uint64_t> dropped;
  for (const auto& [key, slot] : layout_of(group)) {
    const bool drops = dropped.contains(slot.node.parent) || (slot.node.removing && !any_alive(group, slot));
    if (drops) {
      dropped.insert(key);
    } else {
      kept.tree->nodes.push_back(slot.node);
    }
    if (slot.node.nested) continue;
    const size_t index = slot.members[0];
    if (!drops) kept.members.push_back(group.spec.members[index]);
    if (drops && kept.jobs)
      std::erase_if(*kept.jobs, [&slot](const JobChild& job) { return job.id == slot.node.id; });
    if (drops && kept.terms)
      std::erase_if(*kept.terms, [&slot](const ChildTerms& terms) { return terms.id == slot.node.id; });
    if (drops && group.has(index)) edit.remove(slot.name, group.members[index]);
  }
  if (!dropped.empty()) edit.put(group.key(), codec::encode(kept));
  return !dropped.empty();
}

}  // namespace aspen::daemon
