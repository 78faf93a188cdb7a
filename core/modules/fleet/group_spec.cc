#include "core/modules/fleet/group_spec.h"

#include "core/base/utf8.h"
#include "core/modules/fleet/tree.h"

namespace aspen::daemon {

std::string group_label(std::string_view name) {
  return "group " + aspen::quoted(name, module::kNameBytesMax);
}

std::string Group::member_name(size_t index) const {
  return spec.type == GroupKind::standby ? name : name + '/' + spec.members[index].id;
}

const JobChild* GroupSpec::job_of(size_t member) const {
  if (!jobs) return nullptr;
  const auto found = std::ranges::find(*jobs, members[member].id, &JobChild::id);
  return found != jobs->end() ? &*found : nullptr;
}

ChildTerms GroupSpec::terms_of(const std::string& id) const {
  if (!terms) return {id};
  const auto found = std::ranges::find(*terms, id, &ChildTerms::id);
  return found != terms->end() ? *found : ChildTerms{id};
}

void GroupSpec::set_terms(ChildTerms child) {
  if (!jobs) jobs.emplace();
  if (!terms) terms.emplace();
  std::erase_if(*terms, [&child](const ChildTerms& other) { return other.id == child.id; });
  terms->push_back(std::move(child));
}

Result<> GroupSpec::check_jobs(const crypto::Membership& ticket) const {
  for (size_t i = 0; i < members.size(); ++i) {
    if (job_of(i) != nullptr) ASPEN_CHECK(ticket.require(crypto::Permission::job, members[i].kind));
  }
  return {};
}

Record Group::new_record(size_t index) const {
  Record record{.kind = spec.members[index].kind, .phase = Phase::recovering};
  record.policy = {spec.members[index].placement, name, spec.type == GroupKind::supervisor};
  record.settings.is_volatile = spec.is_volatile;
  // Not `supervised`, by which hosts would take it for one whose host is lost.
  if (spec.job_of(index) != nullptr) record.policy = {{{std::string(kJobTag)}}, name};
  return record;
}

GroupInfo Group::info() const {
  constexpr std::array kTypes{"supervisor", "replica", "fork", "standby"};
  return {name, kTypes.at(std::to_underlying(spec.type)),
          static_cast<uint32_t>(spec.members.size()) + spec.standbys, spec.failure, life};
}

Result<> Group::check() const {
  ASPEN_CHECK(check_supervision(spec.options));
  if (spec.tree) ASPEN_CHECK(check_tree(*this));
  if ((spec.members.empty() && !spec.tree) || spec.members.size() > kMembersMax) {
    return fail(spec.members.empty() ? Code::INVALID_ARGUMENT : Code::LIMIT_EXCEEDED,
                "{} has {} members; use 1 to {}", group_label(name), spec.members.size(), kMembersMax);
  }
  if (spec.type == GroupKind::standby && spec.is_volatile)
    return fail(Code::INVALID_ARGUMENT,
                "a standby group cannot be volatile, because its copies follow the log");
  std::set<std::string> names;
  for (size_t i = 0; i < spec.members.size(); ++i) {
    if (spec.type != GroupKind::standby) ASPEN_CHECK(module::check_name("child name", spec.members[i].id));
    ASPEN_CHECK(module::check_name("daemon name", member_name(i)));
    ASPEN_CHECK(module::check_name("daemon kind", spec.members[i].kind));
    ASPEN_CHECK(check_placement(spec.members[i].placement));
    if (!names.insert(member_name(i)).second)
      return fail(Code::INVALID_ARGUMENT, "{} is listed twice; give each child its own name",
                  label(member_name(i)));
  }
  return {};
}

Result<Group> parse_group(std::string name, const kv::Record& row) {
  const Result<GroupSpec> spec = codec::decode<GroupSpec>(row.value, "daemon group");
  Group group{std::move(name), spec.value_or(GroupSpec{}), row.create_revision, row.mod_revision};
  if (group.check()) return group;
  return fail(Code::CORRUPT, "{} is damaged or was stored by a newer version", group_label(group.name));
}

rt::Task<Result<Group>> read_group(rt::Cx& cx, module::SystemStore& store, std::string name) {
  ASPEN_CO_TRY(const kv::GetReply got, co_await store.get(cx, {Group{name}.key()}));
  if (!got.record)
    co_return fail(Code::NOT_FOUND, "{} does not exist; check the name or create it", group_label(name));
  ASPEN_CO_TRY(Group group, parse_group(name, *got.record));
  ASPEN_CO_CHECK(co_await read_authority(cx, store, group));
  ASPEN_CO_CHECK(co_await read_members(cx, store, group));
  co_return group;
}

rt::Task<Result<>> read_authority(rt::Cx& cx, module::SystemStore& store, Group& group) {
  ASPEN_CO_TRY(const kv::GetReply got, co_await store.get(cx, {authority_key(group.key())}));
  if (got.record && got.record->mod_revision >= group.life)
    group.authority = Authority::parse(got.record->value);
  co_return Result<>();
}

rt::Task<Result<>> read_members(rt::Cx& cx, module::SystemStore& store, Group& group) {
  std::map<std::string, size_t> indexes;
  for (size_t i = 0; i < group.spec.members.size(); ++i) indexes[group.member_name(i)] = i;
  group.members.assign(indexes.size(), {});
  if (indexes.empty()) co_return Result<>();
  for (const module::Area area : {module::Area::daemon_record, module::Area::daemon_owner}) {
    const Span span{Span::key(area, indexes.begin()->first).start,
                    Span::key(area, indexes.rbegin()->first + kNotesMark).end};
    ASPEN_CO_TRY(const kv::RangeReply rows, co_await read_span(cx, store, span));
    for (const auto& [key, row] : rows.entries) {
      const bool is_notes = key.back() == kNotesMark;
      const auto found = indexes.find(key.substr(1, key.size() - (is_notes ? 2 : 1)));
      if (found == indexes.end()) continue;
      Stored& member = group.members[found->second];
      if (is_notes) {
        if (member.life != 0) attach_notes(member, &row);
      } else if (area == module::Area::daemon_record) {
        member = parse_record(&row);
      } else if (const Result<Owner> owner = codec::decode<Owner>(row.value, "owner")) {
        member.owner = *owner;
      }
    }
  }
  co_return Result<>();
}

}  // namespace aspen::daemon
