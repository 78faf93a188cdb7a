#include "core/modules/inspect/inspector.h"

#include "core/base/mutant.h"
#include "core/base/utf8.h"
#include "core/crypto/store_name.h"
#include "core/module/exchange.h"
#include "core/module/peer_table.h"
#include "core/modules/inspect/asker.h"
#include "core/modules/inspect/hangs.h"
#include "core/modules/inspect/idle_jobs.h"
#include "core/modules/inspect/own_listing.h"
#include "core/modules/inspect/rows.h"
#include "core/modules/revocation/ids.h"
#include "core/rt/timeout.h"

namespace aspen::inspect {
namespace {

bool may_inspect(const crypto::Membership& reader, const crypto::Membership& node) {
  return reader.allows(crypto::Permission::admin, "") ||
         std::ranges::count(revocation::chain_ids(node), revocation::ticket_of(reader)) > 0 ||
         ASPEN_MUTANT("inspect-answers-any-team");
}

Error denial() {
  return {Code::PERMISSION_DENIED, "it has another team's ticket; use a ticket with the admin permission"};
}

void hide_keys(const crypto::Membership& reader, Listing& listing) {
  if (ASPEN_MUTANT("inspect-shows-any-key")) return;
  for (Entry& entry : listing.entries) {
    if (entry.on_key &&
        !crypto::allows_in_store(reader, crypto::Permission::kv_read, {entry.object, entry.store}))
      entry.object.clear();
  }
}

class InspectorModule final : public Inspector {
 public:
  explicit InspectorModule(const module::Wiring& wiring)
      : context_(wiring.context),
        node_(wiring.node),
        asker_(context_, wiring.get<mesh::Mesh>(),
               [this](const Ask& ask) { return list_own(ask, context_.identity.membership); }),
        responder_(context_, {kRequestsPerPeerMax, kAnswerTime + kSecond},
                   std::bind_front(&InspectorModule::answer, this)) {}

  std::vector<net::Subprotocol> subprotocols() override {
    return {
        {.id = module::kInspect, .on_stream = [this](net::Stream& stream) { responder_.accept(stream); }}};
  }
  rt::Task<Result<>> stop(rt::Cx& /*cx*/) override {
    stopped_ = true;
    responder_.stop();
    co_return Result<>();
  }
  module::Counters status() const override { return {}; }
  rt::Task<std::vector<module::Diagnosis>> find_problems(rt::Cx& cx, DurationNs patience) override;
  rt::Task<Result<std::vector<Row>>> inspect(rt::Cx& cx, std::string of, bool engine) override;

 private:
  Listing list_own(const Ask& ask, const crypto::Membership& reader);
  rt::Task<Result<Listing>> pass_on(rt::Cx& cx, Ask ask, const crypto::Membership& reader);
  rt::Task<Result<Bytes>> answer(rt::Cx& cx, module::Caller caller, Bytes request);

  const module::Context context_;
  module::Host& node_;
  Asker asker_;
  module::Responder responder_;
  bool stopped_ = false;
};

Listing InspectorModule::list_own(const Ask& ask, const crypto::Membership& reader) {
  Listing own{.error = denial()};
  if (may_inspect(reader, context_.identity.membership)) {
    own = {.process = context_.identity.process,
           .entries = ask.engine ? engine_entries(context_.executor)
                                 : to_entries(gather(node_), context_.executor.now(), ask.age_min)};
  }
  if (!node_.is_member()) return own;
  for (const net::Connection* connection : context_.peers.connections()) {
    if (own.clients.size() < kClientsMax && may_inspect(reader, connection->membership()))
      own.clients.insert(connection->peer());
  }
  return own;
}

rt::Task<Result<Listing>> InspectorModule::pass_on(rt::Cx& cx, Ask ask, const crypto::Membership& reader) {
  net::Connection* client = context_.peers.find(std::exchange(ask.client, {}).value_or(NodeId()));
  if (!node_.is_member() || client == nullptr) co_return fail(Code::UNAVAILABLE, "it is no longer connected");
  if (!may_inspect(reader, client->membership())) co_return std::unexpected(denial());
  ASPEN_CO_TRY(Listing listing, co_await exchange_listing(cx, *client, ask));
  listing.clients.clear();
  co_return listing;
}

rt::Task<Result<Bytes>> InspectorModule::answer(rt::Cx& cx, module::Caller caller, Bytes request) {
  if (stopped_) co_return fail(Code::SHUTDOWN, "the node is closing");
  ASPEN_CO_TRY(const Ask ask, codec::decode<Ask>(request, "inspector request"));
  Result<Listing> listing;
  if (ask.client) {
    listing = co_await pass_on(cx, ask, caller.ticket);
  } else {
    listing = list_own(ask, caller.ticket);
  }
  if (!listing) listing = Listing{.error = listing.error()};
  hide_keys(caller.ticket, *listing);
  co_return codec::encode(*listing);
}

rt::Task<Result<std::vector<Row>>> InspectorModule::inspect(rt::Cx& cx, std::string of, bool engine) {
  if (of.empty() || of == "self")
    co_return to_rows({{context_.identity.id(), list_own({engine}, context_.identity.membership)}});
  const DurationNs time = std::clamp((cx.deadline() - cx.now()) / 2, kMillisecond, kAnswerTime);
  const bool all = of == "all";
  if (all) of.clear();
  Listings listings = co_await asker_.ask(cx, {engine}, of, time);
  ASPEN_CO_CHECK(cx.checkpoint());
  if (!all && listings.size() != 1) {
    co_return fail(listings.empty() ? Code::NOT_FOUND : Code::INVALID_ARGUMENT,
                   "this ticket sees {} live nodes whose ids begin with {}; name one node, or self, or all",
                   listings.size(), aspen::quoted(of, NodeId::kTextSize));
  }
  for (auto& [node, listing] : listings) {
    const std::optional<Error>& error = listing.error;
    if (error && !all)
      co_return fail(error->code, "cannot inspect node {}: {}", node.short_string(), error->message);
    if (error) listing.entries = {{.awaits = error->message}};
  }
  co_return to_rows(listings);
}

// Without a quorum all wait for that, whoever holds what.
rt::Task<std::vector<module::Diagnosis>> InspectorModule::find_problems(rt::Cx& cx, DurationNs patience) {
  if (patience == 0) co_return std::vector<module::Diagnosis>();
  const Listings all = co_await asker_.ask(cx, {.age_min = kDeadlockAgeMin}, "", patience / 6);
  IdleJobs jobs;
  std::ignore = co_await rt::timeout(
      cx, patience / 6, [&](rt::Cx& task) { return read_idle_jobs(task, node_.modules(), all, jobs); });
  std::vector<module::Diagnosis> found;
  found.push_back({"deadlocks", "", find_deadlocks(all, jobs)});
  found.push_back({"hangs", "", find_hangs(all)});
  std::erase_if(found, [](const module::Diagnosis& one) { return one.problems.empty(); });
  co_return found;
}

module::Made make_module(const module::Wiring& wiring) {
  return std::make_unique<InspectorModule>(wiring);
}

}  // namespace

extern constexpr module::Descriptor kModule{
    .name = "inspect", .needs = "mesh jobs stores", .make = make_module};

}  // namespace aspen::inspect
