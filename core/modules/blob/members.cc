#include "core/modules/blob/members.h"

#include "core/base/mutant.h"
#include "core/base/reason.h"
#include "core/module/tasks.h"
#include "core/net/limits.h"
#include "core/rt/timeout.h"

namespace aspen::blob {
namespace {

constexpr DurationNs kRedialPause = 250 * kMillisecond;

bool takes_long(const Request& request) {
  const Tend* tend = std::get_if<Tend>(&request);
  return std::holds_alternative<Collect>(request) || std::holds_alternative<LinkOutside>(request) ||
         std::holds_alternative<Convert>(request) || std::holds_alternative<MoveOutside>(request) ||
         std::holds_alternative<HoldShard>(request) || (tend != nullptr && tend->chore >= Chore::confirm);
}

}  // namespace

bool lacks_space(const Error& error) {
  return error.code == Code::QUOTA_EXCEEDED &&
         (error.reason() == Reason::blob_capacity || error.reason() == Reason::disk_full);
}

rt::Task<Result<>> Retries::after(rt::Cx& cx, Error last) {
  if (!is_transient(last)) co_return std::unexpected(std::move(last));
  if (!cx.cancelled()) cause_ = "; last: " + last.message;
  if (cx.now() >= until_) co_return std::unexpected(Error(Code::UNAVAILABLE, Applied::MAYBE, last.message));
  Result<> slept = co_await cx.sleep(kRetryPause);
  if (!slept) slept.error().message += cause_;
  co_return slept;
}

Members::Members(const module::Context& context, bool is_member)
    : context_(context),
      is_member_(is_member),
      asks_(context.executor, "blob requests", {.count = lab_limit("blob-asks", kAsksMax, 4)}),
      large_reads_(context.executor, "blob reads", {.count = kAsksMax}),
      rotation_(self().key.front()) {}

std::vector<NodeId> Members::all() {
  std::vector<NodeId> nodes;
  for (const crypto::TicketPeer& member : context_.peers.all_members()) {
    if (std::ranges::count(nodes, member.node) == 0) nodes.push_back(member.node);
  }
  if (!nodes.empty()) std::ranges::rotate(nodes, nodes.begin() + (++rotation_ % nodes.size()));
  std::ranges::partition(nodes, [this](const NodeId& node) { return !asked_last(node); });
  if (is_member_) nodes.insert(nodes.begin(), self());
  return nodes;
}

std::vector<NodeId> Members::candidates() {
  std::vector<NodeId> nodes = all();
  if (!domains_.any_shared()) return nodes;
  const auto others = nodes.begin() + (is_member_ ? 1 : 0);
  std::ranges::copy(shuffled(std::to_string(rotation_), {others, nodes.end()}), others);
  return nodes;
}

void Members::note_full(const NodeId& node) {
  std::erase_if(full_until_, [this](const auto& one) { return !is_full(one.first); });
  full_until_[node] = context_.executor.now() + kRefusalTime;
}

bool Members::is_full(const NodeId& node) const {
  const auto found = full_until_.find(node);
  return found != full_until_.end() && found->second > context_.executor.now();
}

size_t Members::count_full() const {
  return std::ranges::count_if(full_until_, [this](const auto& one) { return is_full(one.first); });
}

void Members::choose(std::span<NodeId> candidates, const std::set<NodeId>& holders) const {
  const auto best = std::ranges::min_element(candidates, {}, [&](const NodeId& node) {
    return std::tuple(asked_last(node), is_full(node),
                      ASPEN_MUTANT("blob-put-ignores-domains") ? 0 : domains_.neighbours(node, holders));
  });
  std::rotate(candidates.begin(), best, best + 1);
}

rt::Task<Result<>> Members::learn_domains(rt::Cx& cx) {
  if (is_member_) co_return Result<>();
  if (cx.now() >= domains_due_) {
    domains_due_ = cx.after(kDomainsTime);
    domains_awaited_until_ = std::min(domains_awaited_until_, cx.after(kSilenceTime));
    context_.background.spawn("blob domains", [this](rt::Cx& task) { return fetch_domains(task); })
        .then([this](const rt::Outcome<>&) {
          domains_awaited_until_ = 0;
          domains_fetched_.notify_all();
        });
  }
  if (cx.now() < domains_awaited_until_)
    ASPEN_CO_CHECK(co_await module::wait_until(cx, domains_fetched_, domains_awaited_until_));
  co_return Result<>();
}

rt::Task<Result<>> Members::fetch_domains(rt::Cx& cx) {
  for (const NodeId& node : all()) {
    const net::Connection* connection = context_.peers.find(node);
    if (connection == nullptr || connection->version(module::kBlob) < kDomainsVersion) continue;
    ASPEN_CO_TRY(const Bytes frame, co_await ask_one(cx, node, ListDomains{}));
    ASPEN_CO_TRY(SharedDomains reply, decode_reply<SharedDomains>(frame));
    std::vector<Domains::Nodes> shared;
    for (SharedDomains::Domain& domain : reply.domains) shared.push_back(std::move(domain.members));
    domains_ = Domains(shared);
    break;
  }
  co_return Result<>();
}

bool Members::shunned(const NodeId& node) const {
  const auto found = shunned_until_.find(node);
  return found != shunned_until_.end() && found->second > context_.executor.now();
}

void Members::shun(const NodeId& node) {
  const TimeNs now = context_.executor.now();
  std::erase_if(shunned_until_, [now](const auto& one) { return one.second <= now; });
  if (node == self()) return;
  shunned_until_[node] = now + kShunTime;
  shunned_for_silence_.erase(node);
  if (context_.peers.is_silent(node)) shunned_for_silence_.insert(node);
  if (!redialing_.insert(node).second) return;
  // Its return must be noticed before another member fails.
  const auto redial = [this, node](rt::Cx& cx) -> rt::Task<Result<>> {
    while (shunned(node)) {
      ASPEN_CO_CHECK(co_await cx.sleep(kRedialPause));
      ASPEN_CO_CHECK(co_await reach(cx, node, kConnectTime));
    }
    co_return Result<>();
  };
  context_.background.spawn("blob redial", redial).then([this, node](const rt::Outcome<>&) {
    redialing_.erase(node);
  });
}

void Members::forgive_answering() {
  std::erase_if(shunned_until_, [this](const auto& one) {
    return context_.peers.find(one.first) != nullptr && !context_.peers.is_silent(one.first);
  });
}

rt::Task<Result<bool>> Members::reach(rt::Cx& cx, NodeId node, DurationNs patience) {
  if (context_.peers.find(node) != nullptr) co_return true;
  const auto connect = [&](rt::Cx& task) { return context_.peers.connect(task, node); };
  const auto connected = co_await rt::timeout(cx, patience, connect);
  ASPEN_CO_CHECK(cx.checkpoint());
  if (!connected) log(LogLevel::debug, "blobs: {}: {}", node.short_string(), connected.error().to_string());
  co_return connected.has_value();
}

rt::Task<Result<OpenPipe>> Members::open(rt::Cx& cx, NodeId node, Request request,
                                         std::shared_ptr<rt::Notify> arrived) {
  ASPEN_CO_CHECK(co_await reach(cx, node, kConnectTime));
  net::Connection* connection = context_.peers.find(node);
  if (connection == nullptr) {
    shun(node);
    co_return fail(Code::UNAVAILABLE, "node {} is unreachable", node.short_string());
  }
  if (!connection->version(module::kBlob) || !connection->membership().is_member()) {
    co_return fail(Code::UNAVAILABLE, "node {} does not serve blobs; upgrade it", node.short_string());
  }
  if (std::holds_alternative<MoveOutside>(request) &&
      connection->version(module::kBlob) < kMoveOutsideVersion)
    co_return fail(Code::UNSUPPORTED, "moving a blob needs cluster version 5; upgrade node {}",
                   node.short_string());
  const bool about_codes = std::visit([](const auto& one) { return one.kKind >= ReadShard::kKind; }, request);
  if (about_codes && connection->version(module::kBlob) < kCodesVersion) {
    co_return fail(Code::UNSUPPORTED, "erasure codes need cluster version 4; upgrade node {}",
                   node.short_string());
  }
  ASPEN_CO_TRY(net::Stream * stream, connection->open_stream(module::kBlob));
  const std::shared_ptr<Pipe> pipe = Pipe::of(*stream, kPipeLimits, std::move(arrived));
  pipe->send(codec::encode(request));
  co_return OpenPipe(pipe.get(), module::EndPipe{pipe});
}

rt::Task<Result<Bytes>> Members::read(rt::Cx& cx, NodeId node, Request request) {
  const auto* whole = std::get_if<Read>(&request);
  const size_t bytes = whole != nullptr ? whole->length : std::get<ReadShard>(request).length;
  // The reader tries again, and another holder that was busy may answer then. The redial has more patience.
  if (shunned(node)) {
    ASPEN_CO_TRY(const bool reached, co_await reach(cx, node, kRedialPause));
    if (!reached) co_return fail(Code::UNAVAILABLE, "node {} is unreachable", node.short_string());
  }
  rt::Window& window = bytes > limits::kSmallMessageBytes ? large_reads_ : asks_;
  ASPEN_CO_TRY(const auto permit, co_await window.enter(cx, bytes));
  ASPEN_CO_TRY(const OpenPipe pipe, co_await open(cx, node, std::move(request)));
  const Result<Bytes> head = co_await pipe->next(cx, kAnswerTime);
  if (!head && head.error().code == Code::CONNECTION_LOST) shun(node);
  if (!head) co_return head;
  ASPEN_CO_CHECK(decode_reply<Done>(*head));
  co_return co_await pipe->next(cx, kAnswerTime);
}

rt::Task<Result<Bytes>> Members::ask_one(rt::Cx& cx, NodeId node, Request request) {
  const bool long_work = takes_long(request);
  rt::Window::Permit permit;  // long work would starve the reads that it depends on
  if (!long_work) {
    ASPEN_CO_TRY(permit, co_await asks_.enter(cx, 0));
  }
  ASPEN_CO_TRY(const OpenPipe pipe, co_await open(cx, node, std::move(request)));
  ASPEN_CO_TRY(Bytes reply, co_await pipe->next(cx, long_work ? kLongAnswerTime : kAnswerTime));
  if (ASPEN_BUGGIFY("blob-reply-lost")) co_return fail(Code::CONNECTION_LOST, "the reply was lost");
  if (const Result<Failed> failed = codec::decode<Failed>(reply, "blob reply"))
    co_return std::unexpected(failed->error);
  co_return reply;
}

rt::Task<Result<Bytes>> Members::ask_any(rt::Cx& cx, Request request) {
  for (Retries retries(cx);;) {
    Result<Bytes> reply = fail(Code::UNAVAILABLE, "no member is known");
    std::vector<NodeId> nodes;
    const std::vector<NodeId> members = all();
    for (const bool last : {false, true}) {  // no data member is dialed for what any member can answer
      std::ranges::copy_if(members, std::back_inserter(nodes), [&](const NodeId& node) {
        return last == (asked_last(node) || (node != self() && context_.peers.is_data_member(node)));
      });
    }
    for (const NodeId& node : nodes) {
      reply = co_await ask_one(cx, node, request);
      // A member that has stopped on a disk failure cannot use the catalog, but the others can.
      const bool stopped = !reply && (reply.error().code == Code::IO || reply.error().code == Code::CORRUPT);
      if (reply || cx.cancelled() || !(stopped || is_transient(reply.error()))) break;
    }
    if (reply) co_return reply;
    ASPEN_CO_CHECK(co_await retries.after(cx, reply.error()));
  }
}

rt::Task<Result<>> Members::tend(rt::Cx& cx, NodeId node, Tend request) {
  return order(cx, node, std::move(request));
}

rt::Task<Result<>> Members::order(rt::Cx& cx, NodeId node, Request request) {
  ASPEN_CO_CHECK(co_await ask_one(cx, node, std::move(request)));
  co_return Result<>();
}

void Members::tell(const NodeId& node, Tend request) {
  if (telling_ >= kAsksMax) return;
  ++telling_;
  context_.background
      .spawn("blob notice", [this, node, request](rt::Cx& cx) { return tend(cx, node, request); })
      .then([this](rt::Outcome<>) { --telling_; });
}

}  // namespace aspen::blob
