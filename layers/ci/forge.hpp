// The calls to the plug-in `forge`, for one repository. They fail with kNotFound once it has been deleted.
#pragma once

#include "layers/ci/run.hpp"

namespace ci {

class Forge {
 public:
  Forge(aspen::Node node, const Run& run, std::stop_token stop)
      : node_(std::move(node)), run_(run), stop_(std::move(stop)) {}

  // Starts a call, so that several can overlap.
  aspen::Op<aspen::PluginBody> start(const string& method, Json request = Json::object()) const {
    request["repo"] = run_.repo;
    request["repo_id"] = run_.repo_id;
    return node_.plugin_call("forge." + method, layers::json_text(request), true, {.timeout = 1h});
  }
  Json reply(const aspen::Op<aspen::PluginBody>& call) const { return Json::parse(call.get(stop_).data); }
  Json call(const string& method, Json request) const { return reply(start(method, std::move(request))); }
  // For the run of a patch: whether its commit has a maintainer's approval now.
  bool is_reviewed() const {
    return call("reviewed", {{"patch", run_.patch}, {"commit", run_.commit}}).at("reviewed");
  }
  // Patterns of full refs.
  static Strings protected_refs(const Json& repo) {
    Strings patterns = layers::field<Strings>(repo, "protected");
    for (string& name : patterns) {
      if (!name.starts_with("refs/tags/")) name.insert(0, "refs/heads/");
    }
    return patterns;
  }

 private:
  const aspen::Node node_;
  const Run& run_;
  const std::stop_token stop_;
};

}  // namespace ci
