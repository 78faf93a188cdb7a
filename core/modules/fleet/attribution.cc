#include "core/modules/fleet/attribution.h"

#include "core/base/hash.h"
#include "core/crypto/tag_rules.h"
#include "core/module/scope_work.h"
#include "core/modules/fleet/group_spec.h"
#include "core/modules/fleet/scoped.h"

namespace aspen::daemon {
namespace {

using module::Area;

bool is_in(BytesView key, Area area) {
  return key.starts_with(static_cast<char>(area));
}

bool writes_attributed_rows(const kv::Op& op) {
  using enum kv::Op::Kind;
  if (op.kind == transaction) {
    return std::ranges::any_of(op.nested, [](const kv::Transaction& one) {
      return std::ranges::any_of(one.then, writes_attributed_rows) ||
             std::ranges::any_of(one.otherwise, writes_attributed_rows);
    });
  }
  if (op.kind != put && op.kind != erase && op.kind != erase_range && op.kind != attach) return false;
  const Bytes& key = op.kind == erase_range ? op.range.start : op.key;
  return is_in(key, Area::daemon_record) || is_in(key, Area::daemon_group);
}

std::unexpected<Error> unattributable() {
  return fail(
      Code::PERMISSION_DENIED,
      "records of daemons and groups are put or erased once and directly, and their authors only put");
}

class Attribution {
 public:
  Attribution(const module::Authors& authors, const crypto::Membership& writer,
              const module::Attributor::Rows& rows, kv::Transaction& transaction)
      : authors_(authors), writer_(writer), rows_(rows), transaction_(transaction) {}

  Result<bool> run() {
    if (std::ranges::any_of(transaction_.otherwise, writes_attributed_rows)) return unattributable();
    for (kv::Op& op : transaction_.then) {
      if (writes_attributed_rows(op)) ASPEN_CHECK(take(op));
    }
    for (const Bytes& key : changed_) ASPEN_CHECK(check_jobs(key));
    // Groups come first, because members copy their authorities.
    for (const auto& [key, op] : records_) {
      if (op->kind == kv::Op::Kind::put && is_in(key, Area::daemon_group)) ASPEN_CHECK(put_group(*op));
    }
    for (const auto& [key, op] : records_) {
      if (op->kind == kv::Op::Kind::erase) {
        const Bytes first = key + Bytes(kAuthorityMark);
        added_.push_back(
            {.kind = kv::Op::Kind::erase_range, .range = {first, prefix_end(first)}, .nested = {}});
      } else if (is_in(key, Area::daemon_record)) {
        ASPEN_CHECK(put_record(*op));
      }
    }
    std::ranges::move(added_, std::back_inserter(transaction_.then));
    return !added_.empty() || !authorities_.empty();
  }

 private:
  Result<> take(kv::Op& op) {
    const bool puts = op.kind == kv::Op::Kind::put;
    if (!puts && op.kind != kv::Op::Kind::erase) return unattributable();
    if (puts || !op.key.contains('\0')) changed_.insert(op.key.substr(0, op.key.find('\0')));
    if (!op.key.contains('\0')) return records_.emplace(op.key, &op).second ? Result<>() : unattributable();
    if (is_in(op.key, Area::daemon_group)) take_deed(op);
    if (!authority_pattern(op.key)) return {};
    Authority authority = Authority::parse(op.value);
    if (!puts || op.lease != 0 || authority.principals.empty()) return unattributable();
    Principal& last = authority.principals.back();
    if (last.tags) ASPEN_CHECK(crypto::check_claim(writer_.tags, *last.tags));
    last = Principal::of(authors_, writer_, last.tags ? &*last.tags : nullptr);
    authorities_[op.key] = op.value = codec::encode(authority);
    return {};
  }

  // Members submit and cancel jobs as these rows say, so `daemon` alone does not suffice to change them.
  Result<> check_jobs(const Bytes& key) const {
    if (writer_.require_some(crypto::Permission::admin) || ASPEN_MUTANT("job-record-unguarded")) return {};
    ASPEN_TRY(const kv::GetReply got, rows_(key));
    if (!got.record) return {};
    if (is_in(key, Area::daemon_group))
      return codec::decode<GroupSpec>(got.record->value, "group").value_or(GroupSpec{}).check_jobs(writer_);
    const Result<Record> record = codec::decode<Record>(got.record->value, "daemon record");
    if (!record || !record->policy.is_job() || record->phase == Phase::stopping) return {};
    return writer_.require(crypto::Permission::job, record->kind);
  }

  void take_deed(const kv::Op& op) {
    const std::optional<Scoped> owned = Scoped::of_deed(op.key);
    if (!owned || !module::is_inner_scope(owned->path()) || op.lease != 0) return;
    const Bytes work(hash_view(hash("aspen scope work", {op.key})));
    added_.push_back({.kind = op.kind, .key = module::scope_work_key(owned->path(), work), .nested = {}});
  }

  // The row that the put replaces. Without a compare of its revision, another write could come between.
  template <typename T>
  Result<std::optional<T>> replaced(const Bytes& key) const {
    ASPEN_TRY(const kv::GetReply got, rows_(key));
    for (const kv::Compare& compare : transaction_.compares) {
      if (compare != kv::mod_revision_is(compare.key, compare.number)) continue;
      if (compare.number > got.revision)
        return fail(Code::UNAVAILABLE, "the leader is still applying its log");
      if (compare.key != key || !got.record || got.record->mod_revision != compare.number) continue;
      if (Result<T> row = codec::decode<T>(got.record->value, "row")) return std::optional(std::move(*row));
    }
    return std::optional<T>();
  }

  // Unless the transaction has that row. Without a value, it names the writer.
  void add(const Bytes& key, std::optional<Bytes> value = {}) {
    if (authorities_.contains(key)) return;
    if (!value) value = codec::encode(Authority{{Principal::of(authors_, writer_, nullptr)}});
    added_.push_back({.key = key, .value = *value, .nested = {}});
    authorities_[key] = *std::move(value);
  }

  Result<> put_group(const kv::Op& op) {
    const Result<GroupSpec> spec = codec::decode<GroupSpec>(op.value, "daemon group");
    if (!spec) return {};
    ASPEN_TRY(const std::optional<GroupSpec> before, replaced<GroupSpec>(op.key));
    const auto had_kind = [&](const MemberSpec& member) {
      return std::ranges::count(before->members, member.kind, &MemberSpec::kind) > 0;
    };
    const auto had_job = [&](const JobChild& job) {
      return before && before->jobs && std::ranges::count(*before->jobs, job) > 0 &&
             before->terms_of(job.id) == spec->terms_of(job.id);
    };
    for (const JobChild& job : spec->jobs.value_or(std::vector<JobChild>())) {
      if (!had_job(job) && !ASPEN_MUTANT("job-child-rights-unchecked"))
        ASPEN_CHECK(module::authorize_work(writer_, spec->terms_of(job.id).rights));
    }
    if (!before || !std::ranges::all_of(spec->members, had_kind) ||
        (spec->jobs && !std::ranges::all_of(*spec->jobs, had_job)))
      add(authority_key(op.key));
    return {};
  }

  Result<> put_record(const kv::Op& op) {
    const Result<Record> record = codec::decode<Record>(op.value, "daemon record");
    if (!record || record->phase == Phase::stopping) return {};
    ASPEN_TRY(std::optional<Record> before, replaced<Record>(op.key));
    if (before && before->phase == Phase::stopping) before.reset();
    for (const std::string& pattern : record->subscriptions) {
      if (!pattern.empty() && (!before || std::ranges::count(before->subscriptions, pattern) == 0))
        add(authority_key(op.key, pattern));
    }
    if (record->policy.is_job() && !(before && before->policy.is_job()) && !std::exchange(has_job_, true))
      added_.push_back({.key = module::system_key(kJobTieArea, {}), .nested = {}});
    // A job's record is a claim on that job, or on its kind.
    if (before && before->kind == record->kind && before->policy.is_job() == record->policy.is_job())
      return {};
    ASPEN_TRY(const Managing* group, managing(record->policy.group));
    const auto member = group->kinds.find(op.key.substr(1));
    if (member == group->kinds.end() || member->second != record->kind) {
      add(authority_key(op.key));
    } else if (group->authority) {
      add(authority_key(op.key), group->authority);
    }
    return {};
  }

  // A group as the transaction leaves it.
  struct Managing {
    std::map<std::string, std::string> kinds;  // by member
    std::optional<Bytes> authority;            // none: an earlier release made it
  };

  Result<const Managing*> managing(const std::string& name) {
    const auto [known, is_new] = groups_.try_emplace(name);
    Managing& found = known->second;
    if (!is_new || name.empty()) return &found;
    Group group{name};
    const Bytes key = group.key();
    ASPEN_TRY(const kv::GetReply stored, rows_(key));
    const kv::Record row = stored.record.value_or(kv::Record{});
    const Bytes& value = records_.contains(key) ? records_.at(key)->value : row.value;
    group.spec = codec::decode<GroupSpec>(value, "daemon group").value_or(GroupSpec{});
    for (size_t i = 0; i < group.spec.members.size(); ++i)
      found.kinds[group.member_name(i)] = group.spec.members[i].kind;
    ASPEN_TRY(const kv::GetReply authority, rows_(authority_key(key)));
    if (authorities_.contains(authority_key(key))) {
      found.authority = authorities_.at(authority_key(key));
    } else if (authority.record && authority.record->mod_revision >= row.create_revision) {
      found.authority = authority.record->value;
    } else if (!stored.record || (records_.contains(key) && records_.at(key)->kind != kv::Op::Kind::put)) {
      found.kinds.clear();
    }
    return &found;
  }

  const module::Authors& authors_;
  const crypto::Membership& writer_;
  const module::Attributor::Rows& rows_;
  kv::Transaction& transaction_;
  std::map<Bytes, const kv::Op*> records_;  // of daemons and groups
  std::set<Bytes> changed_;                 // those, and those with a row that the transaction puts
  std::map<Bytes, Bytes> authorities_;      // that the transaction puts
  std::map<std::string, Managing> groups_;
  std::vector<kv::Op> added_;
  bool has_job_ = false;
};

}  // namespace

Result<bool> attribute_daemons(const module::Authors& authors, const crypto::Membership& writer,
                               const module::Attributor::Rows& rows, kv::Transaction& transaction) {
  return Attribution(authors, writer, rows, transaction).run();
}

}  // namespace aspen::daemon
