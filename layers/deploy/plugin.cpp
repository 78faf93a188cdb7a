// The plug-in's methods. README.md is the guide.
#include "layers/deploy/command.hpp"
#include "layers/deploy/target.hpp"

namespace deploy {
namespace {

class Deployments {
 public:
  explicit Deployments(aspen::PluginCall& start) : prefix_(start.claim_prefix(start.setting("prefix"))) {}

  aspen::Body status(aspen::PluginCall& call) const {
    const auto name = layers::field<std::string>(layers::request_of(call), "target", "");
    Json targets = Json::array();
    for (const std::string& each : name.empty() ? Target::names(call.node, prefix_) : aspen::Strings{name})
      targets.push_back(Target(call.node, prefix_, each, call.timeout).status());
    return layers::json_reply({{"targets", targets}});
  }

  aspen::Body history(aspen::PluginCall& call) const {
    return layers::json_reply({{"rollouts", target_of(call).history()}});
  }

  aspen::Body start(aspen::PluginCall& call) const {
    const Json request = layers::request_of(call);
    auto release = layers::field<Release>(request, "signature");
    release.blob = layers::field<std::string>(request, "blob");
    return layers::json_reply(target_of(call).start(release, limits_of(request, {}),
                                                    layers::field(request, "allow_downtime", false)));
  }

  aspen::Body restart(aspen::PluginCall& call) const {
    const Json request = layers::request_of(call);
    return layers::json_reply(
        target_of(call).restart([&](const Limits& last) { return limits_of(request, last); },
                                layers::field(request, "allow_downtime", false)));
  }

  aspen::Body revert(aspen::PluginCall& call) const { return layers::json_reply(target_of(call).revert()); }

 private:
  static Limits limits_of(const Json& request, const Limits& usual) {
    return {layers::field(request, "healthy_within_ms", usual.healthy_within_ms),
            layers::field(request, "stable_ms", usual.stable_ms),
            layers::field(request, "grace_ms", usual.grace_ms),
            layers::field(request, "deadline_ms", usual.deadline_ms)};
  }

  Target target_of(aspen::PluginCall& call) const {
    return {call.node, prefix_, layers::field<std::string>(layers::request_of(call), "target"), call.timeout};
  }

  const std::string prefix_;
};

}  // namespace
}  // namespace deploy

ASPEN_PLUGIN(aspen::Plugin<deploy::Deployments>("deploy", "1.0.0",
                                                "roll signed releases over members and programs")
                 .setting("prefix", deploy::kDefaultPrefix, "where the keys are")
                 .method("status", &deploy::Deployments::status,
                         "the hosts and newest rollout of each target")
                 .method("history", &deploy::Deployments::history, "a target's last rollouts")
                 .method("start", &deploy::Deployments::start, "start a rollout of a signed blob")
                 .method("restart", &deploy::Deployments::restart, "restart the hosts, one at a time")
                 .method("revert", &deploy::Deployments::revert, "stop a rollout, or undo the last one")
                 .command("deploy", deploy::run_command, "roll signed releases over members and programs"))
