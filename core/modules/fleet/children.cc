// How a GroupClient changes the children of a running supervisor.
//
// A removal only marks the child. The controller shuts it down and deletes it, even if the caller has failed.
#include "core/base/utf8.h"
#include "core/modules/fleet/child_terms.h"
#include "core/modules/fleet/groups.h"
#include "core/modules/fleet/tree.h"

namespace aspen::daemon {

rt::Task<Result<Group>> GroupClient::read_tree(rt::Cx& cx, std::string name, uint64_t life, Edit& edit) {
  ASPEN_CO_TRY(Group group, co_await read(cx, name, life));
  if (group.spec.type != GroupKind::supervisor)
    co_return fail(code::WRONG_KIND, "{} has the type {}; only a supervisor has children", group_label(name),
                   group.info().kind);
  if (group.is_revoked(services_.authors))
    co_return fail(Code::PERMISSION_DENIED, "{} cannot be changed: {}", group_label(name),
                   describe(group).failure);
  // Its controller may be of a release that cannot read a tree, and would keep this row.
  if (!group.spec.tree) edit.erase(group.key() + '\0');
  make_tree(group);
  co_return group;
}

rt::Task<Result<GroupInfo>> GroupClient::add(rt::Cx& cx, std::string name, std::vector<std::string> children,
                                             std::vector<std::string> kinds, ChildOptions options) {
  for (;;) {
    Edit edit;
    ASPEN_CO_TRY(Group group, co_await read_tree(cx, name, options.life, edit));
    if (!group.spec.failure.empty())
      co_return fail(code::REMOTE_ERROR, "{} has given up; resume it first: {}", group_label(name),
                     group.spec.failure);
    const std::set<uint64_t> ended = forgettable(group);
    const bool is_full = group.spec.tree->nodes.size() + children.size() > kMembersMax;
    const auto is_in_the_way = [&](const TreeNode& node) {
      return ended.contains(node.key) && (is_full || std::ranges::count(children, node.id) > 0);
    };
    if (std::ranges::any_of(group.spec.tree->nodes, is_in_the_way)) {
      ASPEN_CO_CHECK(co_await remove_where(cx, name, group.life, is_in_the_way));
      continue;
    }
    for (const TreeNode& node : group.spec.tree->nodes) {
      if (std::ranges::count(children, node.id) > 0)
        co_return fail(Code::ALREADY_EXISTS, "{} already has the child {}; remove it first",
                       group_label(name), aspen::quoted(node.id, module::kNameBytesMax));
    }
    const size_t first = group.members.size();
    const uint64_t after = group.spec.tree->last_key;
    const bool had_terms = group.spec.terms.has_value();
    ASPEN_CO_CHECK(append_children(group.spec, children, kinds, options));
    ASPEN_CO_CHECK(co_await add_members(cx, group, first, edit));
    if (group.spec.terms && !had_terms) edit.erase(group.key() + '\0');  // as in read_tree()
    ASPEN_CO_TRY(const uint64_t written, co_await edit.commit(cx, store_));
    if (written == 0) continue;
    const uint64_t last = group.spec.tree->last_key;
    Result<> started = co_await wait_started(cx, name, group.life, after, last);
    if (started) co_return group.info();
    const auto added = [after, last](const TreeNode& node) { return node.key > after && node.key <= last; };
    if (started.error().code != code::REMOTE_ERROR || !co_await remove_where(cx, name, group.life, added)) {
      started.error().applied = Applied::MAYBE;
      started.error().message.insert(0, "the children are added, but not all have started: ");
    }
    co_return std::unexpected(started.error());
  }
}

rt::Task<Result<bool>> GroupClient::remove_where(rt::Cx& cx, std::string name, uint64_t life,
                                                 std::function<bool(const TreeNode&)> chosen) {
  std::set<uint64_t> keys;
  for (uint64_t written = 0; written == 0;) {
    Edit edit;
    ASPEN_CO_TRY(Group group, co_await read_tree(cx, name, life, edit));
    life = group.life;
    keys.clear();
    bool changed = false;
    for (TreeNode& node : group.spec.tree->nodes) {
      if (!chosen(node)) continue;
      changed |= !std::exchange(node.removing, true);
      keys.insert(node.key);
    }
    if (keys.empty()) co_return false;
    if (!changed) break;
    edit.expect(group.key(), group.revision).put(group.key(), codec::encode(group.spec));
    ASPEN_CO_TRY(written, co_await edit.commit(cx, store_));
  }
  const auto remains = [&keys](const TreeNode& node) { return keys.contains(node.key); };
  for (rt::Backoff backoff = kRetries;;) {
    const Result<Group> group = co_await read(cx, name, life);
    if (group ? !group->spec.tree || std::ranges::none_of(group->spec.tree->nodes, remains)
              : group.error().code == Code::NOT_FOUND)
      co_return true;
    Result<> waited = co_await cx.sleep(backoff.next());
    if (waited && !group) waited = std::unexpected(group.error());
    if (waited) continue;
    co_return std::unexpected(
        Error(waited.error().code, Applied::MAYBE,
              fmt::format("{}: {} deletes the child once it has shut down; that needs a live host",
                          waited.error().message, group_label(name))));
  }
}

rt::Task<Result<>> GroupClient::remove(rt::Cx& cx, std::string name, std::string child, uint64_t life) {
  const auto named = [&child](const TreeNode& node) { return node.id == child; };
  ASPEN_CO_TRY(const bool found, co_await remove_where(cx, name, life, named));
  if (found) co_return Result<>();
  co_return fail(Code::NOT_FOUND, "{} has no child {}; give its name without that of the supervisor",
                 group_label(name), aspen::quoted(child, module::kNameBytesMax));
}

rt::Task<void> GroupClient::wind_down(rt::Cx& cx, std::string name, uint64_t life) {
  const Result<Group> group = co_await read(cx, name, life);
  DurationNs time = 0;
  for (size_t i = 0; group && i < group->members.size(); ++i)
    time += group->has(i) && can_be_asked(group->members[i]) ? shutdown_time(*group, i) : 0;
  if (time == 0) co_return;
  const DurationNs left = std::max<DurationNs>(cx.deadline() - cx.now(), 0);
  const auto on_top = [](const TreeNode& node) { return node.parent == 0; };
  std::ignore = co_await within(cx, std::min(time + kLeaseTtl, left - (left / 4)),
                                [&](rt::Cx& task) -> rt::Task<Result<>> {
                                  ASPEN_CO_CHECK(co_await remove_where(task, name, group->life, on_top));
                                  co_return Result<>();
                                });
}

}  // namespace aspen::daemon
