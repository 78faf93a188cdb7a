#include "capi/simulation/search.h"

#include <fmt/ranges.h>

#include <charconv>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

#include "capi/simulation/limits.h"
#include "core/base/printable.h"
#include "core/base/utf8.h"

namespace aspen::simulation {
namespace {

constexpr size_t kFaultLinesMax = 20;
constexpr size_t kStepLinesMax = 50;
constexpr size_t kFileNameBytesMax = 150;
constexpr const char* kCauses =
    "Look for state that outlives a run, and for real clocks, threads, files, sockets or unseeded "
    "randomness.";

template <typename Number>
bool take_number(std::string_view& text, Number& number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  text.remove_prefix(static_cast<size_t>(end - text.data()));
  return error == std::errc();
}

bool take(std::string_view& text, std::string_view start) {
  if (!text.starts_with(start)) return false;
  text.remove_prefix(start.size());
  return true;
}

// Failures are alike if their texts agree up to the first number.
std::string_view gist(std::string_view failure) {
  return failure.substr(0, failure.find_first_of("0123456789\n"));
}

bool parse_turns(std::string_view& text, Turns& turns) {
  for (bool more = !take(text, "none"); more; more = take(text, ",")) {
    uint32_t step = 0;
    if (!take_number(text, step) || !take(text, ".") || !take_number(text, turns[step])) return false;
  }
  return true;
}

std::string step_lines(const std::vector<Step>& steps) {
  std::string text = "in this order of operations:\n";
  const size_t first = steps.size() - std::min(steps.size(), kStepLinesMax);
  if (first > 0) text += fmt::format("  {} earlier ones, which the timeline has\n", first);
  for (size_t at = first; at < steps.size(); ++at) text += fmt::format("  {}\n", steps[at].text);
  return text;
}

}  // namespace

bool Search::parse_seeds(std::string_view& text, Trial& trial) {
  if (!take_number(text, trial.seed)) return false;
  first_seed_ = last_seed_ = trial.seed;
  if (take(text, "..")) return take_number(text, last_seed_) && last_seed_ >= trial.seed;
  if (!take(text, ":")) return true;
  std::vector<uint32_t>& faults = trial.faults.emplace();
  for (bool more = !take(text, "none"); more; more = take(text, ",")) {
    if (!take_number(text, faults.emplace_back())) return false;
  }
  std::ranges::sort(faults);
  return true;
}

bool Search::parse_search(std::string_view& text, bool reduces) {
  size_t runs = kSearchRunsDefault;
  if (take(text, ":") && !take_number(text, runs)) return false;
  explorer_.emplace(reduces, runs);
  return runs > 0 && runs <= kSearchRunsMax;
}

Result<Search> Search::make(SearchOptions options) {
  Search search;
  Trial trial;
  std::string_view text = options.seeds;
  bool valid = false;
  if (const bool reduces = take(text, "exhaustive"); reduces || take(text, "unreduced")) {
    trial.plan.emplace();
    valid = search.parse_search(text, reduces);
  } else if (take(text, "order:")) {
    valid = parse_turns(text, trial.plan.emplace().turns);
  } else {
    valid = search.parse_seeds(text, trial);
  }
  if (!valid || !text.empty()) {
    return fail(Code::INVALID_ARGUMENT,
                "the seeds are {}; write them like 7, 1..200 or 7:2,5, or exhaustive, or exhaustive:N for 1 "
                "to {} runs",
                aspen::quoted(options.seeds, kHostNameBytesMax), kSearchRunsMax);
  }
  if (trial.plan) search.phase_ = Phase::orders;
  search.options_ = std::move(options);
  search.trial_ = std::move(trial);
  return search;
}

void Search::record(Outcome outcome) {
  switch (phase_) {
    case Phase::seeds:
      return after_seed(std::move(outcome));
    case Phase::orders:
      return after_order(std::move(outcome));
    case Phase::repeat:
      if (outcome.failure.empty() && outcome.trace == kept_.trace) return after_seed(std::move(outcome));
      // The variations depend on keys and on lines of code, which a harmless cache can change.
      if (outcome.failure.empty() && std::exchange(trial_->varies, false)) {
        phase_ = Phase::seeds;
        return;
      }
      kept_.failure = fmt::format("the program does not replay: two runs of this seed differ\n{}\n{}",
                                  kept_.timeline.difference(outcome.timeline), outcome.failure);
      return finish(kCauses);
    case Phase::shrink:
      shrink_busy_ += outcome.busy;
      if (!outcome.failure.empty() && gist(outcome.failure) == gist(kept_.failure)) {
        kept_trial_ = {trial_->seed, outcome.faults};
        kept_ = std::move(outcome);
      } else {
        from_ += chunk_;
      }
      return shrink();
    case Phase::confirm:
      if (!outcome.failure.empty() && (options_.unordered || outcome.trace == kept_.trace)) return finish("");
      if (options_.unordered)
        return finish("It passed when it ran again, so the replay may need several tries.");
      return finish(fmt::format("It went differently when it ran again, so the replay may pass:\n{}\n{}",
                                kept_.timeline.difference(outcome.timeline), kCauses));
  }
}

void Search::after_seed(Outcome outcome) {
  kept_trial_ = *trial_;
  kept_ = std::move(outcome);
  if (!kept_.failure.empty()) {
    faults_at_first_ = chunk_ = kept_.faults.size();
    // A replay runs once, so that a debugger and prints see only that run.
    if (trial_->faults) return finish("");
    return shrink();
  }
  if (phase_ == Phase::seeds && trial_->seed == first_seed_ && !options_.unordered && !trial_->faults) {
    phase_ = Phase::repeat;
    return;
  }
  phase_ = Phase::seeds;
  trial_->varies = true;
  if (trial_->seed++ == last_seed_) trial_.reset();
}

void Search::after_order(Outcome outcome) {
  kept_trial_ = {.plan = Plan{turns_of(outcome.steps)}};
  kept_ = std::move(outcome);
  trial_.reset();
  if (!explorer_) return kept_.failure.empty() ? void() : finish("");
  const bool repeated = explorer_->record(kept_.steps);
  if (!kept_.failure.empty()) {
    explorer_->fall_short("it stopped at this failure");
    phase_ = Phase::confirm;
    trial_ = kept_trial_;
  } else if (!repeated && !options_.unordered) {
    kept_.failure = "the program does not replay: after the same operations, two runs began different ones";
    phase_ = Phase::repeat;
    finish(kCauses);
  } else if (std::optional<Plan> plan = explorer_->next()) {
    trial_ = {.plan = std::move(plan)};
  }
  summary_ = explorer_->summary() + (kept_.faults_refused ? "; it injected no random faults" : "");
}

void Search::shrink() {
  std::vector<uint32_t> faults = kept_.faults;
  if (from_ >= faults.size()) {
    chunk_ = chunk_ > 1 ? (std::min(chunk_, faults.size()) + 1) / 2 : 0;
    from_ = 0;
  }
  if (chunk_ == 0 || faults.empty() || shrink_runs_++ == kShrinkRunsMax || shrink_busy_ > kShrinkBusyMax) {
    phase_ = Phase::confirm;
  } else {
    phase_ = Phase::shrink;
    const auto first = faults.begin() + static_cast<ptrdiff_t>(from_);
    faults.erase(first, first + static_cast<ptrdiff_t>(std::min(chunk_, faults.size() - from_)));
  }
  trial_ = {kept_trial_.seed, std::move(faults)};
}

std::string Search::replay_seeds() const {
  // A difference between runs takes several to show.
  if (phase_ == Phase::repeat) return kept_trial_.plan ? options_.seeds : std::to_string(kept_trial_.seed);
  std::string list = fmt::format("{}", fmt::join(kept_.faults, ","));
  for (const auto& [step, place] : turns_of(kept_.steps))
    list += fmt::format("{}{}.{}", list.empty() ? "" : ",", step, place);
  return fmt::format("{}:{}", kept_trial_.plan ? "order" : std::to_string(kept_trial_.seed),
                     list.empty() ? "none" : list);
}

void Search::finish(const std::string& remark) {
  trial_.reset();
  std::string command = options_.command;
  constexpr std::string_view kPlace = "{seeds}";
  if (const size_t at = command.find(kPlace); at != std::string::npos)
    command.replace(at, kPlace.size(), replay_seeds());

  report_ = (kept_trial_.plan ? "a schedule" : fmt::format("seed {}", kept_trial_.seed)) +
            " failed: " + kept_.failure;
  if (!report_.ends_with('\n')) report_ += '\n';
  if (faults_at_first_ > kept_.faults.size())
    report_ += fmt::format("shrunk from {} random faults to {}\n", faults_at_first_, kept_.faults.size());
  size_t lines = 0;
  for (const Timeline::Event& event : kept_.timeline.events) {
    if ((event.kind == "fault" || event.kind == "order") && ++lines <= kFaultLinesMax)
      report_ += "  " + kept_.timeline.line(event) + "\n";
  }
  if (lines > kFaultLinesMax) report_ += fmt::format("  and {} more faults\n", lines - kFaultLinesMax);
  if (!kept_.steps.empty()) report_ += step_lines(kept_.steps);
  if (phase_ == Phase::confirm && explorer_) report_ += summary_ + "\n";
  if (!remark.empty()) report_ += remark + "\n";
  report_ +=
      printable_message(fmt::format("replay: {}\ntimeline: {}\n", command, write_timeline(command)), "\n");
}

std::string Search::write_timeline(const std::string& command) const {
  nlohmann::ordered_json document = {{"format", "aspen-timeline"}, {"version", 1},
                                     {"test", options_.name},      {"seed", std::to_string(kept_trial_.seed)},
                                     {"failure", kept_.failure},   {"replay", command}};
  kept_.timeline.write(document);
  std::string name =
      options_.name.substr(options_.name.size() - std::min(options_.name.size(), kFileNameBytesMax));
  std::ranges::replace_if(name, [](unsigned char c) { return c > 127 || std::isalnum(c) == 0; }, '_');
  std::error_code ignored;  // writing fails then
  std::filesystem::create_directories(options_.timelines, ignored);
  const std::string path = fmt::format("{}/{}-{}.json", options_.timelines, name, kept_trial_.seed);
  std::ofstream file(path);
  file << document.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) << '\n';
  if (file.flush()) return path + " (open it under Simulations in `aspen ui`)";
  return fmt::format("cannot write {}; set ASPEN_SIM_TIMELINES to another directory", path);
}

}  // namespace aspen::simulation
