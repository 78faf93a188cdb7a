#include "capi/simulation/aims.h"

#include <array>
#include <numeric>

#include "capi/simulation/retries.h"
#include "capi/simulation/run.h"

namespace aspen::simulation {
namespace {

using enum Faults::Kind;

constexpr size_t kBlockSeeds = 10;
// Early faults hide later moments. So three seeds of a block first spare a number of moments in these ranges.
constexpr std::array<std::pair<int64_t, int64_t>, 3> kSpared = {{{1, 4}, {4, 12}, {8, 100}}};
constexpr size_t kEagerSeeds = kBlockSeeds - kSpared.size();
constexpr Aims::Card kBeforeEffect[] = {{crash, true},         {crash, true},  {Faults::Kind::pause, true},
                                        {Faults::Kind::pause}, {cancel, true}, {cancel}};
constexpr Aims::Card kAfterEffect[] = {{crash, true}, {crash}, {cancel}, {cancel}};
constexpr Aims::Card kBeforeRead[] = {{cancel, true}};

// Late starts part operations that would have met. So even seeds have those, and odd ones late results.
constexpr size_t kDelayCards = 2;

constexpr double kFullVisits = 6;  // of a site; after them, the chance falls with the visits
constexpr int64_t kRetryMomentsMax = 12;
constexpr int64_t kStepMoments = 2;
constexpr DurationNs kRecoveryTime = 15 * kSecond;  // in which leases expire and work is retried
constexpr uint64_t kSitesMax = 1U << 16;
constexpr DurationNs kNoticeTime = 200 * kMillisecond;  // in which a handler learns of a fault

// "orders/17" and "orders/18" are one site.
std::string_view stem(std::string_view object) {
  return object.substr(0, object.find_first_of("0123456789/:"));
}

bool is_of_workflow(std::string_view operation) {
  return operation == "jobs_worker_turn" || operation == "jobs_worker_record";
}

}  // namespace

size_t Aims::deal(std::string_view what, uint64_t round, size_t seat, size_t count) const {
  lab::Random random = lab::Random((run_.seed() - 1) / kBlockSeeds).fork(what, round);
  std::array<size_t, kBlockSeeds> cards{};
  std::iota(cards.begin(), cards.end(), 0);
  for (size_t left = count; left > 1; --left) std::swap(cards.at(left - 1), cards.at(random.below(left)));
  return cards.at(seat);
}

size_t Aims::fault_seat() const {
  return deal("faults", 0, (run_.seed() - 1) % kBlockSeeds, kBlockSeeds);
}

bool Aims::wants_few_faults() const {
  return fault_seat() < kEagerSeeds;
}

bool Aims::wants_calm() const {
  return wants_few_faults() && sound_at_ && run_.now() < *sound_at_ + kRecoveryTime;
}

bool Aims::is_sound() const {
  return run_.now() >= sound_at_.value_or(0);
}

void Aims::reset() {
  ++period_;
  faults_ = 0;
  moments_spared_ = 0;
  sound_at_.reset();
  struck_.clear();
  if (const size_t own = fault_seat(); own >= kEagerSeeds) {
    const auto [least, most] = kSpared.at(own - kEagerSeeds);
    moments_spared_ = run_.world().random("spared", period_).between(least, most);
  }
}

Aims::Visit Aims::visit(const std::string& name) {
  const uint64_t site = lab::Random(period_).fork(name).below(kSitesMax);
  const uint64_t count = ++visits_[site];
  lab::Random random = run_.world().random("aim", count * kSitesMax + site);
  const auto number = static_cast<uint32_t>(random.between(100'000, 999'999));
  const bool plays = random.unit() * static_cast<double>(count) < kFullVisits;
  return {count, number, plays, random};
}

DurationNs Aims::delay(std::string_view what, uint32_t host, const Intent& intent, DurationNs most) {
  if (delays_ == kDelaysMax) return 0;
  const std::string name =
      fmt::format("{} {} {} {}", programs_[host].previous, what, intent.name, stem(intent.object));
  Visit now = visit(name);
  const size_t card = deal(name, now.count, (run_.seed() - 1) % kBlockSeeds / 2, kBlockSeeds / 2);
  if (!now.plays || card >= kDelayCards || run_.now() < delayed_until_ || !run_.faults.admit(now.number))
    return 0;
  ++delays_;
  const DurationNs length = now.random.between(most / 2, most);
  delayed_until_ = run_.now() + length;
  run_.note(host, "order",
            fmt::format("{} {} {} late (fault {})", intent.text(), what, duration_text(length), now.number));
  return length;
}

std::optional<Faults::Fault> Aims::aim(std::string_view moment, uint32_t host, const Intent& intent,
                                       std::span<const Card> deck, bool cancellable) {
  Faults& faults = run_.faults;
  Program& program = programs_[host];
  ++program.moments;
  if (host == 0 || !faults.random() || faults_ == kAimedFaultsMax) return std::nullopt;
  if (moments_spared_-- > 0 || !is_sound()) return std::nullopt;
  const std::string name = fmt::format("{} {} {}", moment, intent.name,
                                       intent.object.empty() ? program.previous : stem(intent.object));
  if (retry_moments_-- > 0 && struck_.contains(name)) return std::nullopt;  // so that the retry gets further
  Visit now = visit(name);
  const size_t card =
      wants_few_faults() ? deal(name, period_, fault_seat(), kEagerSeeds) : now.random.below(kEagerSeeds);
  if (!now.plays || card >= deck.size()) return std::nullopt;
  Faults::Fault fault{deck[card].kind, host, host, 0, now.number};
  if (fault.kind == cancel && !cancellable) return std::nullopt;
  if (fault.kind == crash) fault.lasts = now.random.between(20, 3000) * kMillisecond;
  if (fault.kind == Faults::Kind::pause) {
    if (!program.leases) return std::nullopt;
    if (!faults.allows(fault.kind)) fault.kind = Faults::Kind::partition;
    fault.lasts = now.random.between(15'000, 40'000) * kMillisecond;
  }
  if (!faults.allows(fault.kind)) return std::nullopt;
  const Retries retries = survey_retries(run_);
  // A workflow's steps are one site. Each has its own attempts, and a retry skips those that are recorded.
  const bool in_workflow = is_of_workflow(intent.name) || is_of_workflow(program.previous);
  const bool saves = retries.scarce && (!deck[card].always || (struck_.contains(name) && !in_workflow));
  if (retries.last || saves || !faults.admit(now.number)) return std::nullopt;
  struck_.insert(name);
  fault.moment = fmt::format(" {} {}", moment, intent.text());
  retry_moments_ = std::min(program.moments, in_workflow ? kStepMoments : kRetryMomentsMax);
  ++faults_;
  sound_at_ = run_.now() + fault.lasts + kNoticeTime;
  return fault;
}

std::optional<DurationNs> Aims::before(uint32_t host, const Intent& intent) {
  Program& program = programs_[host];
  program.leases = program.leases || intent.leases;
  if (intent.passive) return std::nullopt;
  const auto deck = intent.effect ? std::span<const Card>(kBeforeEffect) : kBeforeRead;
  const bool is_new_moment = !intent.effect || std::exchange(program.last_effect, run_.now()) != run_.now();
  if (const auto fault = is_new_moment ? aim("before", host, intent, deck, program.serves) : std::nullopt) {
    run_.faults.strike(*fault);
    return fault->kind == cancel ? kNoticeTime : 0;
  }
  if (run_.seed() % 2 == 1) return std::nullopt;
  const DurationNs length =
      delay("starts", host, intent, run_.faults.allows(latency) ? kLongDelayMax : kDelayMax);
  return length > 0 ? std::optional(length) : std::nullopt;
}

DurationNs Aims::lateness(uint32_t host, const Intent& intent, DurationNs timeout) {
  const bool is_read = !intent.effect && !intent.ordered && !intent.passive && !intent.leases;
  return is_read && run_.seed() % 2 == 1 && timeout >= kSecond ? delay("returns", host, intent, kDelayMax)
                                                               : 0;
}

bool Aims::after(uint32_t host, const Intent& intent, DurationNs timeout) {
  Program& program = programs_[host];
  program.serves = program.serves || intent.name == "service_next";
  if (intent.leases || (intent.passive && intent.name.ends_with("_next"))) program.moments = 0;
  std::optional<Faults::Fault> fault;
  if (intent.effect && !is_of_workflow(intent.name))
    fault = aim("after", host, intent, kAfterEffect, intent.losable && Faults::may_cancel(timeout));
  program.previous = intent.name;
  if (!fault) return false;
  if (fault->kind != cancel) {
    run_.faults.strike(*fault);
    return false;
  }
  run_.note(host, "fault",
            fmt::format("{} takes effect but times out (fault {})", intent.text(), fault->number));
  return true;
}

}  // namespace aspen::simulation
