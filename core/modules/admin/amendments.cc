#include "core/modules/admin/amendments.h"

#include "core/base/mutant.h"
#include "core/base/utf8.h"
#include "core/module/steps/step_kind.h"

namespace aspen::admin {
namespace {

// The first area of settings that the transaction writes, or null.
const module::AreaRule* settings_written(const module::Schema& schema, const kv::Transaction& write) {
  using enum kv::Op::Kind;
  for (const auto* ops : {&write.then, &write.otherwise}) {
    for (const kv::Op& op : *ops) {
      const module::AreaRule* area = nullptr;
      if (!op.nested.empty()) area = settings_written(schema, op.nested.front());
      if (op.kind == put || op.kind == erase || op.kind == attach) area = schema.area_of(op.key);
      if (op.kind == erase_range) area = schema.area_of(op.range.start);
      if (area != nullptr && area->audit != nullptr) return area;
    }
  }
  return nullptr;
}

struct Amender {
  AuditLog& log;
  node::Replica& replica;
  const node::Caller& caller;

  // Work has no author until the last member is upgraded.
  Result<bool> records_authors() const {
    if (caller.ticket->heritage) ASPEN_CHECK(replica.version().require(kv::kClusterVersionDescendants));
    const Result<> supported = replica.version().require(kv::kClusterVersionTeams);
    if (!supported && supported.error().code != Code::UNSUPPORTED) return std::unexpected(supported.error());
    return supported.has_value();
  }

  module::Author author() const {
    module::Author all = log.author_of(caller.node, *caller.ticket);
    if (all.tickets.size() > 1 && ASPEN_MUTANT("revocation-spares-derived-tickets"))
      all.tickets.erase(all.tickets.begin());
    return all;
  }

  bool records_progress(const kv::Transaction& transaction) const {
    if (transaction.then.empty() || replica.driver().core().config().find(caller.node) == nullptr)
      return false;
    const kv::Op& first = transaction.then.front();
    return first.kind == kv::Op::Kind::put &&
           std::ranges::count(transaction.compares, kv::key_present(first.key)) > 0;
  }

  Result<bool> amend_setting(kv::Transaction& transaction) const {
    const module::AreaRule* area = settings_written(replica.schema(), transaction);
    if (area == nullptr || (area->authored && records_progress(transaction))) return false;
    std::optional<module::AuditEvent> event;
    const kv::Op change = transaction.then.empty() ? kv::Op() : transaction.then.front();
    if (transaction.then.size() == 1 && transaction.otherwise.empty() && change.lease == 0 &&
        (change.kind == kv::Op::Kind::put || change.kind == kv::Op::Kind::erase))
      event = area->audit(change);
    if (!event) {
      return fail(
          Code::PERMISSION_DENIED,
          "a write may change only one setting, such as a node's placement or a channel policy; use a "
          "forced action");
    }
    ASPEN_TRY(const bool authored, area->authored ? records_authors() : Result<bool>(false));
    if (authored) {
      kv::Op& row =
          transaction.then.emplace_back(kv::Op{.kind = change.kind, .key = module::author_key(change.key)});
      if (change.kind == kv::Op::Kind::put) row.value = codec::encode(module::AuthorRow{author()});
    }
    ASPEN_CHECK(log.attach({caller.node, *caller.ticket},
                           {event->action, audit_target(event->target), event->detail}, transaction));
    return true;
  }

  // Of an object that the caller could not remove without `admin`.
  Result<bool> amend_removal(kv::Transaction& transaction) const {
    for (const kv::Op& op : transaction.then) {
      const bool changes = op.kind == kv::Op::Kind::put || op.kind == kv::Op::Kind::erase;
      const module::AreaRule* area = changes ? replica.schema().area_of(op.key) : nullptr;
      if (area == nullptr || area->removal == nullptr ||
          caller.ticket->allows(area->write.permission, BytesView(op.key).substr(1)))
        continue;
      const std::optional<module::AuditEvent> event = area->removal(op);
      if (!event) continue;
      ASPEN_CHECK(log.attach({caller.node, *caller.ticket}, {event->action, audit_target(event->target)},
                             transaction));
      return true;
    }
    return false;
  }

  Result<bool> amend_steps(kv::Transaction& transaction) const {
    bool amended = false;
    for (const kv::Op* op : kv::steps_of(transaction)) {
      const std::optional<coord::Step> head = coord::step_head(*op);
      const coord::StepKind* kind = head ? coord::find_kind(replica.schema(), head->kind) : nullptr;
      if (kind == nullptr || kind->with_author == nullptr || head->action != coord::Step::Action::apply)
        continue;
      ASPEN_TRY(coord::Step step, coord::to_step(*op));
      std::optional<Bytes> body = kind->with_author(step, [this] { return author(); });
      ASPEN_TRY(const bool authored, body ? records_authors() : Result<bool>(false));
      if (!authored) continue;
      step.body = *std::move(body);
      const_cast<kv::Op&>(*op).value = codec::encode(step);  // part of `transaction`
      amended = true;
    }
    return amended;
  }
};

}  // namespace

Result<bool> amend_write(AuditLog& log, node::Replica& replica, const node::Caller& caller,
                         kv::Command& command) {
  const Amender amender{log, replica, caller};
  ASPEN_TRY(const bool steps, amender.amend_steps(command.transaction));
  if (command.keyspace != kv::Keyspace::system) return steps;
  ASPEN_TRY(const bool setting, amender.amend_setting(command.transaction));
  ASPEN_TRY(const bool removal, amender.amend_removal(command.transaction));
  return steps || setting || removal;
}

std::string audit_target(BytesView name) {
  constexpr size_t kShownBytes = 100;
  const bool plain = name.size() <= module::kNameBytesMax && is_utf8(name) && !name.contains('\0');
  return plain ? std::string(name) : aspen::quoted(name, kShownBytes);
}

}  // namespace aspen::admin
