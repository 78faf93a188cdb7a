#include "core/modules/jobs/board/protocol.h"

#include <charconv>

#include "core/base/utf8.h"
#include "core/module/access.h"
#include "core/module/object_name.h"

namespace aspen::coord::board {
namespace {

constexpr size_t kOperationRows = 6;  // also keeps a batch below kBatchJobsMax operations
constexpr size_t kSpawnRows = 80;     // also stands for the bytes of the parent's headers

size_t bytes_of(const std::vector<Bytes>& all) {
  size_t bytes = 0;
  for (const Bytes& one : all) bytes += one.size();
  return bytes;
}

}  // namespace

const SetSchedule* schedule_in(const Operation& operation) {
  if (const auto* serial = std::get_if<SetSerialSchedule>(&operation)) return &serial->plan;
  if (const auto* confined = std::get_if<SetScheduleWithRights>(&operation)) return &confined->plan;
  return std::get_if<SetSchedule>(&operation);
}

Result<JobRef> JobRef::parse(std::string_view text) {
  const size_t slash = text.rfind('/');
  if (slash != std::string_view::npos && module::check_name("job kind", text.substr(0, slash))) {
    JobRef job{std::string(text.substr(0, slash))};
    const auto [end, error] = std::from_chars(text.begin() + slash + 1, text.end(), job.id);
    if (error == std::errc() && end == text.end()) return job;
  }
  return fail(Code::INVALID_ARGUMENT, "{} is not a job id; use KIND/NUMBER, such as resize/17",
              quoted(text, kLabelBytesMax));
}

std::string_view cut_text(std::string_view text, size_t size) {
  if (size >= text.size()) return text;
  while (size > 0 && (static_cast<uint8_t>(text[size]) & 0xc0U) == 0x80) --size;
  return text.substr(0, size);
}

const std::string* kind_named(const Effect& effect) {
  if (const auto* child = std::get_if<StartChild>(&effect)) return &child->kind;
  if (const auto* signal = std::get_if<SendSignal>(&effect)) return &signal->job.kind;
  if (const auto* cancel = std::get_if<CancelChild>(&effect)) return &cancel->child.kind;
  if (const auto* rejoin = std::get_if<RejoinChild>(&effect)) return &rejoin->child.kind;
  return nullptr;
}

std::string JobRef::to_string() const {
  return fmt::format("{}/{}", kind, id);
}

void DeliveryDetails::detach(std::vector<Delivery>& deliveries) {
  for (Delivery& delivery : deliveries) {
    if (!headers && (delivery.terms || delivery.rights || !delivery.headers.empty())) headers.emplace();
    if (!delivery.headers.empty()) headers->push_back({delivery.receipt.token, std::move(delivery.headers)});
    if (!terms && (delivery.terms || delivery.rights)) terms.emplace();
    if (delivery.terms) terms->push_back(*delivery.terms);
    if (!delivery.rights) continue;
    if (!rights) rights.emplace();
    rights->push_back(*delivery.rights);
    if (delivery.rights->inherited) (heirs ? *heirs : heirs.emplace()).push_back(delivery.receipt.token);
  }
}

void DeliveryDetails::attach(std::vector<Delivery>& deliveries) {
  if (!headers) return;
  for (Delivery& delivery : deliveries) {
    const auto found = std::ranges::find(*headers, delivery.receipt.token, &AttemptHeaders::token);
    if (found != headers->end()) delivery.headers = std::move(found->headers);
    if (!terms) continue;
    const auto own = std::ranges::find(*terms, delivery.receipt.token, &Terms::token);
    if (own != terms->end()) delivery.terms = *own;
    if (!rights) continue;
    const auto granted = std::ranges::find(*rights, delivery.receipt.token, &AttemptRights::token);
    if (granted == rights->end()) continue;
    delivery.rights = *granted;
    delivery.rights->inherited = heirs && std::ranges::count(*heirs, delivery.receipt.token) > 0;
  }
}

bool Weight::fits() const {
  return rows <= kEntryRowsMax && bytes <= kPayloadBytesMax && header_bytes <= kPayloadBytesMax;
}

// The texts have a budget of their own, so that a value of the largest size fits.
void Weight::add(const Change& change) {
  rows += change.effect ? kOperationRows : 1;
  bytes += change.entry.value.data.size();
  header_bytes += change.entry.scope.size() + change.entry.key.size() + change.entry.text.size();
  if (const Rights* rights = change.child_rights()) header_bytes += rights->bytes();
  if (!change.effect) return;
  if (const auto* child = std::get_if<StartChild>(&*change.effect)) {
    rows += kSpawnRows;
    bytes += child->payload.data.size();
  } else if (const auto* signal = std::get_if<SendSignal>(&*change.effect)) {
    rows += 2 * kOperationRows;
    bytes += signal->value.data.size();
  } else if (change.has<CancelChild>() || change.has<Answer>()) {
    rows += 2 * kOperationRows;
  } else if (const auto* rejoin = std::get_if<RejoinChild>(&*change.effect)) {
    rows += kSpawnRows;
    bytes += rejoin->instead ? rejoin->instead->payload.data.size() : 0;
  }
}

bool Weight::add(const Operation& operation) {
  rows += kOperationRows;
  if (const auto* submit = std::get_if<Submit>(&operation)) {
    rows += submit->payloads.size() * (3 + (kOperationRows * submit->after.size()));
    bytes += bytes_of(submit->payloads);
    if (submit->headers) {
      rows += submit->payloads.size();
      header_bytes += submit->payloads.size() * module::header_bytes(*submit->headers);
    }
    if (submit->rights) {
      rows += submit->payloads.size();
      header_bytes += submit->payloads.size() * submit->rights->bytes();
    }
    if (submit->address) {
      rows += 2 * kOperationRows;
      header_bytes += submit->address->value.data.size();  // so that a payload of the largest size fits
    }
  } else if (const auto* take = std::get_if<Take>(&operation)) {
    rows += size_t{3} * take->count;
  } else if (std::holds_alternative<Withdraw>(operation)) {
    rows += 3 * kBatchJobsMax;
  } else if (const auto* report = std::get_if<Report>(&operation)) {
    rows += report->lines.size() + std::min(report->lines.size() + report->dropped, kLogLinesMax);
    bytes += bytes_of(report->lines);
  } else if (const auto* record = std::get_if<Record>(&operation)) {
    bytes += record->value.data.size();
  } else if (const auto* finish = std::get_if<Finish>(&operation)) {
    bytes += finish->result.data.size();
  } else if (const SetSchedule* schedule = schedule_in(operation)) {
    rows += schedule->cron.zone.size();  // stands for their bytes
    bytes += schedule->payload.data.size();
  } else if (const auto* signal = std::get_if<Signal>(&operation)) {
    rows += kOperationRows;
    bytes += signal->data.size();
  } else if (const auto* ask = std::get_if<Ask>(&operation)) {
    rows += 2 * kOperationRows;
    bytes += ask->signal.data.size();
  } else if (std::holds_alternative<Receive>(operation)) {
    bytes += kInlineResultBytesMax;
  } else if (const auto* spawn = std::get_if<Spawn>(&operation)) {
    rows += kSpawnRows;
    bytes += spawn->payload.data.size();
  } else if (std::holds_alternative<Purge>(operation)) {
    rows += kEntryRowsMax - kOperationRows;
  } else if (const auto* advance = std::get_if<Advance>(&operation)) {
    for (const Change& change : advance->changes) add(change);
  }
  return fits();
}

bool is_producer(const Operation& operation) {
  if (const auto* advance = std::get_if<Advance>(&operation)) {
    return std::ranges::any_of(advance->changes, &Change::has_answer);
  }
  if (std::holds_alternative<Signal>(operation) || std::holds_alternative<Spawn>(operation)) return true;
  return std::holds_alternative<Submit>(operation) || std::holds_alternative<Ask>(operation) ||
         schedule_in(operation) != nullptr;
}

bool needs_author(const Operation& operation) {
  if (const auto* advance = std::get_if<Advance>(&operation))
    return std::ranges::any_of(advance->changes, &Change::child_rights);
  const auto* submit = std::get_if<Submit>(&operation);
  if (submit == nullptr) return schedule_in(operation) != nullptr || std::holds_alternative<Retry>(operation);
  return submit->delay > 0 || !submit->after.empty() || submit->rights;
}

bool is_recent(const Operation& operation) {
  if (std::holds_alternative<Advance>(operation) || std::holds_alternative<Accuse>(operation)) return true;
  if (std::holds_alternative<Signal>(operation) || std::holds_alternative<Receive>(operation) ||
      std::holds_alternative<Spawn>(operation) || std::holds_alternative<Ask>(operation))
    return true;
  if (const auto* submit = std::get_if<Submit>(&operation)) return submit->headers.has_value();
  return std::holds_alternative<Retry>(operation) || std::holds_alternative<Pause>(operation) ||
         std::holds_alternative<Terminate>(operation) || std::holds_alternative<Purge>(operation);
}

bool is_newest(const Operation& operation) {
  const auto needs = [](const auto& one) {
    if constexpr (requires { one.version_needed(); }) return one.version_needed() != 0;
    return false;
  };
  return std::visit(needs, operation);
}

Error no_such_job(const JobRef& job) {
  return {Code::NOT_FOUND,
          fmt::format("job {} does not exist, or its retention has ended or was cut short", job.to_string())};
}

Error too_many_steps() {
  return {Code::LIMIT_EXCEEDED,
          fmt::format("a workflow has at most {} steps with {} MiB; let it continue as a new run", kStepsMax,
                      kJobBytesMax >> 20U)};
}

Error signal_too_large(size_t bytes) {
  return {Code::LIMIT_EXCEEDED,
          fmt::format("the signal's value is {} bytes; at most {}; send a blob's digest instead", bytes,
                      kInlineResultBytesMax)};
}

std::string object_name(std::string_view kind) {
  return std::string(module::kJobKindMark).append(kind);
}

Step make_step(std::string_view kind, const Request& request) {
  return {.kind = Kind::job_board, .name = object_name(kind), .body = codec::encode(request)};
}

}  // namespace aspen::coord::board
