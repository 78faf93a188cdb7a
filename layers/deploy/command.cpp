#include "layers/deploy/command.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <iostream>

#include "layers/deploy/launcher.hpp"
#include "layers/support/cli.hpp"
#include "layers/support/text.hpp"

namespace deploy {
namespace {

constexpr const char* kExamples =
    R"(A target is a set of hosts that run one program. The target `members` is the cluster itself.

Examples:
  aspen deploy keygen release.key
  aspen deploy launch shop --state /var/lib/shop --trust release.key.pub -- ./server --port 8080
  aspen deploy launch members --state /var/lib/aspen/deploy --trust release.key.pub -- --config aspen.toml
  aspen deploy start shop shop.tar --key release.key --label 1.4
  aspen deploy restart shop)";

constexpr const char* kTargetHelp = "the name of a program's hosts, or `members`";
constexpr size_t kKeyFileBytesMax = 64 << 10, kMemoryBytesMin = 16 << 20;
constexpr Milliseconds kFollowPause(100), kSilenceMax(120'000), kConfirmTime(15'000);
constexpr aspen::Duration kNotGiven = aspen::Duration::min();

// Calls `take` with each part of the file, and returns its size and digest.
Release read_archive(const std::string& path, const std::function<void(std::string_view)>& take = {}) {
  const layers::Fd file = open_file(path, O_RDONLY | O_NONBLOCK);
  if (!fs::is_regular_file(path))
    throw aspen::UsageError(path + " is not a file; pack a folder with `tar -C FOLDER -cf release.tar .`");
  if (fs::file_size(path) == 0 || fs::file_size(path) > kArchiveBytesMax)
    throw aspen::UsageError(path + " is empty, or larger than 4 GiB");
  Release release;
  Sha256 hash;
  std::string buffer(kArchivePartBytes, '\0');
  while (const ssize_t count = read(file.get(), buffer.data(), buffer.size())) {
    if (count < 0) throw_io("read", path);
    const std::string_view part(buffer.data(), static_cast<size_t>(count));
    hash.add(part);
    release.size += part.size();
    if (take) take(part);
  }
  release.digest = hash.finish();
  return release;
}

class DeployCommand {
 public:
  explicit DeployCommand(aspen::PluginCommand& command)
      : command_(command), cli_(command, "roll signed releases over members and programs", kExamples) {
    const auto prefix = command.settings.find("prefix");
    launch_.prefix = prefix == command.settings.end() ? kDefaultPrefix : prefix->second;
  }

  int run() {
    declare_releases();
    declare_hosts();
    try {
      return cli_.run();
    } catch (const aspen::BadRequest& error) {
      throw aspen::UsageError(error.what());
    }
  }

 private:
  void declare_releases() {
    cli_.command("keygen", "write a signing key to FILE, and its public key to FILE.pub",
                 [this] { return keygen(); })
        .argument("FILE", key_, "a new file");
    auto signing =
        cli_.command("sign", "write ARCHIVE.sig; it needs no cluster", [this] { return sign_file(); });
    auto starting = cli_.command("start", "roll a release out, and wait until every host runs it",
                                 [this] { return start(); });
    for (auto* each : {&signing, &starting}) {
      each->argument("TARGET", launch_.target, kTargetHelp)
          .argument("ARCHIVE", archive_, "a tar file, which may be compressed")
          .option("--label", "TEXT", label_, "a name for people, such as a version")
          .flag("--same-format", same_format_, "never empty a member to go back from this release")
          .option("--key", "FILE", key_, "sign with this secret key");
    }
    signing.required();
    starting.duration("--healthy-within", healthy_within_, "for the new release on each host (default: 2m)")
        .duration("--stable", stable_, "for which it must then stay healthy (default: 10s)")
        .duration("--grace", grace_, "from SIGTERM to SIGKILL (default: 30s)")
        .duration("--deadline", deadline_,
                  "for fetching, waiting for other hosts and going back (default: 2m)")
        .flag("--allow-downtime", allow_downtime_, "accept a cluster of fewer than three voters")
        .flag("--detach", detach_, "do not wait")
        .footer("Without --key it reads ARCHIVE.sig. If the command is interrupted, the rollout continues.");
    cli_.command("restart", "restart the hosts one at a time, on the release that they run",
                 [this] { return restart(); })
        .argument("TARGET", launch_.target, kTargetHelp)
        .duration("--healthy-within", healthy_within_, "for the program on each host")
        .duration("--stable", stable_, "for which it must then stay healthy")
        .duration("--grace", grace_, "from SIGTERM to SIGKILL")
        .duration("--deadline", deadline_, "for waiting for other hosts")
        .flag("--allow-downtime", allow_downtime_, "accept a cluster of fewer than three voters")
        .flag("--detach", detach_, "do not wait")
        .footer("The time limits default to those of the last rollout.");
    cli_.command("wait", "follow the newest rollout to its end", [this] { return wait(); })
        .argument("TARGET", launch_.target, kTargetHelp);
    cli_.command("revert", "stop a rollout, or undo the last one", [this] { return revert(); })
        .argument("TARGET", launch_.target, kTargetHelp)
        .flag("--detach", detach_, "do not wait");
  }

  void declare_hosts() {
    cli_.command("status", "show what each host runs", [this] { return status(); })
        .optional("TARGET", launch_.target, "default: all");
    cli_.command("history", "list the last rollouts", [this] { return history(); })
        .argument("TARGET", launch_.target, kTargetHelp);
    cli_.command("remove", "delete a target's rollouts and releases; its hosts keep running",
                 [this] { return target().remove(), 0; })
        .argument("TARGET", launch_.target, kTargetHelp);
    cli_.command("launch", "run a member or a program as a host of TARGET", [this] { return launch(); })
        .argument("TARGET", launch_.target, kTargetHelp)
        .rest("COMMAND", launch_.command, "after --: the program, or for members the options of `aspen node`")
        .option("--state", "DIR", launch_.state, "where it keeps releases")
        .required()
        .option("--trust", "FILE", launch_.trust, "the public keys whose releases it runs")
        .required()
        .option("--name", "NAME", launch_.name, "default: the machine's, with a random suffix")
        .size("--memory", launch_.memory_bytes,
              "that the program's processes use together (default: no limit)")
        .option("--check", "COMMAND", launch_.check, "a shell command that succeeds while the program works");
  }

  Target target() const {
    check_name("target", launch_.target);
    return {command_.load(), launch_.prefix, launch_.target, command_.timeout};
  }

  int keygen() const {
    const KeyPair pair = generate_key();
    if (fs::exists(key_) || fs::exists(key_ + ".pub"))
      throw aspen::Error(aspen::Code::kAlreadyExists, key_ + " or its .pub exists; choose another name");
    const layers::Fd file = open_file(key_, O_WRONLY | O_CREAT | O_EXCL);
    if (!layers::write_all(file.get(), pair.secret + "\n") || fsync(file.get()) != 0) throw_io("write", key_);
    replace_file(key_ + ".pub", pair.key + "\n", 0644);
    std::cout << (cli_.json() ? layers::json_text({{"key", pair.key}}) : pair.key) << '\n';
    return 0;
  }

  Release signed_now() const {
    Release release = read_archive(archive_);
    release.target = launch_.target;
    release.label = label_;
    release.same_format = same_format_;
    sign(release, layers::read_file(key_, kKeyFileBytesMax));
    return release;
  }

  Release signed_before() const {
    const std::string path = archive_ + ".sig";
    if (!label_.empty() || same_format_)
      throw aspen::UsageError("--label and --same-format are signed, so they need --key");
    const std::string digest = read_archive(archive_).digest;
    if (!fs::exists(path)) {
      throw aspen::Error(aspen::Code::kPermissionDenied,
                         archive_ + " is not signed; pass --key, or write its .sig with `aspen deploy sign`");
    }
    Release release;
    try {
      release = layers::parse_json(layers::decode_text_file(layers::read_file(path, kKeyFileBytesMax)));
    } catch (const aspen::BadRequest& error) {
      throw aspen::UsageError(path + " is not a signature: " + error.what());
    }
    verify(release, launch_.target);
    if (release.digest == digest) return release;
    throw aspen::Error(aspen::Code::kPermissionDenied, archive_ + " has changed since it was signed");
  }

  int sign_file() const {
    const Release release = signed_now();
    replace_file(archive_ + ".sig", layers::json_text(release) + "\n", 0644);
    std::cout << (cli_.json() ? layers::json_text(release) : release.digest) << '\n';
    return 0;
  }

  Limits given_limits(const Limits& usual) const {
    const auto ms = [](aspen::Duration time, int64_t fallback) {
      return time == kNotGiven ? fallback : time / Milliseconds(1);
    };
    return {ms(healthy_within_, usual.healthy_within_ms), ms(stable_, usual.stable_ms),
            ms(grace_, usual.grace_ms), ms(deadline_, usual.deadline_ms)};
  }

  int start() const {
    const Limits limits = given_limits({});
    limits.check();
    Release release = key_.empty() ? signed_before() : signed_now();
    const Target hosts = target();
    hosts.plan(allow_downtime_);  // fails before the upload
    const aspen::BlobWriter blob =
        hosts.node().blob_create({.pin = hosts.upload_pin(), .ttl = std::chrono::hours(1)}).get();
    if (read_archive(archive_, [&](std::string_view part) { blob.write(part).get(); }).digest !=
        release.digest)
      throw aspen::Error(aspen::Code::kInvalidArgument, archive_ + " changed while it was read");
    release.blob = blob.finish().get().digest;
    return follow(hosts, hosts.start(release, limits, allow_downtime_), State::kDeployed);
  }

  int restart() const {
    const Target hosts = target();
    const auto limits_after = [this](const Limits& last) { return given_limits(last); };
    return follow(hosts, hosts.restart(limits_after, allow_downtime_), State::kDeployed);
  }

  int wait() const {
    const Target hosts = target();
    const std::optional<Rollout> rollout = hosts.newest();
    if (!rollout) throw aspen::Error(aspen::Code::kNotFound, "`" + hosts.name() + "` has no rollouts");
    return follow(hosts, *rollout, State::kDeployed);
  }

  int revert() const {
    const Target hosts = target();
    const Rollout rollout = hosts.revert();
    return follow(hosts, rollout, rollout.active() ? State::kReverted : rollout.state);
  }

  // Reads the rollout again, and shows progress on a terminal.
  static void refresh(const Target& hosts, Rollout& rollout, std::string& shown) {
    std::optional<Rollout> found = hosts.newest();
    if (found && found->id != rollout.id) {
      for (const Rollout& each : hosts.history()) found = each.id == rollout.id ? each : found;
    }
    if (!found || found->token != rollout.token)
      throw aspen::Error(aspen::Code::kNotFound, "the rollout was removed");
    rollout = *found;
    hosts.enforce_deadline(rollout);
    const Step* step = rollout.turn();
    if (step == nullptr || isatty(STDERR_FILENO) == 0) return;
    std::string line = word_for(rollout.state) + ": " + step->host + " is " + word_for(step->state);
    for (const Host& host : hosts.hosts()) {
      if (host.name == step->host && !host.problem.empty()) line += "; " + host.problem;
    }
    if (line != std::exchange(shown, line)) std::cerr << layers::display(line, 200) << '\n';
  }

  // The first host whose running process is not of the rollout's release.
  static std::string unconfirmed(const Target& hosts, const Rollout& rollout) {
    const std::vector<Host> all = hosts.hosts();
    for (const Step& step : rollout.steps) {
      const auto host = std::ranges::find(all, step.host, &Host::name);
      if (host == all.end() || host->digest != rollout.release.digest) return step.host;
    }
    return "";
  }

  int follow(const Target& hosts, Rollout rollout, State wanted) const {
    std::string shown, missing;
    for (Clock::time_point heard = Clock::now(); !detach_; std::this_thread::sleep_for(kFollowPause)) {
      try {
        if (rollout.active()) {
          refresh(hosts, rollout, shown);
          heard = Clock::now();
        }
        missing =
            rollout.state == State::kDeployed && !rollout.is_restart() ? unconfirmed(hosts, rollout) : "";
        if (!rollout.active() && (missing.empty() || Clock::now() > heard + kConfirmTime)) break;
      } catch (const aspen::Error& error) {
        const bool may_pass = error.retryable || error.code == aspen::Code::kDeadlineExceeded;
        if (!may_pass || Clock::now() > heard + kSilenceMax) throw;
      }
    }
    const bool good = detach_ || (rollout.state == wanted && missing.empty());
    std::string line = summary(hosts.name(), rollout);
    if (!missing.empty()) line += ", but " + layers::display(missing) + " does not run it now";
    if (cli_.json()) layers::print_json(rollout);
    if (!good) std::cerr << "error: " << line << '\n';
    if (good && !cli_.json()) std::cout << line << '\n';
    if (hosts.name() == kMembers && rollout.state == State::kDeployed && !cli_.json()) mention_hold(hosts);
    return good ? 0 : 1;
  }

  static void mention_hold(const Target& hosts) {
    if (const auto upgrade = hosts.node().upgrade_status().result(); upgrade && upgrade.value().held)
      log_line("the upgrade is held, so that `revert` works; end that with `aspen upgrade finish`");
  }

  static std::string summary(const std::string& target, const Rollout& rollout) {
    const std::string& label = rollout.release.label;
    const bool restarted = rollout.is_restart() && rollout.state == State::kDeployed;
    return layers::display(
        target + (rollout.is_restart() ? ": restart " : ": rollout ") + std::to_string(rollout.id) + " of " +
        (label.empty() ? rollout.release.name() : label) +
        (rollout.state == State::kFailed ? " has " : " is ") +
        (restarted ? "done" : word_for(rollout.state)) + (rollout.cause.empty() ? "" : ": " + rollout.cause));
  }

  int status() const {
    const Json request = launch_.target.empty() ? Json::object() : Json{{"target", launch_.target}};
    const Json reply = layers::parse_json(
        command_.load().plugin_call("deploy.status", layers::json_text(request), true).get().data);
    if (cli_.json()) return layers::print_json(reply), 0;
    std::vector<aspen::Strings> rows;
    std::string summaries;
    for (const Json& each : reply.at("targets")) {
      const Rollout rollout = each.at("rollout").is_null() ? Rollout() : each.at("rollout").get<Rollout>();
      if (rollout.id != 0) summaries += summary(each.at("name"), rollout) + "\n";
      for (const Host& host : each.at("hosts").get<std::vector<Host>>()) {
        std::string release = host.digest.empty() ? "-" : host.digest.substr(0, 12);
        for (const Release* known : {&rollout.previous, &rollout.release}) {
          if (*known && known->digest == host.digest) release = known->name();
        }
        const Step* step = rollout.active() ? rollout.step_of(host.name) : nullptr;
        rows.push_back({each.at("name"), host.name, release, host.healthy ? "yes" : "no",
                        step != nullptr ? word_for(step->state) : "-", host.problem});
      }
    }
    layers::print_table({"target", "host", "release", "healthy", "step", "problem"}, rows);
    std::cout << summaries;
    return 0;
  }

  int history() const {
    const std::vector<Rollout> all = target().history();
    if (cli_.json()) return layers::print_json({{"rollouts", all}}), 0;
    std::vector<aspen::Strings> rows;
    for (const Rollout& each : all) {
      const std::string release = each.release.name() + (each.is_restart() ? " (restart)" : "");
      rows.push_back({std::to_string(each.id), release, word_for(each.state), each.cause});
    }
    layers::print_table({"id", "release", "state", "cause"}, rows);
    return 0;
  }

  int launch() {
    check_name("target", launch_.target);
    if (!launch_.name.empty()) check_name("host", launch_.name);
    parse_keys(layers::read_file(launch_.trust, kKeyFileBytesMax), launch_.trust);
    if (launch_.target == kMembers && !launch_.check.empty())
      throw aspen::UsageError("members take no --check; the launcher runs `aspen health --strict`");
    if (launch_.target != kMembers && launch_.command.empty())
      throw aspen::UsageError("name the program after --, as in `-- ./server`");
    if (launch_.memory_bytes != 0 && launch_.memory_bytes < kMemoryBytesMin)
      throw aspen::UsageError("--memory must be 0, or at least 16MiB");
    const aspen::Interrupt interrupt;
    Launcher(launch_, command_, interrupt.stop_token()).run();
    return 0;
  }

  aspen::PluginCommand& command_;
  layers::Cli cli_;
  LaunchOptions launch_;
  std::string archive_, key_, label_;
  bool same_format_ = false, allow_downtime_ = false, detach_ = false;
  aspen::Duration healthy_within_ = kNotGiven, stable_ = kNotGiven, grace_ = kNotGiven, deadline_ = kNotGiven;
};

}  // namespace

int run_command(aspen::PluginCommand& command) {
  return DeployCommand(command).run();
}

}  // namespace deploy
