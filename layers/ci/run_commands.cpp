// The commands that look at runs and change them.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <iostream>

#include "layers/ci/artifacts.hpp"
#include "layers/ci/commands.hpp"
#include "layers/ci/purge.hpp"
#include "layers/ci/verdict.hpp"
#include "layers/support/basics.hpp"
#include "layers/support/defaults.hpp"

namespace ci {
namespace {

// A longer line is broken, so that a log without line ends can be followed too.
constexpr size_t kPrintedLineBytesMax = 16 << 10;

string time_taken(int64_t from_ms, int64_t to_ms) {
  if (from_ms == 0) return "";
  const int64_t tenths = std::max<int64_t>((to_ms == 0 ? layers::unix_ms() : to_ms) - from_ms, 0) / 100;
  if (tenths < 600) return std::to_string(tenths / 10) + "." + std::to_string(tenths % 10) + "s";
  return std::to_string(tenths / 600) + "m" + std::to_string(tenths / 10 % 60) + "s";
}

string short_ref(const Run& run) {
  if (!run.patch.empty()) return "patch " + run.patch.substr(0, 10);
  return run.ref.starts_with("refs/heads/") ? run.ref.substr(11) : run.ref;
}

// Drops colours and the carriage return of a line end, and escapes all other control characters but tabs.
string plain_line(string_view line) {
  if (line.ends_with('\r')) line.remove_suffix(1);
  string shown, piece;
  for (size_t at = 0; at < line.size(); ++at) {
    const size_t end =
        line.substr(at).starts_with("\x1b[") ? line.find_first_not_of("0123456789;", at + 2) : line.npos;
    if (end != line.npos && (line[end] == 'm' || line[end] == 'K')) {
      at = end;
    } else if (line[at] == '\t') {
      shown += layers::display(std::exchange(piece, {})) + "\t";
    } else {
      piece += line[at];
    }
  }
  return shown + layers::display(piece);
}

class RunCommands {
 public:
  RunCommands(layers::Cli& cli, aspen::PluginCommand& command) : cli_(cli), command_(command) {
    const string commit_help = "the commit's id, or at least 7 digits of it";
    add("list", "list a repository's runs, newest first", &RunCommands::list)
        .option("--commit", "ID", query_.commit, commit_help)
        .count("--before", query_.before, "only runs with lower numbers")
        .count("--limit", query_.limit, "how many, up to 200 (20)");
    add("show", "show a run's steps and artifacts", &RunCommands::show)
        .optional("RUN", run_, "its number (the newest)");
    add("wait", "wait for a run, or all runs of a commit; exits with 3 unless they passed",
        &RunCommands::wait)
        .optional("RUN", run_, "its number (all runs of the newest commit)")
        .option("--commit", "ID", query_.commit, commit_help);
    add("logs", "print a run's logs", &RunCommands::logs)
        .optional("RUN", run_, "its number (the newest)")
        .option("--step", "NAME", step_, "only this step's latest attempt, without a heading")
        .flag("-f,--follow", follow_, "go on until the run or the step has ended")
        .flag("--raw", raw_, "keep colours and other control characters");
    add("artifact", "download a file of a step, or a folder as a tar archive", &RunCommands::artifact)
        .argument("RUN", run_, "its number")
        .argument("STEP", step_, "the step that made it")
        .argument("PATH", path_, "its path in the checkout")
        .optional("FILE", file_, "where to write it (standard output)");
    add("cancel", "stop a run", &RunCommands::cancel).argument("RUN", run_, "its number");
    add("retry", "run the steps that did not pass again", &RunCommands::retry)
        .argument("RUN", run_, "its number");
    add("remove", "delete a run, with its logs and artifacts", &RunCommands::remove)
        .argument("RUN", run_, "its number");
    add("purge", "delete the runs, cache and secrets that a deleted repository has left",
        &RunCommands::purge_all);
  }

 private:
  layers::Cli::Command add(const string& name, const string& summary,
                           int (RunCommands::*action)(const Ledger&)) {
    const auto run = [this, action] {
      if (!run_.empty() && (number_ = layers::parse_count(run_)) == 0)
        throw aspen::UsageError("runs are numbered from 1");
      return (this->*action)(Ledger(command_.load(), prefix_of(command_), repo_));
    };
    return cli_.command(name, summary, run).argument("REPO", repo_, "the repository");
  }

  int list(const Ledger& ledger) {
    const RunPage page = ledger.list(query_);
    Json runs = Json::array();
    std::vector<Strings> rows;
    for (const Run& run : page.runs) {
      runs.push_back(json_of(run));
      rows.push_back({std::to_string(run.run), run.state, short_ref(run), run.commit.substr(0, 10),
                      time_taken(run.created_ms, run.finished_ms), run.subject});
    }
    cli_.json() ? layers::print_json({{"runs", runs}, {"more", page.more}})
                : layers::print_table({"RUN", "STATE", "REF", "COMMIT", "TIME", "SUBJECT"}, rows);
    return 0;
  }

  // The run's state, and what went wrong.
  int summarise(const Run& run) const {
    if (cli_.json()) return layers::print_json(json_of(run)), 0;
    print_lines(run.title() + (run.ended() && run.state != "cancelled" ? " " : " is ") + run.state);
    print_lines(run.error, "  ");
    for (const StepState& step : run.steps) {
      if (!step.error.empty()) print_lines(step.name + ": " + step.error, "  ");
    }
    return 0;
  }

  int show(const Ledger& ledger) {
    const Run run = ledger.get(number_);
    summarise(run);
    if (cli_.json()) return 0;
    print_lines(short_ref(run) + " " + run.commit + (run.trusted ? " (trusted): " : " (not trusted): ") +
                run.subject);
    std::vector<Strings> steps, files;
    for (const StepState& step : run.steps) {
      steps.push_back({step.name, step.executor, step.state, std::to_string(step.attempt),
                       time_taken(step.started_ms, step.finished_ms)});
      for (const Artifact& each : step.artifacts)
        files.push_back({step.name, each.path, std::to_string(each.size)});
      for (const string& output : step.outputs) files.push_back({step.name, output, ""});
    }
    if (!steps.empty()) layers::print_table({"STEP", "EXECUTOR", "STATE", "ATTEMPTS", "TIME"}, steps);
    if (!files.empty()) layers::print_table({"STEP", "RESULT", "BYTES"}, files);
    return 0;
  }

  int wait(const Ledger& ledger) {
    if (number_ != 0 && !query_.commit.empty())
      throw aspen::UsageError("give a run's number or --commit, not both");
    const Run run = await_verdict(ledger, {number_, query_.commit, command_.timeout, warn}, {});
    summarise(run);
    return run.state == "passed" ? 0 : layers::kExitNo;
  }

  void print_log(const Ledger& ledger, const string& step, uint32_t attempt, const Changes* changes) const {
    string pending;
    for (uint64_t offset = 0;;) {
      const LogPart part = ledger.log(number_, step, attempt, offset);
      offset += part.bytes.size();
      pending += part.bytes;
      const bool last = part.done || (part.bytes.empty() && changes == nullptr);
      const size_t lines = pending.rfind('\n') + 1;
      const bool all = last || raw_ || pending.size() - lines > kPrintedLineBytesMax;
      const string text = pending.substr(0, all ? pending.size() : lines);
      pending.erase(0, text.size());
      if (cli_.json()) {
        if (!text.empty()) layers::print_json({{"step", step}, {"attempt", attempt}, {"text", text}});
      } else {
        raw_ ? void(std::cout << text << std::flush) : print_lines(text);
      }
      if (last) return;
      if (part.bytes.empty()) changes->wait(Clock::now() + 5s, {});
    }
  }

  int logs(const Ledger& ledger) {
    Run run = ledger.get(number_);
    number_ = run.run;
    std::optional<Changes> changes;
    if (follow_) changes.emplace(ledger.node, ledger.logs(number_));
    if (!cli_.json()) print_lines(run.error);
    std::map<string, uint32_t> printed;  // the last attempt, by step
    if (!step_.empty()) printed[step_] = std::max(run.step(step_).attempt, 1U) - 1;
    for (;; run = ledger.get(number_)) {
      const auto next = std::ranges::find_if(run.steps, [&](const StepState& step) {
        return (step_.empty() || step.name == step_) && printed[step.name] < step.attempt;
      });
      if (next == run.steps.end()) {
        if (!follow_ || (step_.empty() ? run.ended() : run.step(step_).ended())) return 0;
        changes->wait(Clock::now() + 5s, {});
        continue;
      }
      const uint32_t attempt = ++printed[next->name];
      if (step_.empty() && !cli_.json())
        print_lines("== " + next->name + (attempt > 1 ? ", attempt " + std::to_string(attempt) : ""));
      print_log(ledger, next->name, attempt, changes ? &*changes : nullptr);
    }
  }

  int artifact(const Ledger& ledger) {
    const Download download(ledger, number_, step_, path_, {});
    if (!download.passed())
      warn("the step " + step_ + " has not passed, so its files may be incomplete" +
           layers::release_hint("refused them"));
    // A regular file appears only when it is complete.
    struct stat existing = {};
    const bool direct = file_.empty() || (stat(file_.c_str(), &existing) == 0 && !S_ISREG(existing.st_mode));
    const string target = file_.empty() ? "standard output"
                          : direct      ? file_
                                        : file_ + ".part" + std::to_string(getpid());
    const layers::Fd fd(file_.empty() ? dup(STDOUT_FILENO)
                                      : open(target.c_str(), O_WRONLY | (direct ? 0 : O_CREAT | O_EXCL),
                                             download.executable() ? 0777 : 0666));
    if (!fd) fail_with_errno("cannot write " + file_);
    try {
      const auto write = [&](string_view bytes) {
        if (!layers::write_all(fd.get(), bytes)) fail_with_errno("cannot write " + target);
      };
      download.read(write);
      if (!direct && rename(target.c_str(), file_.c_str()) != 0) fail_with_errno("cannot write " + file_);
    } catch (const Error&) {
      if (!direct) unlink(target.c_str());
      throw;
    }
    return 0;
  }

  int cancel(const Ledger& ledger) { return summarise(ledger.cancel(number_)); }
  int retry(const Ledger& ledger) { return summarise(ledger.retry(number_)); }
  int remove(const Ledger& ledger) {
    ledger.remove(number_);
    cli_.json() ? layers::print_json(Json::object())
                : print_lines("run " + std::to_string(number_) + " of " + repo_ + " is removed");
    return 0;
  }

  int purge_all(const Ledger& ledger) {
    const Strings secrets = purge(ledger, ledger.forge_prefix());
    if (cli_.json()) return layers::print_json({{"secrets", secrets}}), 0;
    print_lines(repo_ + " has no runs left");
    for (const string& secret : secrets) print_lines("its secret " + secret + " is deleted");
    return 0;
  }

  layers::Cli& cli_;
  aspen::PluginCommand& command_;
  string repo_, run_, step_, path_, file_;
  uint64_t number_ = 0;
  RunQuery query_;
  bool follow_ = false, raw_ = false;
};

}  // namespace

void print_lines(string_view text, const string& indent) {
  while (!text.empty()) {
    const string_view line = text.substr(0, text.find('\n'));
    std::cout << indent << plain_line(line) << '\n';
    text.remove_prefix(std::min(text.size(), line.size() + 1));
  }
  std::cout.flush();
}

std::shared_ptr<void> add_run_commands(layers::Cli& cli, aspen::PluginCommand& command) {
  return std::make_shared<RunCommands>(cli, command);
}

}  // namespace ci
