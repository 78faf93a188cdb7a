// The plug-in `mirror`: copies of other clusters' data. README.md is its guide.
#include <sodium.h>

#include "layers/mirror/command.hpp"
#include "layers/mirror/definitions.hpp"
#include "layers/mirror/ending.hpp"
#include "layers/mirror/report.hpp"
#include "layers/mirror/runner.hpp"
#include "layers/support/basics.hpp"

namespace mirror {
namespace {

constexpr size_t kClustersMax = 1000;

class Mirrors {
 public:
  explicit Mirrors(aspen::PluginCall& start)
      : catalog_{start.node, start.claim_prefix(start.setting("prefix")), start.setting("docs")} {
    if (sodium_init() < 0) throw Error(Code::kInternal, "libsodium cannot start");
  }

  using Handler = Json (*)(const Catalog&, const Json&);
  static auto method(Handler handler) {
    return [handler](Mirrors& self, aspen::PluginCall& call) {
      return layers::json_reply(handler(self.catalog_.until(call.stop_token()), layers::request_of(call)));
    };
  }

  void run(aspen::PluginCall& call) const {
    const Json request = layers::request_of(call);
    run_mirrors(catalog_.until(call.stop_token()), call, layers::field(request, "serve", true),
                layers::field(request, "pull", true));
  }

 private:
  const Catalog catalog_;
};

Json add_method(const Catalog& catalog, const Json& request) {
  add_mirror(catalog, request);
  return catalog.definition(text(request, "name"));
}

Json resume_method(const Catalog& catalog, const Json& request) {
  resume_mirror(catalog, request);
  return catalog.definition(text(request, "name"));
}

Json remove_method(const Catalog& catalog, const Json& request) {
  return remove_mirror(catalog, text(request, "name"));
}

Json promote_method(const Catalog& catalog, const Json& request) {
  return promote_mirror(catalog, text(request, "name"), layers::field(request, "force", false));
}

Json ticket_method(const Catalog& catalog, const Json& request) {
  return {{"ticket", make_ticket(catalog, request)}};
}

Duration lag_max_of(const Json& request) {
  return 1ms * layers::field<uint32_t>(request, "lag_max_ms", kLagMax / 1ms);
}

Json list_method(const Catalog& catalog, const Json& request) {
  Json mirrors = Json::array();
  for (const Report& each : report_all(catalog)) mirrors.push_back(each.json(lag_max_of(request)));
  return {{"mirrors", mirrors}};
}

Json health_method(const Catalog& catalog, const Json& request) {
  Strings problems;
  for (const Report& each : report_all(catalog)) {
    if (string problem = each.problem(lag_max_of(request)); !problem.empty())
      problems.push_back(std::move(problem));
  }
  return {{"problems", problems}};
}

Json wait_method(const Catalog& catalog, const Json& request) {
  const int64_t began_ms = layers::unix_ms();
  for (;; rest(200ms, catalog.stop)) {
    const Definition definition = catalog.definition(text(request, "name"));
    const Report report(definition, catalog.status(definition.name), layers::unix_ms());
    const bool stopped = report.status.state == "stopped";
    if (stopped || report.status.synced_ms >= began_ms) return report.json(kLagMax);
  }
}

Json id_method(const Catalog& catalog, const Json& request) {
  const bool renew = layers::field(request, "renew", false);
  const std::optional<aspen::Entry> row = catalog.get(catalog.prefix + "config/id");
  return {{"id", row && !renew ? row->value : catalog.identity(renew).id()}};
}

Json clusters_method(const Catalog& catalog, const Json&) {
  Json clusters = Json::array();
  const string rows = catalog.cluster_key("");
  for (const aspen::Entry& row : catalog.node.kv_scan({.prefix = rows}))
    clusters.push_back({{"id", row.key.substr(rows.size())}, {"standing", row.value}});
  return {{"clusters", clusters}};
}

Json set_standing(const Catalog& catalog, const Json& request, const string& standing) {
  const string id = cluster_id(text(request, "id")), key = catalog.cluster_key(id);
  if (!standing.empty() && !catalog.get(key) &&
      clusters_method(catalog, {}).at("clusters").size() >= kClustersMax)
    throw Error(Code::kLimitExceeded,
                "1,000 clusters are trusted or blocked; drop some with `aspen mirror forget`");
  catalog.wait(standing.empty() ? catalog.node.kv_delete(key) : catalog.node.kv_put(key, standing));
  return {{"id", id}, {"standing", standing}};
}

aspen::Plugin<Mirrors> describe_plugin() {
  const auto trust = [](const Catalog& catalog, const Json& request) {
    return set_standing(catalog, request, "trusted");
  };
  const auto block = [](const Catalog& catalog, const Json& request) {
    return set_standing(catalog, request, "blocked");
  };
  const auto forget = [](const Catalog& catalog, const Json& request) {
    return set_standing(catalog, request, "");
  };
  return aspen::Plugin<Mirrors>("mirror", "1.0.0", "mirror data from other clusters")
      .setting("prefix", "mirror/", "where the keys are")
      .setting("docs", "docs/", "the prefix of the documents layer")
      .method("add", Mirrors::method(add_method), "define a mirror")
      .method("resume", Mirrors::method(resume_method), "restart a mirror, with a new ticket or origin")
      .method("remove", Mirrors::method(remove_method), "end a mirror, and keep its data")
      .method("promote", Mirrors::method(promote_method), "make a mirror's copy the origin")
      .method("list", Mirrors::method(list_method), "the mirrors, with their lag and last contact")
      .method("health", Mirrors::method(health_method), "the mirrors' problems")
      .method("wait", Mirrors::method(wait_method), "wait until a mirror has caught up or stopped")
      .method("ticket", Mirrors::method(ticket_method), "make a ticket for another cluster's mirrors")
      .method("id", Mirrors::method(id_method), "this cluster's id")
      .method("trust", Mirrors::method(trust), "accept a cluster as an origin")
      .method("block", Mirrors::method(block), "exchange nothing with a cluster")
      .method("forget", Mirrors::method(forget), "neither trust nor block a cluster")
      .method("clusters", Mirrors::method(clusters_method), "the trusted and blocked clusters")
      .stream("run", &Mirrors::run, "serve and pull mirrors until cancelled")
      .metric("mirrors", "mirrors of the cluster")
      .metric("problems", "mirrors that `aspen mirror health` reports")
      .metric("lag_max_ns", "the greatest lag of a mirror")
      .metric("last_contact_max_ns", "the longest time since a mirror heard from its source")
      .metric("feeds", "mirrors of other clusters that this node serves")
      .command("mirror", mirror_command, "mirror data from other clusters");
}

}  // namespace
}  // namespace mirror

ASPEN_PLUGIN(mirror::describe_plugin())
