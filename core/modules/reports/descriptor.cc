#include "core/module/wiring.h"
#include "core/modules/reports/reports.h"

namespace aspen::reports {
namespace {

Result<> check_report(const crypto::Membership& /*who*/, BytesView value) {
  if (codec::decode<Report>(value, "report")) return {};
  return fail(Code::PERMISSION_DENIED, "the value is not a report");
}

std::optional<module::AuditEvent> audit_retirement(const kv::Op& change) {
  if (change.kind != kv::Op::Kind::erase) return std::nullopt;
  return module::AuditEvent{"health-retire", change.key.substr(1)};
}

constexpr module::AreaRule kAreas[] = {
    {.area = module::Area::report,
     .read = module::by_name(crypto::Permission::kv_read),
     .write = module::by_name(crypto::Permission::kv_write),
     .authorize_value = check_report,
     .use = {module::charge_row<kv::UseKind::coordination, kv::Refusal::beyond_reserve>},
     .version_of = [](const kv::Op&) { return kv::kClusterVersionAgeing; },
     .removal = audit_retirement},
};

constexpr module::Metric kMetrics[] = {
    {"reports_problem", "1 for an object of a layer that has a problem, such as a vault without a keeper."},
    {"reports_expiry_timestamp_ns",
     "Unix time at which an object of a layer expires, such as a certificate authority."},
    {"reports_since_success_ns", "Age of the last success of repeated work, such as the last good backup."},
    {"reports_period_ns", "Time between two runs of that work, if it has a schedule."},
};

module::Made make_module(const module::Wiring& wiring) {
  return std::make_unique<Reports>(wiring.context, wiring.get<mesh::Mesh>(),
                                   wiring.node.holds_default_store());
}

}  // namespace

extern constexpr module::Descriptor kModule{.name = "reports",
                                            .needs = "mesh",
                                            .make = make_module,
                                            .areas = kAreas,
                                            .metrics = kMetrics,
                                            .per_store = true};

}  // namespace aspen::reports
