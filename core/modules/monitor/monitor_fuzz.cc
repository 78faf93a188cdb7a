// Decodes the input as a message, then judges and exports a decoded report.
#include <cstdlib>

#include "core/modules/monitor/checks.h"
#include "core/modules/monitor/samples.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  using namespace aspen::monitor;
  const BytesView bytes = as_bytes(data, size);
  if (!codec::refused_or_canonical<Frame>(bytes)) std::abort();
  const Result<Report> report = codec::decode<Report>(bytes, "input");
  if (!report) return 0;
  for (const Sample& sample : bounded(report->samples)) {
    if (std::ranges::count(to_prometheus(aspen::module::Schema(), {sample}), '\n') != 3) std::abort();
  }
  Survey survey{.members = report->vitals.value_or(Vitals()).members};
  for (const MemberView& member : survey.members) survey.answers[member.node].report = report;
  for (const Finding& finding : run_checks(survey)) {
    if (finding.remedy.empty() != (finding.verdict == Verdict::ok)) std::abort();
  }
  return 0;
}
