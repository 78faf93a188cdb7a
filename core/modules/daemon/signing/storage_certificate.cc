// The rows of a certificate, at (0, 1, 2^64 - 1, slot), where earlier releases read nothing. The slot of a
// Assignment is its epoch.
#include "core/module/mirror.h"
#include "core/modules/daemon/storage.h"

namespace aspen::daemon {
namespace {

constexpr uint64_t kParentageSlot = 0;
constexpr uint64_t kSummarySlot = UINT64_MAX;

}  // namespace

bool is_certificate_key(BytesView key) {
  const size_t name_end = key.find('\0');
  return name_end != BytesView::npos &&
         key.substr(name_end).starts_with(Bytes(16, '\0') + '\1' + Bytes(8, '\xff'));
}

rt::Task<Result<>> Storage::check_stores_certificates(rt::Cx& cx) {
  return check_stores(cx, certificate_key(kParentageSlot));
}

rt::Task<Result<>> Storage::put_attestation(rt::Cx& cx, Owner owner, Attestation attestation) {
  const auto* assignment = std::get_if<Assignment>(&attestation.claim);
  const uint64_t slot = assignment != nullptr ? assignment->epoch : kParentageSlot;
  if (slot > kAssignmentsMax) {
    ASPEN_CO_TRY(const kv::RangeReply earlier,
                 co_await module::read_span(cx, store_, {certificate_key(1), certificate_key(slot)}));
    if (const size_t count = earlier.entries.size(); count >= kAssignmentsMax) {
      ASPEN_CO_CHECK(co_await erase_range(cx, owned_by(owner), certificate_key(1),
                                          earlier.entries[count - kAssignmentsMax + 1].key));
    }
  }
  kv::Transaction put{.compares = {owned_by(owner)}};
  put.then.push_back({.key = certificate_key(slot), .value = codec::encode(attestation), .nested = {}});
  co_return co_await commit(cx, std::move(put));
}

rt::Task<Result<>> Storage::put_summary(rt::Cx& cx, Owner owner, const Summary& summary) {
  kv::Transaction put{.compares = {owned_by(owner)}};
  put.then.push_back({.key = certificate_key(kSummarySlot), .value = codec::encode(summary), .nested = {}});
  return commit(cx, std::move(put), GivesUp::without_space);
}

rt::Task<Result<Certificate>> Storage::read_certificate(rt::Cx& cx, uint64_t epoch) {
  const Bytes summary_key = certificate_key(kSummarySlot);
  ASPEN_CO_TRY(const kv::RangeReply rows,
               co_await module::read_span(cx, store_, {certificate_key(kParentageSlot), summary_key + '\0'}));
  Certificate certificate;
  for (const auto& [found, row] : rows.entries) {
    if (found <= certificate_key(epoch)) {
      ASPEN_CO_TRY(certificate.attestations.emplace_back(),
                   codec::decode<Attestation>(row.value, "stored row"));
    } else if (found == summary_key && !certificate.attestations.empty()) {
      ASPEN_CO_TRY(Summary summary, codec::decode<Summary>(row.value, "stored row"));
      if (summary.assignment == certificate.attestations.back().digest())
        certificate.summary = std::move(summary);
    }
  }
  co_return certificate;
}

}  // namespace aspen::daemon
