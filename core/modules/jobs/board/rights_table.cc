#include "core/modules/jobs/board/rights_table.h"

#include "core/base/mutant.h"

namespace aspen::coord::board {

Result<> RightsTable::store_rights(JobRow& job, const Submit& submit) {
  const module::Author submitter = submit.submitter.value_or(authors_.current().value_or(module::Author()));
  const Bytes row = codec::encode(RightsRow{*submit.rights, submitter});
  job.extra_bytes += kExtraRowBytes + row.size();
  return object_.put(tables_.key(Table::rights, sortable(job.id)), row);
}

Result<std::optional<RightsRow>> RightsTable::read_rights(const JobRow& job) {
  if (job.extra_bytes == 0 || !(asks_for_rights(job.policy) || tables_.knows_descendants()))
    return std::optional<RightsRow>();
  return tables_.read<RightsRow>(tables_.key(Table::rights, sortable(job.id)));
}

Result<bool> RightsTable::has_revoked(const module::Author& submitter) {
  for (const std::string& ticket : submitter.tickets) {
    ASPEN_TRY(const std::optional<Bytes> revocation, object_.get(module::revoked_key(ticket)));
    if (revocation) return true;
  }
  return false;
}

Result<std::optional<AttemptRights>> RightsTable::rights_for(const JobRow& job, const Open& offer) {
  ASPEN_TRY(std::optional<RightsRow> row, read_rights(job));
  const bool inherited = !asks_for_rights(job.policy), knows_heirs = offer.has(kHeirsTag);
  if (!row || (inherited && !knows_heirs && !offer.has(kRightsTag))) return std::optional<AttemptRights>();
  AttemptRights granted{job.token, *std::move(row), false, inherited && knows_heirs};
  std::vector<std::string>& tickets = granted.row.submitter.tickets;
  ASPEN_TRY(granted.revoked, has_revoked(granted.row.submitter));
  // A worker of an earlier release would grant the permissions, and cannot decode more ids.
  if (!knows_heirs && inherited) granted.row.rights.allow.clear();
  if (!knows_heirs) tickets.resize(std::min(tickets.size(), limits::kGrantChainMax));
  tables_.bytes += kExtraRowBytes + granted.row.rights.bytes();
  return std::optional(std::move(granted));
}

Result<std::optional<Error>> RightsTable::pass_rights(const JobRow& parent, const StartChild& child,
                                                      Submit& submit) {
  ASPEN_TRY(std::optional<RightsRow> own, read_rights(parent));
  if (ASPEN_MUTANT("workflow-child-inherits-nothing")) own.reset();
  if (!own && !child.rights) return std::nullopt;
  submit.rights.emplace(child.rights ? *child.rights : own->rights);
  // A compensation outlasts a revocation, and so do its children, unless they could get a ticket.
  submit.submitter.emplace(own && (child.rights || !parent.compensating) ? own->submitter : module::Author());
  tables_.bytes += submit.rights->bytes();
  if (!child.rights) return std::nullopt;
  submit.submitter->add(authors_.current().value_or(module::Author()));
  // The worker has added the store to each permission that can name one.
  const Result<> allowed = own ? module::require_inherited(own->rights, *child.rights, "") : Result<>();
  return allowed ? std::nullopt : std::optional(allowed.error());
}

}  // namespace aspen::coord::board
