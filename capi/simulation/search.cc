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

}  // namespace

Result<Search> Search::make(SearchOptions options) {
  Search search;
  Trial trial;
  std::string_view text = options.seeds;
  bool valid = take_number(text, trial.seed);
  search.first_seed_ = search.last_seed_ = trial.seed;
  if (take(text, "..")) {
    valid = valid && take_number(text, search.last_seed_) && search.last_seed_ >= trial.seed;
  } else if (take(text, ":")) {
    std::vector<uint32_t>& faults = trial.faults.emplace();
    for (bool more = !take(text, "none"); more && valid; more = take(text, ","))
      valid = take_number(text, faults.emplace_back());
    std::ranges::sort(faults);
  }
  if (!valid || !text.empty()) {
    return fail(Code::INVALID_ARGUMENT, "the seeds are {}; write them like 7, 1..200 or 7:2,5",
                aspen::quoted(options.seeds, kHostNameBytesMax));
  }
  search.options_ = std::move(options);
  search.trial_ = std::move(trial);
  return search;
}

void Search::record(Outcome outcome) {
  switch (phase_) {
    case Phase::seeds:
      return after_seed(std::move(outcome));
    case Phase::repeat:
      if (outcome.failure.empty() && outcome.trace == kept_.trace) return after_seed(std::move(outcome));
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
  if (trial_->seed++ == last_seed_) trial_.reset();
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

void Search::finish(const std::string& remark) {
  trial_.reset();
  const std::string faults = kept_.faults.empty() ? "none" : fmt::format("{}", fmt::join(kept_.faults, ","));
  // Without its faults, the seed runs twice again.
  const std::string seeds =
      fmt::format("{}{}", kept_trial_.seed, phase_ == Phase::repeat ? "" : ":" + faults);
  std::string command = options_.command;
  constexpr std::string_view kPlace = "{seeds}";
  if (const size_t at = command.find(kPlace); at != std::string::npos)
    command.replace(at, kPlace.size(), seeds);

  report_ = fmt::format("seed {} failed: {}", kept_trial_.seed, kept_.failure);
  if (!report_.ends_with('\n')) report_ += '\n';
  if (faults_at_first_ > kept_.faults.size())
    report_ += fmt::format("shrunk from {} random faults to {}\n", faults_at_first_, kept_.faults.size());
  size_t lines = 0;
  for (const Timeline::Event& event : kept_.timeline.events) {
    if (event.kind == "fault" && ++lines <= kFaultLinesMax)
      report_ += "  " + kept_.timeline.line(event) + "\n";
  }
  if (lines > kFaultLinesMax) report_ += fmt::format("  and {} more faults\n", lines - kFaultLinesMax);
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
