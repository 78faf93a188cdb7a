#include "core/module/disk.h"
#include "core/module/exchange.h"
#include "core/module/peer_table.h"
#include "core/modules/mesh/mesh.h"
#include "core/modules/placement/balancer.h"
#include "core/modules/placement/chooser.h"
#include "core/modules/placement/steering.h"
#include "core/raft/types.h"

namespace aspen::placement {
namespace {

Result<> check_kind(const std::string& kind) {
  if (kind == "store" || kind == "log") return {};
  return fail(Code::INVALID_ARGUMENT, R"(the kind must be "store" or "log", or to list also "group")");
}

Result<Pin> checked(std::string kind, std::string name, const MoveOptions& options) {
  ASPEN_CHECK(check_kind(kind));
  ASPEN_CHECK(module::check_name(kind == "log" ? "log name" : "store name", name));
  if (options.to.empty() && !options.leader && !options.unpin)
    return fail(Code::INVALID_ARGUMENT, "a move needs nodes, a leader, or the option to unpin");
  if (options.to.size() > limits::kMembersMax)
    return fail(Code::INVALID_ARGUMENT, "a move names {} nodes; at most one for each replica",
                options.to.size());
  Pin pin{.kind = std::move(kind), .name = std::move(name), .leader = options.leader, .unpin = options.unpin};
  for (const std::string& text : options.to) {
    ASPEN_TRY(const NodeId node, NodeId::parse(text));
    if (std::ranges::count(pin.nodes, node) > 0)
      return fail(Code::INVALID_ARGUMENT, "node {} is named twice; it can hold one replica",
                  node.short_string());
    pin.nodes.push_back(node);
  }
  return pin;
}

class PlacementModule final : public Placement, public replicas::Placer {
 public:
  explicit PlacementModule(const module::Wiring& wiring)
      : context_(wiring.context), cluster_(wiring.context, wiring.node, wiring.get<mesh::Mesh>()) {}

  std::vector<net::Subprotocol> subprotocols() override {
    net::Subprotocol placement{
        .id = module::kPlacement, .version_max = kVersionWithLag, .required_roles = crypto::kRoleClient};
    if (is_member()) placement.on_stream = [this](net::Stream& stream) { responder_.accept(stream); };
    return {placement};
  }

  rt::Task<Result<>> start(rt::Cx& /*cx*/) override {
    if (!is_member()) co_return Result<>();
    for (replicas::Kind* kind : replicas::kinds_of(cluster_.node.modules())) {
      if (auto* placed = dynamic_cast<replicas::Host*>(kind)) cluster_.kinds.push_back(placed);
    }
    region_.spawn("placement", [this](rt::Cx& task) { return balancer_.run(task); });
    co_return Result<>();
  }

  // Its tasks use other modules, which stop after this one.
  rt::Task<Result<>> stop(rt::Cx& /*cx*/) override {
    responder_.stop();
    region_.cancel({rt::CancelKind::shutdown, "the node is closing"});
    co_await region_.close();
    co_return Result<>();
  }

  // The member hands its groups over now, and should not be given them back.
  rt::Task<Result<>> prepare_stop(rt::Cx& /*cx*/) override {
    responder_.stop();
    co_return Result<>();
  }

  module::Counters status() const override { return is_member() ? balancer_.status() : module::Counters(); }

  std::vector<NodeId> choose(replicas::Host& groups, const std::string& name, uint32_t replicas) override {
    return chooser_.choose(groups, name, replicas);
  }
  std::vector<NodeId> repair_unserved(replicas::Host& groups, const replicas::Entry& group) override {
    return chooser_.repair_unserved(groups, group);
  }
  rt::Task<Result<std::vector<kv::Op>>> pass_pins(rt::Cx& cx, replicas::Host& kind, std::string name,
                                                  std::pair<raft::GroupId, raft::GroupId> groups) override {
    return placement::pass_pins(cx, cluster_, pins_key(kind.noun, name), groups);
  }
  size_t candidates() const override {
    return std::ranges::count_if(cluster_.node.roster().members, [this](const raft::Member& member) {
      return cluster_.standing(member.node) == Standing::candidate;
    });
  }

  rt::Task<Result<std::vector<Info>>> list(rt::Cx& cx, std::string kind, std::string after) override {
    if (kind != "group") ASPEN_CO_CHECK(check_kind(kind));
    if (!after.empty()) ASPEN_CO_CHECK(module::check_name("name", after));
    ASPEN_CO_TRY(const Reply reply, co_await ask_any(cx, List{std::move(kind), std::move(after)}));
    const Page* page = std::get_if<Page>(&reply);
    if (page == nullptr)
      co_return fail(Code::PROTOCOL, "a member sent the wrong kind of reply about placement");
    std::vector<Info> all(page->groups.begin(), page->groups.end());
    for (size_t i = 0; page->measures && i < std::min(all.size(), page->measures->size()); ++i) {
      all[i].bytes = (*page->measures)[i].bytes;
      all[i].lag = (*page->measures)[i].lag;
    }
    co_return all;
  }

  rt::Task<Result<>> move(rt::Cx& cx, std::string kind, std::string name, MoveOptions options) override {
    ASPEN_CO_TRY(Pin pin, checked(std::move(kind), std::move(name), options));
    ASPEN_CO_CHECK(co_await ask_any(cx, std::move(pin)));
    co_return Result<>();
  }

 private:
  bool is_member() const { return context_.disk->has_home(); }

  // The members in turn, the connected ones first, until the deadline. Both requests may be repeated.
  rt::Task<Result<Reply>> ask_any(rt::Cx& cx, Request request) {
    Error last(Code::UNAVAILABLE, "no member is known");
    Applied applied = Applied::NO;
    for (rt::Backoff pause(10 * kMillisecond, kSecond);;) {
      std::vector<NodeId> members;
      for (const crypto::TicketPeer& member : context_.peers.members()) members.push_back(member.node);
      std::ranges::partition(members,
                             [this](const NodeId& one) { return context_.peers.find(one) != nullptr; });
      if (is_member()) members.insert(members.begin(), context_.identity.id());
      size_t outdated = 0;
      for (const NodeId& member : members) {
        Result<Reply> reply = co_await ask(cx, context_.peers, member, request, kRequestTime);
        if (reply) co_return reply;
        const Error& error = reply.error();
        const bool unanswered = error.code == Code::UNAVAILABLE || error.code == Code::DEADLINE_EXCEEDED ||
                                error.code == Code::SHUTDOWN || error.code == Code::CANCELLED;
        if (unanswered && std::holds_alternative<Pin>(request)) applied = Applied::MAYBE;
        if (cx.cancelled()) break;
        last = error;
        if (!unanswered && (error.code != Code::UNSUPPORTED || ++outdated == members.size()))
          co_return std::unexpected(Error(error.code, applied, error.message));
      }
      if (outdated > 0) co_return std::unexpected(Error(Code::UNSUPPORTED, applied, last.message));
      if (const Result<> slept = co_await cx.sleep(pause.next()); !slept) {
        co_return std::unexpected(
            Error(slept.error().code, applied, fmt::format("{}: {}", slept.error().message, last.message)));
      }
    }
  }

  rt::Task<Result<Reply>> answer(rt::Cx& cx, module::Caller caller, Request request) {
    const bool steers = std::holds_alternative<List>(request) || std::holds_alternative<Pin>(request);
    // The store stops answering it at any moment, and the caller should ask another member.
    if (steers && cluster_.standing(context_.identity.id()) >= Standing::leaving)
      co_return fail(Code::UNAVAILABLE, "this member is being removed");
    if (auto* wanted = std::get_if<List>(&request))
      co_return co_await list_groups(cx, cluster_, caller, *wanted);
    if (auto* pin = std::get_if<Pin>(&request)) co_return co_await change_pins(cx, cluster_, caller, *pin);
    if (!caller.ticket.is_member())
      co_return fail(Code::PERMISSION_DENIED, "only members survey and steer each other");
    if (const auto* survey = std::get_if<Survey>(&request)) co_return cluster_.report(*survey, caller.node);
    cluster_.hand_over(std::get<HandOver>(request));
    co_return Done{};
  }

  rt::Task<Result<Bytes>> serve(rt::Cx& cx, module::Caller caller, Bytes bytes) {
    ASPEN_CO_TRY(Request request, codec::decode<Request>(bytes, "request about placement"));
    if (region_.state() != rt::Region::State::open) co_return fail(Code::SHUTDOWN, "the node is closing");
    // Earlier than the caller gives up, so that it hears the cause.
    auto task = region_.spawn(
        "answer",
        [this, caller, request = std::move(request)](rt::Cx& inner) {
          return answer(inner, caller, request);
        },
        cx.after(kRequestTime - kSecond));
    const Result<Reply> reply = (co_await task.wait(cx)).result();
    co_return reply ? codec::encode(*reply) : codec::encode(Failed{reply.error()});
  }

  const module::Context context_;
  Cluster cluster_;
  Chooser chooser_{cluster_};
  Balancer balancer_{cluster_};
  module::Responder responder_{
      context_, {kRequestsPerPeerMax, kRequestTime}, std::bind_front(&PlacementModule::serve, this)};
  rt::Region region_{context_.executor};
};

constexpr module::AreaRule kAreas[] = {
    {.area = module::Area::group_placement,
     .read = module::kOnlyAdmin,
     .write = module::kOnlyAdmin,
     .on_full_disk = module::every_put<module::OnFullDisk::accepted>,
     .version_of = [](const kv::Op& /*put*/) { return kv::kClusterVersionTeams; }},
};

constexpr module::Metric kMetrics[] = {
    {"placement_moving", "Logs and stores whose replicas are moving. The default store's leader reports it."},
    {"placement_moves_total", "Changes of a log's or store's nodes that this member decided."},
    {"placement_leader_transfers_total",
     "Transfers of a log's or store's leadership that this member ordered."},
};

module::Made make_module(const module::Wiring& wiring) {
  return std::make_unique<PlacementModule>(wiring);
}

}  // namespace

extern constexpr module::Descriptor kModule{
    .name = "placement", .needs = "mesh admin", .make = make_module, .areas = kAreas, .metrics = kMetrics};

}  // namespace aspen::placement
