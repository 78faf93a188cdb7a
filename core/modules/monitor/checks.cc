#include "core/modules/monitor/checks.h"

#include <fmt/ranges.h>

#include "core/base/printable.h"
#include "core/base/reason.h"
#include "core/modules/copies/unavailable.h"
#include "core/modules/revocation/expiry.h"
#include "core/net/paths.h"
#include "core/store/reserve.h"

namespace aspen::monitor {
namespace {

std::string time_text(double ns) {
  if (ns >= 2 * 86400e9) return fmt::format("{:.0f} days", ns / 86400e9);
  if (ns >= 7200e9) return fmt::format("{:.0f} hours", ns / 3600e9);
  if (ns >= 120e9) return fmt::format("{:.0f} minutes", ns / 60e9);
  return ns >= 1e9 ? fmt::format("{:.1f} s", ns / 1e9) : fmt::format("{:.1f} ms", ns / 1e6);
}

std::string size_text(double bytes) {
  return bytes >= 0x1p30 ? fmt::format("{:.1f} GiB", bytes / 0x1p30)
                         : fmt::format("{:.0f} MiB", bytes / 0x1p20);
}

std::string name_of(const MemberView& member) {
  return member.node.short_string() + (member.address.empty() ? "" : " at " + member.address);
}

bool predates_monitoring(const Answer& answer) {
  return !answer.report && answer.report.error().code == Code::UNSUPPORTED;
}

uint64_t sample_of(const Answer& answer, std::string_view name) {
  if (!answer.report) return 0;
  const auto found = std::ranges::find(answer.report->samples, name, &Sample::name);
  return found != answer.report->samples.end() ? found->value : 0;
}

// Empty unless a store's time is ahead.
std::string describe_clock_shift(const Survey& survey) {
  constexpr uint64_t kReportedShiftMin = 5 * kSecond;
  uint64_t most = 0;
  bool correcting = true;
  for (const auto& [node, answer] : survey.answers) {
    const uint64_t shift = sample_of(answer, "fitness_clock_shift_ns");
    if (shift < kReportedShiftMin) continue;
    most = std::max(most, shift);
    correcting &= sample_of(answer, "fitness_clock_correcting") != 0;
  }
  if (most == 0) return "";
  return fmt::format("the cluster's time is {} ahead of the members' clocks, so schedules run early; {}",
                     time_text(static_cast<double>(most)),
                     correcting ? "it is being corrected" : "run `aspen clock correct`");
}

std::vector<std::string> describe_wrong_clocks(const Survey& survey) {
  constexpr uint64_t kReportedErrorMin = 60 * kSecond;
  std::vector<std::string> lines;
  for (const auto& [node, answer] : survey.answers) {
    const uint64_t error = sample_of(answer, "fitness_clock_error_ns");
    if (error < kReportedErrorMin) continue;
    lines.push_back(
        fmt::format("the clock of member {} is off by {}, so it misjudges when tickets expire; set it",
                    node.short_string(), time_text(static_cast<double>(error))));
  }
  return lines;
}

class Checks {
 public:
  explicit Checks(const Survey& survey) : survey_(survey) {
    for (const MemberView& member : survey.members) {
      const Answer& answer = survey.answers.at(member.node);
      if (answer.vitals() != nullptr) heard_.push_back({member, answer, *answer.vitals()});
    }
  }

  // A check records its problems, and returns what to say if there were none.
  void run(const char* name, std::string (Checks::*check)()) {
    name_ = name;
    const size_t before = findings.size();
    const std::string summary = (this->*check)();
    if (findings.size() == before && !heard_.empty()) add(Verdict::ok, nullptr, summary, "");
  }
  void take(const module::Diagnosis& found) {
    name_ = found.check.c_str();
    for (const module::Diagnosis::Problem& one : found.problems)
      add(one.failure ? Verdict::failure : Verdict::warning, nullptr, one.detail, one.remedy.c_str());
    if (found.problems.empty() && !heard_.empty()) add(Verdict::ok, nullptr, found.summary, "");
  }

  std::string quorum();
  std::string reachability();
  std::string replication();
  std::string copies();
  std::string domains();
  std::string paths();
  std::string mtu();
  std::string clocks();
  std::string sync_latency();
  std::string free_space();
  std::string versions();
  std::string tickets();

  std::vector<Finding> findings;

 private:
  struct Heard {
    const MemberView& member;
    const Answer& answer;
    const Vitals& vitals;
  };

  void add(Verdict verdict, const MemberView* member, std::string detail, const char* remedy) {
    if (member != nullptr) detail = fmt::format("member {} {}", name_of(*member), detail);
    findings.push_back({name_, verdict, member != nullptr ? std::optional(member->node) : std::nullopt,
                        printable_message(detail), remedy});
  }
  bool confirmed() const {
    return std::ranges::any_of(heard_, [](const Heard& one) { return one.vitals.confirmed; });
  }
  bool answered(const NodeId& node) const {
    return std::ranges::any_of(heard_, [&](const Heard& one) { return one.member.node == node; });
  }

  const Survey& survey_;
  std::vector<Heard> heard_;
  const char* name_ = "";
};

std::string Checks::quorum() {
  const auto voters = std::ranges::count(survey_.members, true, &MemberView::voter);
  auto able = voters, intact = voters;
  bool troubled = false, old = false;
  std::string restore;
  for (const MemberView& member : survey_.members) {
    const Answer& answer = survey_.answers.at(member.node);
    // A member with a damaged state still stores its log.
    const bool damaged =
        answer.vitals() != nullptr && mention_of(Reason::damaged_state, answer.vitals()->trouble);
    const bool trouble = answer.vitals() != nullptr && !answer.vitals()->trouble.empty() && !damaged;
    if (member.voter && damaged) --intact;
    if (trouble && mention_of(Reason::restoring, answer.vitals()->trouble))
      restore = answer.vitals()->trouble;
    if (member.voter && (trouble || (!answer.report && !member.connected))) --able;
    troubled |= member.voter && trouble;
    old |= predates_monitoring(answer);
  }
  if (heard_.empty() && old) {
    add(Verdict::failure, nullptr, "the members run a release without health checks",
        "upgrade them; until then use `aspen status`");
  } else if (!confirmed()) {
    add(Verdict::failure, nullptr, describe_lost_quorum(survey_),
        "start the missing members or repair the network between them; if they are lost, restore a backup");
  } else if (!restore.empty()) {
    add(Verdict::failure, nullptr, restore, "programs are refused until it is whole; see what it waits for");
  } else if (troubled && able <= voters / 2) {
    add(Verdict::failure, nullptr,
        fmt::format("writes may fail: {} of {} voters can store data, {} needed", able, voters,
                    voters / 2 + 1),
        "see the check `replication` for each member's cause");
  } else if (intact == 0 && voters > 0) {
    add(Verdict::failure, nullptr, "no voter has a copy of the default store that is known to be intact",
        "see the check `replication` for each member's cause");
  }
  return fmt::format("confirmed; it needs {} of {} voters", voters / 2 + 1, voters);
}

std::string Checks::reachability() {
  for (const MemberView& member : survey_.members) {
    const Answer& answer = survey_.answers.at(member.node);
    if (answer.report || predates_monitoring(answer)) continue;
    add(Verdict::failure, &member, "is unreachable: " + answer.report.error().message,
        "start it, open its UDP port and check its --advertise; if it is gone, run `aspen member remove`");
  }
  return fmt::format("{0} of {0} members answer", survey_.members.size());
}

std::string Checks::replication() {
  uint64_t most = 0;
  for (const auto& [member, answer, vitals] : heard_) {
    most = std::max(most, member.lag);
    if (vitals.stopped) {
      add(Verdict::failure, &member, "has stopped: " + vitals.trouble,
          "run `aspen verify` on its directory, then restart or replace it");
    } else if (mention_of(Reason::second_cluster, vitals.trouble)) {
      add(Verdict::failure, &member, "reports that " + vitals.trouble, "keep the cluster that has your data");
    } else if (mention_of(Reason::damaged_state, vitals.trouble)) {
      add(Verdict::failure, &member, "reports that " + vitals.trouble,
          "it mends itself if another copy is intact; otherwise overwrite or delete the keys that its log "
          "names");
    } else if (!vitals.trouble.empty() && !mention_of(Reason::restoring, vitals.trouble)) {
      add(Verdict::failure, &member, "cannot store data: " + vitals.trouble,
          "free space on its disk, or replace the disk");
    } else if (const uint64_t sync = sample_of(answer, "fitness_slow_sync_ns")) {
      add(Verdict::warning, &member,
          fmt::format("has a slow disk: a sync takes {}, much longer than on the others",
                      time_text(static_cast<double>(sync))),
          "stop what keeps its disk busy, or replace the disk; meanwhile the others do its work");
    } else if (vitals.disk_bytes > 0 && vitals.free_bytes <= store::reserve_bytes(vitals.disk_bytes)) {
      add(Verdict::warning, &member,
          fmt::format("takes no logs or blobs: its disk is full, except for {} that the store keeps",
                      size_text(vitals.free_bytes)),
          "trim or delete logs, unpin and collect blobs, or enlarge the disk");
    } else if (member.lag > kLagEntriesMax) {
      add(Verdict::warning, &member, fmt::format("is {} entries behind", member.lag),
          "let it catch up; if it does not, check its disk and network");
    } else if (!vitals.confirmed && confirmed()) {
      add(Verdict::warning, &member, "is not in step with the leader",
          "let it catch up; if it does not, check its path to the leader");
    } else if (!vitals.degraded_logs) {
      add(Verdict::warning, &member, "is still starting", "wait before you stop another member");
    } else if (*vitals.degraded_logs > 0) {
      add(Verdict::warning, &member,
          fmt::format("has event logs that lack a replica or a leader: {}", *vitals.degraded_logs),
          "start any missing member, and stop no other until the logs are copied");
    }
  }
  return confirmed() ? fmt::format("the largest lag is {} entries", most) : "not measured without a leader";
}

std::string Checks::copies() {
  constexpr const char* kWait = "start any missing member, and stop no other until the copies are made";
  constexpr const char* kRegain =
      "start the members that `aspen store list` shows for it; if they are lost, remove them with --force "
      "and recover it";
  if (!survey_.copies) return "not checked without a quorum";
  const Result<module::Shortfalls>& all = *survey_.copies;
  if (!all && all.error().code == Code::UNSUPPORTED) return "the members run a release that cannot tell";
  const bool explained = heard_.size() < survey_.members.size();
  if (!all && !explained)
    add(Verdict::warning, nullptr, "the copies were not checked: " + all.error().message, kWait);
  if (!all) return "not checked";
  for (const module::Shortfall& one : *all) {
    for (std::string& line : module::describe(one.kind, one.lost, "are lost"))
      add(Verdict::failure, nullptr, std::move(line),
          one.remedy.empty() ? "restore a backup" : one.remedy.c_str());
  }
  bool unchecked = false;
  for (const module::Shortfall& one : *all) {
    if (one.kind == copies::kClientGroup) continue;
    if (one.kind.starts_with(copies::kUnavailable)) {
      for (std::string& line : module::describe(copies::plain_kind(one.kind), one.lacking, "have no quorum"))
        add(Verdict::failure, nullptr, std::move(line), kRegain);
      continue;
    }
    for (std::string& line : module::describe(one.kind, one.lacking, "lack copies"))
      add(Verdict::warning, nullptr, std::move(line), kWait);
    unchecked |= one.unchecked;
  }
  if (unchecked && !explained) add(Verdict::warning, nullptr, "the copies are still being checked", kWait);
  return unchecked ? "not checked on every member" : "every store, log, pinned blob and group has its copies";
}

// With one domain there is nothing to spread over, so that is no warning.
std::string Checks::domains() {
  if (!survey_.domains) return "not checked without a quorum";
  const Result<std::vector<copies::DomainLoss>>& all = *survey_.domains;
  if (!all) return "not checked: " + all.error().message;
  if (all->size() == 1)
    return fmt::format("all members are in one, {}; losing it would lose everything", all->front().domain);
  for (const copies::DomainLoss& one : *all) {
    const std::string loss =
        fmt::format("losing {} ({} of {} members)", one.domain, one.members.size(), survey_.members.size());
    if (one.costs.empty()) {
      add(Verdict::ok, nullptr, loss + " is safe", "");
    } else {
      add(Verdict::warning, nullptr, fmt::format("{}: {}", loss, fmt::join(one.costs, "; ")),
          "use three domains or more, with under half of the voters in each, and three copies of everything");
    }
  }
  return "";
}

std::string Checks::paths() {
  DurationNs longest = 0;
  for (const auto& [member, answer, vitals] : heard_) {
    for (const MemberView& other : vitals.members) {
      if (!answered(other.node)) continue;
      longest = std::max(longest, other.round_trip);
      if (!other.connected) {
        add(Verdict::failure, &member, "cannot reach " + name_of(other),
            "allow UDP between all members, in both directions");
      } else if (other.packet_bytes == net::kRelayedPacketBytes) {
        add(Verdict::warning, &member,
            fmt::format("cannot reach {} except through another node", name_of(other)),
            "allow UDP between all members, in both directions");
      } else if (other.round_trip > vitals.election / 10) {
        add(Verdict::warning, &member,
            fmt::format("has a round trip of {} to {}", time_text(other.round_trip), name_of(other)),
            "raise --election to at least ten round trips on all members");
      }
    }
  }
  return heard_.size() < 2 ? "no path between members to measure"
                           : "the longest round trip between members is " + time_text(longest);
}

std::string Checks::mtu() {
  uint64_t least = UINT64_MAX;
  for (const auto& [member, answer, vitals] : heard_) {
    for (const MemberView& other : vitals.members) {
      if (other.packet_bytes <= net::kRelayedPacketBytes || !answered(other.node)) continue;
      least = std::min(least, other.packet_bytes);
      if (other.packet_bytes >= kPacketBytesMin) continue;
      add(Verdict::warning, &member,
          fmt::format("sends at most {} bytes per packet to {}", other.packet_bytes, name_of(other)),
          "this works but costs throughput; raise the path's MTU to 1400 or more, and check for packet loss");
    }
  }
  return least == UINT64_MAX ? "no path between members to measure"
                             : fmt::format("paths between members carry UDP payloads of {} bytes", least);
}

// NTP's estimate (RFC 5905, section 8). Only a difference that network delay cannot explain counts.
std::string Checks::clocks() {
  struct Clock {
    const MemberView* member;
    double offset, error;
  };
  std::vector<Clock> all;
  for (const auto& [member, answer, vitals] : heard_) {
    const double high = answer.report->received_at - answer.asked_at;
    const double low = answer.report->sent_at - answer.answered_at;
    all.push_back({&member, (high + low) / 2, std::abs(high - low) / 2});
  }
  if (all.empty()) return "";
  std::ranges::sort(all, {}, &Clock::offset);
  const Clock median = all[all.size() / 2];
  all.push_back({nullptr, 0, 0});
  double most = 0;
  for (const Clock& clock : all) {
    const double skew = std::abs(clock.offset - median.offset), error = clock.error + median.error;
    most = std::max(most, skew + error);
    if (skew - error <= kClockSkewMax) continue;
    add(Verdict::warning, clock.member,
        fmt::format("{}is {} {} the members' median clock", clock.member != nullptr ? "" : "this machine ",
                    time_text(skew), clock.offset > median.offset ? "ahead of" : "behind"),
        "run an NTP client such as chrony; tickets expire by each node's own clock");
  }
  if (std::string shift = describe_clock_shift(survey_); !shift.empty())
    add(Verdict::warning, nullptr, std::move(shift), "a correction takes twice as long as the shift");
  return "clocks are within " + time_text(most) + " of the median";
}

std::string Checks::sync_latency() {
  DurationNs slowest = 0;
  for (const auto& [member, answer, vitals] : heard_) {
    slowest = std::max(slowest, vitals.sync_median);
    if (vitals.sync_median <= kSyncMedianMax && vitals.sync_max <= vitals.election) continue;
    add(Verdict::warning, &member,
        fmt::format("took {} (median) and up to {} for its latest syncs", time_text(vitals.sync_median),
                    time_text(vitals.sync_max)),
        "put --dir on an SSD that other programs do not keep busy");
  }
  return slowest == 0 ? "no write to measure yet" : "the slowest member's median is " + time_text(slowest);
}

std::string Checks::free_space() {
  uint64_t least = UINT64_MAX;
  for (const auto& [member, answer, vitals] : heard_) {
    if (vitals.disk_bytes == 0) continue;
    least = std::min(least, vitals.free_bytes);
    if (vitals.free_bytes >= vitals.disk_bytes / 8) continue;
    add(Verdict::warning, &member,
        fmt::format("has {} of {} free", size_text(vitals.free_bytes), size_text(vitals.disk_bytes)),
        "keep an eighth free: enlarge the disk, delete data, or set a limit with `aspen quota set`");
  }
  return least == UINT64_MAX ? "the file system does not report it"
                             : "at least " + size_text(least) + " on each member";
}

std::string Checks::versions() {
  constexpr const char* kRemedy = "finish the rolling upgrade; new features stay off until then";
  for (const MemberView& member : survey_.members) {
    if (predates_monitoring(survey_.answers.at(member.node)))
      add(Verdict::warning, &member, "runs an older release and was not checked", kRemedy);
  }
  if (heard_.empty()) return "";
  std::map<std::string, std::vector<std::string>> releases;
  for (const auto& [member, answer, vitals] : heard_) {
    releases[fmt::format("{} (up to cluster version {})", answer.report->release, vitals.cluster_version_max)]
        .push_back(member.node.short_string());
  }
  if (releases.size() > 1) {
    std::string detail = "the members run different releases";
    for (const auto& [release, nodes] : releases)
      detail += fmt::format("; {}: {}", release, fmt::join(nodes, ", "));
    add(Verdict::warning, nullptr, detail, kRemedy);
  }
  return fmt::format("release {}, cluster version {}", heard_[0].answer.report->release,
                     heard_[0].vitals.cluster_version);
}

std::string Checks::tickets() {
  DurationNs first = kNever;
  const auto check = [&](const MemberView* member, WallNs expiry, const char* remedy) {
    if (expiry == 0) return;
    const DurationNs left = expiry - survey_.now;
    first = std::min(first, left);
    if (revocation::expiry_stage(expiry, survey_.now) == 0) return;
    add(left > 0 ? Verdict::warning : Verdict::failure, member,
        (member != nullptr ? "has a ticket that " : "the ticket in use ") +
            (left > 0 ? "expires in " + time_text(left) : "has expired"),
        remedy);
  };
  for (const Heard& one : heard_)
    check(&one.member, one.answer.report->ticket_expiry, revocation::kLongerTicketRemedy);
  check(nullptr, survey_.ticket_expiry, "make one that lasts longer with `aspen ticket create`");
  return first == kNever ? "neither a member's ticket nor this one expires"
                         : "the first ticket expires in " + time_text(first);
}

std::vector<std::string> problems_of_clients(const Survey& survey) {
  std::vector<std::string> lines;
  if (!survey.copies || !*survey.copies) return lines;
  for (const module::Shortfall& one : **survey.copies) {
    if (one.kind == copies::kClientGroup) lines = module::describe("named group", one.lacking, "lack copies");
  }
  for (std::string& line : lines) line = printable_message(line);
  return lines;
}

Checks check_availability(const Survey& survey) {
  Checks checks(survey);
  checks.run("quorum", &Checks::quorum);
  checks.run("reachability", &Checks::reachability);
  checks.run("replication", &Checks::replication);
  checks.run("copies", &Checks::copies);
  return checks;
}

}  // namespace

std::string describe_lost_quorum(const Survey& survey) {
  size_t voters = 0;
  std::vector<std::string> missing;
  for (const MemberView& member : survey.members) {
    if (!member.voter) continue;
    ++voters;
    const Answer& answer = survey.answers.at(member.node);
    if (answer.vitals() != nullptr ? answer.vitals()->stopped : !predates_monitoring(answer))
      missing.push_back(name_of(member));
  }
  const size_t reachable = voters - missing.size();
  if (reachable > voters / 2)
    return fmt::format("no quorum: {} of {} voters reachable, but they have no working leader", reachable,
                       voters);
  return fmt::format("no quorum: {} of {} voters reachable, {} needed; missing: {}", reachable, voters,
                     voters / 2 + 1, fmt::join(missing, ", "));
}

Health judge_health(const Survey& survey) {
  Checks checks = check_availability(survey);
  checks.run("ticket expiry", &Checks::tickets);
  Health health;
  ptrdiff_t fatal_problems = 0;
  for (const Finding& finding : checks.findings) {
    const bool of_all = finding.check == "quorum" || finding.check == "copies";
    if (finding.verdict == Verdict::ok || (!of_all && !finding.node)) continue;  // the asker's own ticket
    const bool fatal = of_all && finding.verdict == Verdict::failure;
    health.state = std::max(health.state, fatal ? HealthState::unhealthy : HealthState::degraded);
    health.problems.insert(fatal ? health.problems.begin() + fatal_problems++ : health.problems.end(),
                           finding.detail);
  }
  // Restarts wait for the state, and must not wait for a program on clients.
  std::ranges::move(problems_of_clients(survey), std::back_inserter(health.problems));
  std::ranges::move(describe_wrong_clocks(survey), std::back_inserter(health.problems));
  if (std::string shift = describe_clock_shift(survey); !shift.empty())
    health.problems.push_back(std::move(shift));
  return health;
}

std::vector<Finding> run_checks(const Survey& survey) {
  Checks checks = check_availability(survey);
  for (std::string& line : problems_of_clients(survey))
    checks.findings.push_back(
        {"copies", Verdict::warning, {}, std::move(line), "start the programs that hold it"});
  checks.run("domains", &Checks::domains);
  for (const module::Diagnosis& diagnosis : survey.diagnoses) checks.take(diagnosis);
  checks.run("paths", &Checks::paths);
  checks.run("MTU", &Checks::mtu);
  checks.run("clock skew", &Checks::clocks);
  checks.run("sync latency", &Checks::sync_latency);
  checks.run("free space", &Checks::free_space);
  checks.run("versions", &Checks::versions);
  checks.run("ticket expiry", &Checks::tickets);
  return std::move(checks.findings);
}

}  // namespace aspen::monitor
