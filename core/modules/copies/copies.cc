#include "core/modules/copies/copies.h"

#include "core/module/disk.h"
#include "core/module/series.h"
#include "core/modules/copies/cut.h"
#include "core/modules/copies/inspector.h"
#include "core/modules/copies/program_groups.h"
#include "core/modules/copies/removal.h"
#include "core/modules/copies/sessions.h"
#include "core/modules/copies/unavailable.h"

namespace aspen::copies {
namespace {

constexpr DurationNs kActionTime = 20 * kSecond;  // for one member to recover an object or forget a group
constexpr DurationNs kActionPause = 200 * kMillisecond;
constexpr DurationNs kClearancePatience = 1500 * kMillisecond;

void count_objects(const std::string& key, const std::string& kind, const module::Shortfall::Objects& objects,
                   module::Counters& counters) {
  counters[key] += objects.count;
  // Alert rules need a series that stays when the others change.
  if (objects.count > objects.named.size())
    counters[module::series(key + "_object", "object", "further " + kind + "s")] = 1;
  for (const module::Shortfall::Object& object : objects.named)
    counters[module::series(key + "_object", "object", kind + " " + object.name)] = 1;
}

class CopiesModule final : public Copies {
 public:
  CopiesModule(const module::Context& context, Hosting hosting)
      : context_(context),
        hosting_(hosting),
        asker_(context),
        inspector_(context, hosting_, asker_),
        sessions_(context, hosting_),
        responder_(context, {kRequestsPerPeerMax, kRequestTime},
                   std::bind_front(&CopiesModule::serve, this)) {}

  std::vector<net::Subprotocol> subprotocols() override {
    net::Subprotocol copies{
        .id = module::kCopies, .version_max = kVersionWithLostKeys, .required_roles = crypto::kRoleClient};
    if (is_member()) copies.on_stream = [this](net::Stream& stream) { responder_.accept(stream); };
    return {copies};
  }

  // Answers use other modules, which stop after this one.
  rt::Task<Result<>> stop(rt::Cx& /*cx*/) override {
    responder_.stop();
    answering_.cancel({rt::CancelKind::shutdown, "the node is closing"});
    co_await answering_.close();
    sessions_.close();
    co_return Result<>();
  }

  module::Counters status() const override {
    module::Counters counters{{"removal_left", 0}, {"removal_moved_bytes", 0}};
    for (const MemberRemoval* removal : removals_) {
      counters["removal_left"] += removal->left();
      counters["removal_moved_bytes"] += removal->moved_bytes();
    }
    if (!is_member()) return counters;
    counters.insert({{"backups", sessions_.size()}, {"lacking", 0}, {"lost", 0}, {"unavailable", 0}});
    for (const module::Shortfall& one : inspector_.last()) {
      const bool unavailable = one.kind.starts_with(kUnavailable);
      const std::string kind = plain_kind(one.kind);
      count_objects("lacking", kind, one.lacking, counters);
      count_objects("lost", kind, one.lost, counters);
      if (unavailable) count_objects("unavailable", kind, one.lacking, counters);
    }
    return counters;
  }

  rt::Task<Result<Removal>> remove_member(rt::Cx& cx, NodeId node, bool force) override {
    if (!context_.identity.membership.is_member()) {
      ASPEN_CO_TRY(const bool was_member,
                   co_await hosting_.node.remove_from_group(cx, node::kStoreGroup, node));  // which refuses
      co_return Removal{was_member};
    }
    MemberRemoval removal(asker_, hosting_, node, force);
    removals_.push_back(&removal);
    Result<Removal> outcome = co_await removal.run(cx);
    std::erase(removals_, &removal);
    co_return outcome;
  }

  rt::Task<Result<Recovery>> recover_log(rt::Cx& cx, std::string name) override {
    ASPEN_CO_CHECK(module::check_name("log name", name));
    co_return expect<Recovered>(co_await act(cx, Recover{std::move(name)}));
  }
  rt::Task<Result<Recovery>> recover_store(rt::Cx& cx, std::string name) override {
    ASPEN_CO_CHECK(module::check_name("store name", name));
    co_return expect<Recovered>(co_await act(cx, Recover{std::move(name), "store"}));
  }
  rt::Task<Result<Recovery>> recover_group(rt::Cx& cx, uint64_t group) override {
    co_return expect<Recovered>(co_await act(cx, Recover{std::to_string(group), "group"}));
  }

  rt::Task<Result<Clearance>> check_member(rt::Cx& cx, NodeId node, bool empty) override;
  rt::Task<Result<std::vector<DomainLoss>>> check_domains(rt::Cx& cx, DurationNs patience) override {
    patience = std::clamp<DurationNs>(patience, 1, kPatienceMax);
    ASPEN_CO_TRY(const Assessed all,
                 expect<Assessed>(co_await asker_.ask_any(cx, Assess{patience}, 3 * patience)));
    co_return std::vector<DomainLoss>(all.losses.begin(), all.losses.end());
  }
  rt::Task<Result<>> check_caught_up(rt::Cx& cx, DurationNs patience) override {
    return inspector_.check_caught_up(cx, patience);
  }

  rt::Task<Result<>> forget_group(rt::Cx& cx, uint64_t group) override {
    ASPEN_CO_CHECK(co_await act(cx, Forget{group}));
    co_return Result<>();
  }

  rt::Task<Result<module::Shortfalls>> check(rt::Cx& cx, DurationNs patience) override {
    patience = std::min(patience, kPatienceMax);
    ASPEN_CO_TRY(Report report, expect<Report>(co_await asker_.ask_any(cx, Check{patience}, 3 * patience)));
    co_return std::move(report.shortfalls);
  }

  rt::Task<module::Counters> measure(rt::Cx& cx, DurationNs patience) override {
    const std::optional<TimeNs> last = inspector_.checked_at();
    if (is_member() && (!last || cx.now() - *last >= kRecentTime))
      std::ignore = co_await asker_.ask(cx, context_.identity.id(), Check{patience / 2}, patience);
    co_return module::Counters();
  }

  rt::Task<Result<bool>> retire(rt::Cx& cx, NodeId node) override {
    ASPEN_CO_TRY(const Removal removal, co_await remove_member(cx, node, false));
    co_return removal.was_member;
  }
  std::unique_ptr<module::Cut> make_cut() override { return std::make_unique<Cut>(context_, hosting_); }
  rt::Task<Result<>> group_opened(rt::Cx& cx) override {
    return hosting_.modules.get<ProgramGroups>().update_rows(cx);
  }
  rt::Task<Result<>> group_left(rt::Cx& cx, uint64_t group) override {
    return hosting_.modules.get<ProgramGroups>().unlist(cx, group);
  }

 private:
  bool is_member() const { return context_.disk->has_home(); }

  rt::Task<Result<Reply>> act(rt::Cx& cx, Request request) {
    for (const TimeNs until = cx.after(kRemovalPatience / 2);;) {
      Result<Reply> reply = co_await asker_.ask_any(cx, request, kActionTime);
      if (reply || !is_transient(reply.error()) || cx.now() >= until || !co_await cx.sleep(kActionPause))
        co_return reply;
    }
  }

  rt::Task<Result<Reply>> dispatch(rt::Cx& cx, const module::Caller& caller, const Request& request) {
    const auto answer = [&](const auto& one) {
      if constexpr (requires { sessions_.answer(cx, caller, one); }) {
        return sessions_.answer(cx, caller, one);
      } else {
        return inspector_.answer(cx, caller, one);
      }
    };
    return std::visit(answer, request);
  }

  rt::Task<Result<Bytes>> serve(rt::Cx& cx, module::Caller caller, Bytes bytes);

  const module::Context context_;
  const Hosting hosting_;
  Asker asker_;
  Inspector inspector_;
  Sessions sessions_;
  module::Responder responder_;
  rt::Region answering_{context_.executor};
  std::vector<const MemberRemoval*> removals_;
};

rt::Task<Result<Clearance>> CopiesModule::check_member(rt::Cx& cx, NodeId node, bool empty) {
  Result<Assessed> found = expect<Assessed>(
      co_await asker_.ask_any(cx, Assess{kClearancePatience, node, empty}, 3 * kClearancePatience));
  if (found && found->losses.size() != 1)
    co_return fail(Code::PROTOCOL, "a member did not assess the member");
  if (found) co_return Clearance{std::move(found->losses[0].costs), found->lasting};
  if (!empty || found.error().code != Code::UNSUPPORTED || !context_.identity.membership.is_member())
    co_return std::unexpected(found.error());
  // An earlier release can say what the member's removal would cost.
  ASPEN_CO_TRY(Report report,
               expect<Report>(co_await asker_.ask_any(cx, Vacate{node}, 3 * kClearancePatience)));
  std::erase_if(report.shortfalls, [](const auto& one) { return one.kind == "blob"; });
  Clearance clearance{sentences_of(report.shortfalls, "need the member", 3)};
  clearance.lasting =
      std::ranges::any_of(report.shortfalls, [](const auto& one) { return one.lost.count > 0; });
  if (!report.no_quorum.empty()) clearance.obstacles.push_back(report.no_quorum);
  co_return clearance;
}

rt::Task<Result<Bytes>> CopiesModule::serve(rt::Cx& cx, module::Caller caller, Bytes bytes) {
  ASPEN_CO_TRY(Request request, codec::decode<Request>(bytes, "request about copies"));
  if (answering_.state() != rt::Region::State::open) co_return fail(Code::SHUTDOWN, "the node is closing");
  auto task = answering_.spawn(
      "answer",
      [this, caller, request = std::move(request)](rt::Cx& inner) {
        return dispatch(inner, caller, request);
      },
      cx.deadline());
  const Result<Reply> reply = (co_await task.wait(cx)).result();
  co_return reply ? codec::encode(*reply) : codec::encode(Failed{reply.error()});
}

}  // namespace

std::unique_ptr<Copies> Copies::make(const module::Context& context, Hosting hosting) {
  return std::make_unique<CopiesModule>(context, hosting);
}

}  // namespace aspen::copies
