#include "core/modules/monitor/surveyor.h"

#include "core/module/exchange.h"
#include "core/module/peer_table.h"
#include "core/modules/monitor/samples.h"

namespace aspen::monitor {

DurationNs round_time(const rt::Cx& cx) {
  return std::clamp((cx.deadline() - cx.now()) / 3, kMillisecond, kAnswerTime);
}

rt::Task<Result<Report>> Surveyor::fetch(rt::Cx& cx, NodeId node, Ask request, Answer& answer) {
  ASPEN_CO_TRY(net::Connection * connection, co_await context_.peers.connect(cx, node));
  answer.asked_at = context_.executor.env().wall_now();
  if (node == context_.identity.id()) co_return co_await reporter_.report(cx, request, true);
  if (!connection->version(module::kMonitor))
    co_return fail(Code::UNSUPPORTED, "it runs a release without monitoring");
  if (connection->version(module::kMonitor) < kVersionWithStore) request.store.reset();
  const bool member = connection->membership().is_member();
  ASPEN_CO_TRY(const Bytes reply, co_await module::exchange(cx, *connection, module::kMonitor,
                                                            codec::encode(request), kAnswerTime));
  ASPEN_CO_TRY(Report report, codec::decode<Report>(reply, "monitor report"));
  if (!member) report.vitals.reset();
  report.samples = bounded(std::move(report.samples));
  co_return report;
}

rt::Task<Result<>> Surveyor::ask(rt::Cx& cx, Ask request, DurationNs time, std::set<NodeId> nodes,
                                 Survey& into) {
  request.wait = time / 2;
  rt::Region region(cx, {.deadline = cx.after(time), .name = "survey"});
  for (const NodeId& node : nodes) {
    if (into.answers.contains(node)) continue;
    Answer& answer = into.answers[node];
    answer.report = fail(Code::UNAVAILABLE, "no answer within {} ms", time / kMillisecond);
    region.spawn("report", [this, node, &request, &answer](rt::Cx& task) -> rt::Task<Result<>> {
      Result<Report> report = co_await fetch(task, node, request, answer);
      // The connection may have been one to the node before it restarted.
      if (!report && report.error().code == Code::CONNECTION_LOST)
        report = co_await fetch(task, node, request, answer);
      if (report || task.checkpoint()) answer.report = std::move(report);
      answer.answered_at = context_.executor.env().wall_now();
      co_return Result<>();
    });
  }
  co_await region.close();
  co_return cx.checkpoint();
}

rt::Task<Result<Survey>> Surveyor::survey(rt::Cx& cx, Ask request, DurationNs time, std::set<NodeId> others) {
  Survey made;
  std::set<NodeId> members;
  for (const crypto::TicketPeer& member : context_.peers.members()) {
    made.members.push_back({.node = member.node, .address = member.address, .voter = true});
    members.insert(member.node);
  }
  if (host_.vitals()) {
    members.insert(context_.identity.id());
  } else {
    made.ticket_expiry = context_.identity.membership.not_after;
  }
  std::set<NodeId> asked = members;
  for (const NodeId& node : others) {
    if (asked.size() < kNodesMax) asked.insert(node);
  }
  ASPEN_CO_CHECK(co_await ask(cx, request, time, std::move(asked), made));

  const auto rank = [](const Vitals& one) {
    return std::tuple(one.confirmed, !one.stopped, one.leads, one.commit);
  };
  const Vitals* best = nullptr;
  for (const NodeId& node : members) {
    const Vitals* vitals = made.answers.at(node).vitals();
    if (vitals != nullptr && (best == nullptr || rank(*vitals) > rank(*best))) best = vitals;
  }
  if (best != nullptr) made.members = best->members;
  for (const MemberView& member : made.members) {
    if (members.insert(member.node).second) host_.learn_member(member.node, member.address);
  }
  ASPEN_CO_CHECK(co_await ask(cx, request, time, std::move(members), made));
  // A ticket may name members that have been removed since.
  std::erase_if(made.answers, [&](const auto& one) {
    return !others.contains(one.first) && std::ranges::count(made.members, one.first, &MemberView::node) == 0;
  });
  made.now = context_.executor.env().wall_now();
  co_return made;
}

}  // namespace aspen::monitor
