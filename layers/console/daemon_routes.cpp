// Daemons, actors, their hosts and their supervisors.
#include "layers/console/request.hpp"

namespace console {
namespace {

Json daemon_json(const aspen::DaemonInfo& daemon) {
  return CONSOLE_FIELDS(daemon, name, kind, host, epoch, phase, subscriptions, target, is_volatile, group,
                        exit_reason, parent, version, problem);
}

Json actor_json(const aspen::ActorInfo& actor) {
  return CONSOLE_FIELDS(actor, name, kind, id, host, version, state_bytes, timers, outputs_pending);
}

Json host_json(const aspen::HostInfo& host) {
  return CONSOLE_FIELDS(host, id, state, daemons, problem);
}

Json group_json(const aspen::DaemonGroup& group) {
  return CONSOLE_FIELDS(group, name, kind, size, failure);
}

std::function<bool(const Json&)> on_host(const Request& r) {
  return [host = r.text("host")](const Json& record) { return host.empty() || record["host"] == host; };
}

Json daemons(const Request& r) {
  const auto fetch = [&r](const std::string& after) {
    return json_list(r.wait(r.node.daemon_list(after, {r.timeout})), daemon_json);
  };
  return page_by_name(r, "name", fetch, on_host(r));
}

Json daemon_info(const Request& r) {
  return daemon_json(r.wait(r.node.daemon_get(r.text("name"), {r.timeout})));
}

Json daemon_statistics(const Request& r) {
  const aspen::DaemonStats found = r.wait(r.node.daemon_statistics(r.text("name"), {r.timeout}));
  Json made = CONSOLE_FIELDS(found, position, mailbox, mailbox_bytes, processed, failed, refused, outputs,
                             outputs_pending, timers, log_bytes, state_bytes, quarantined, snapshot_error);
  made["busy_ms"] = milliseconds(found.busy);
  return made;
}

Json migrate(const Request& r) {
  const aspen::Migration done =
      r.wait(r.node.daemon_migrate(r.text("name"), {.timeout = r.timeout, .to = r.text("to")}));
  return {{"host", done.host}, {"epoch", done.epoch}, {"pause_ms", milliseconds(done.pause)}};
}

Json resume_daemon(const Request& r) {
  r.wait(r.node.daemon_resume(r.text("name"), {r.timeout}));
  return Json::object();
}

Json quarantine(const Request& r) {
  auto events = r.wait(r.node.daemon_quarantined(r.text("name"), r.number("after"), {r.timeout}));
  if (events.size() > r.limit()) events.resize(r.limit());
  const bool more = !events.empty() &&
                    !r.wait(r.node.daemon_quarantined(r.text("name"), events.back().id, {r.timeout})).empty();
  const auto event_json = [](const aspen::QuarantinedEvent& event) {
    Json made = CONSOLE_FIELDS(event, id, position, source, channel, target, reason);
    made["data"] = value_json(event.data, false, kPreviewBytes);
    return made;
  };
  return page_json(json_list(events, event_json), more ? Json(events.back().id) : Json());
}

Json retry_quarantined(const Request& r) {
  r.wait(r.node.daemon_retry(r.text("name"), r.number("id"), {r.timeout}));
  return Json::object();
}

Json discard_quarantined(const Request& r) {
  r.wait(r.node.daemon_discard(r.text("name"), r.number("id"), {r.timeout}));
  return Json::object();
}

Json actors(const Request& r) {
  const auto fetch = [&r](const std::string& after) {
    return json_list(r.wait(r.node.actor_list(after, {.timeout = r.timeout})), actor_json);
  };
  return page_by_name(r, "name", fetch, on_host(r));
}

Json actor(const Request& r) {
  const aspen::ActorInfo info = r.wait(r.node.actor_get(r.text("kind"), r.text("id"), {r.timeout}));
  Json made = actor_json(info);
  made["state"] = value_json(info.state, true, kDetailBytes);
  return made;
}

Json actor_dead_letters(const Request& r) {
  const auto letter_json = [](const aspen::ActorDeadLetter& letter) {
    Json made = CONSOLE_FIELDS(letter, name, kind, id, method, timer, sender, reason, failed_at_ms);
    made["arguments"] = value_json(letter.params, true, kPreviewBytes);
    return made;
  };
  return page_by_name(r, "name", [&](const std::string& after) {
    return json_list(r.wait(r.node.actor_dead_letters(after, {.timeout = r.timeout, .kind = r.text("kind")})),
                     letter_json);
  });
}

Json retry_dead_letter(const Request& r) {
  r.wait(r.node.actor_retry(r.text("name"), {r.timeout}));
  return Json::object();
}

Json discard_dead_letter(const Request& r) {
  r.wait(r.node.actor_discard(r.text("name"), {r.timeout}));
  return Json::object();
}

Json groups(const Request& r) {
  return page_by_name(r, "name", [&r](const std::string& after) {
    return json_list(r.wait(r.node.daemon_group_list(after, {r.timeout})), group_json);
  });
}

Json group_members(const Request& r) {
  return page_json(json_list(
      r.wait(r.node.daemon_group_members(r.text("name"), {r.timeout})),
      [](const auto& member) { return CONSOLE_FIELDS(member, name, host, phase, exits, last_exit); }));
}

Json resume_group(const Request& r) {
  r.wait(r.node.daemon_group_resume(r.text("name"), {r.timeout}));
  return Json::object();
}

Json hosts(const Request& r) {
  return page_json(json_list(r.wait(r.node.host_list({r.timeout})), host_json));
}

Json drain(const Request& r) {
  return host_json(r.wait(r.node.host_drain(r.text("id"), {r.timeout})));
}

Json uncordon(const Request& r) {
  r.wait(r.node.host_uncordon(r.text("id"), {r.timeout}));
  return Json::object();
}

}  // namespace

void add_daemon_routes(Routes& routes) {
  routes.insert(routes.end(),
                {
                    {"daemons/list", kReads, "host? prefix? after? limit:number?", daemons},
                    {"daemons/get", kReads, "name", daemon_info},
                    {"daemons/statistics", kReads, "name", daemon_statistics},
                    {"daemons/migrate", kWrites, "name to?", migrate},
                    {"daemons/resume", kWrites, "name", resume_daemon},
                    {"daemons/quarantine", kReads, "name after:number? limit:number?", quarantine},
                    {"daemons/retry", kWrites, "name id:number", retry_quarantined},
                    {"daemons/discard", kWrites, "name id:number", discard_quarantined},
                    {"actors/list", kReads, "host? prefix? after? limit:number?", actors},
                    {"actors/get", kReads, "kind id", actor},
                    {"actors/dead", kReads, "kind? after? limit:number?", actor_dead_letters},
                    {"actors/retry", kWrites, "name", retry_dead_letter},
                    {"actors/discard", kWrites, "name", discard_dead_letter},
                    {"groups/list", kReads, "prefix? after? limit:number?", groups},
                    {"groups/members", kReads, "name", group_members},
                    {"groups/resume", kWrites, "name", resume_group},
                    {"hosts/list", kReads, "", hosts},
                    {"hosts/drain", kWrites, "id", drain},
                    {"hosts/uncordon", kWrites, "id", uncordon},
                });
}

}  // namespace console
