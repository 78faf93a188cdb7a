// The plug-in: methods that read and change runs, and the command `aspen ci`. README.md is the guide.
#include "layers/ci/artifacts.hpp"
#include "layers/ci/commands.hpp"
#include "layers/ci/purge.hpp"
#include "layers/ci/verdict.hpp"

namespace ci {
namespace {

constexpr uint32_t kKeyFormat = 1;
constexpr uint32_t kLogWaitMsMax = 30'000;

// Without a character that the next part completes.
size_t whole_characters(string_view bytes) {
  for (size_t back = 1; back <= std::min<size_t>(3, bytes.size()); ++back) {
    const int ones = std::countl_one(static_cast<uint8_t>(bytes[bytes.size() - back]));
    if (ones != 1) return ones > static_cast<int>(back) && ones <= 4 ? bytes.size() - back : bytes.size();
  }
  return bytes.size();
}

struct Request {
  Request(aspen::PluginCall& of, const string& prefix)
      : call(of), body(layers::request_of(of)), ledger(of.node, prefix, text("repo")) {}

  string text(const string& name) const { return layers::field<string>(body, name); }
  uint64_t run() const {
    const auto number = layers::field<uint64_t>(body, "run");
    if (number == 0) throw aspen::BadRequest("runs are numbered from 1", aspen::Applied::kNo);
    return number;
  }

  aspen::PluginCall& call;
  const Json body;
  const Ledger ledger;
};

Json list_runs(const Request& request) {
  const RunPage page = request.ledger.list(
      {layers::field<string>(request.body, "commit", ""), layers::field<uint64_t>(request.body, "before", 0),
       layers::field<uint64_t>(request.body, "limit", RunQuery().limit)});
  Json runs = Json::array();
  for (const Run& run : page.runs) runs.push_back(json_of(run));
  return {{"runs", runs}, {"more", page.more}};
}

Json wait_for_run(const Request& request) {
  const uint64_t number = request.body.contains("run") ? request.run() : 0;
  const string commit = layers::field<string>(request.body, "commit", "");
  return json_of(await_verdict(request.ledger, {number, commit}, request.call.stop_token()));
}

Json read_log(const Request& request) {
  const auto attempt = layers::field<uint32_t>(request.body, "attempt", 0);
  const auto offset = layers::field<uint64_t>(request.body, "offset", 0);
  const uint32_t wait_ms = std::min(layers::field<uint32_t>(request.body, "wait_ms", 0), kLogWaitMsMax);
  const Clock::time_point deadline = Clock::now() + wait_ms * 1ms;
  std::optional<Changes> changes;
  if (wait_ms > 0) changes.emplace(request.ledger.node, request.ledger.logs(request.run()));
  for (;;) {
    LogPart part = request.ledger.log(request.run(), request.text("step"), attempt, offset);
    if (!part.done) part.bytes.resize(whole_characters(part.bytes));
    if (part.done || !part.bytes.empty() || !changes || !changes->wait(deadline, request.call.stop_token()))
      return {{"text", part.bytes},
              {"offset", offset + part.bytes.size()},
              {"attempt", part.attempt},
              {"done", part.done}};
  }
}

Json remove_run(const Request& request) {
  request.ledger.remove(request.run());
  return Json::object();
}

Json purge_repository(const Request& request) {
  const Ledger& ledger = request.ledger;
  const string id = layers::field<string>(request.body, "repo_id", "");
  const string forge_prefix = layers::field<string>(request.body, "forge_prefix", ledger.forge_prefix());
  if (!id.empty() && id != ledger.repo_id() && !ledger.list({.limit = 1}).runs.empty())
    throw Error(Code::kPermissionDenied, "the runs belong to another repository of that name");
  // If it never had a run, secrets under its name are probably some other program's.
  const bool keeps_secrets =
      layers::field<bool>(request.body, "keep_secrets", false) || (!id.empty() && ledger.newest() == 0);
  return {{"secrets", purge(ledger, forge_prefix, keeps_secrets)}};
}

struct Ci {
  explicit Ci(aspen::PluginCall& start) : prefix(start.claim_prefix(start.setting("prefix"), kKeyFormat)) {}

  void artifact(aspen::PluginCall& call) const {
    const Request request(call, prefix);
    const Download download(request.ledger, request.run(), request.text("step"), request.text("path"),
                            call.stop_token());
    download.read([&](string_view bytes) { call.send(bytes); });
  }

  const string prefix;
};

auto json_method(Json (*function)(const Request&)) {
  return [function](Ci& state, aspen::PluginCall& call) {
    return layers::json_reply(function(Request(call, state.prefix)));
  };
}

int ci_command(aspen::PluginCommand& command) {
  layers::Cli cli(command, "build and test each push",
                  "Examples:\n  aspen ci runner\n  aspen ci wait shop --commit $(git rev-parse HEAD)\n  "
                  "aspen ci logs shop --follow");
  const std::array arguments{add_host_commands(cli, command), add_run_commands(cli, command)};
  return cli.run();
}

aspen::Plugin<Ci> describe_ci() {
  return aspen::Plugin<Ci>("ci", "1.0.0", "pipelines for the forge's pushes")
      .setting("prefix", kDefaultPrefix, "where its keys are")
      .method("list", json_method(list_runs), "a repository's runs, newest first")
      .method("get", json_method([](const Request& r) { return json_of(r.ledger.get(r.run())); }), "one run")
      .method("wait", json_method(wait_for_run), "a run, once it has ended")
      .method("cancel", json_method([](const Request& r) { return json_of(r.ledger.cancel(r.run())); }),
              "stop a run")
      .method("retry", json_method([](const Request& r) { return json_of(r.ledger.retry(r.run())); }),
              "run the steps that did not pass again")
      .method("remove", json_method(remove_run), "delete a run")
      .method("purge", json_method(purge_repository), "delete the runs and secrets of a deleted repository")
      .method("log", json_method(read_log), "a part of a step's log")
      .stream("artifact", &Ci::artifact, "an artifact's bytes; a folder as a tar archive")
      .command("ci", ci_command, "build and test each push");
}

}  // namespace
}  // namespace ci

ASPEN_PLUGIN(ci::describe_ci())
