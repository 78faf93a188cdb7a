#include "core/modules/channel/publisher.h"

#include "core/base/codes.h"
#include "core/base/loss.h"
#include "core/base/mutant.h"
#include "core/base/utf8.h"
#include "core/modules/channel/rejoin_period.h"
#include "core/modules/channel/value.h"
#include "core/modules/mesh/record.h"
#include "core/modules/mesh/unreached.h"
#include "core/rt/timeout.h"

namespace aspen::channel {
namespace {

std::string obstacle(const Router& router, const Publication& publication) {
  if (publication.producer != 0) return "a consumer or the egress limit";
  const std::optional<NodeId> node = router.full_node(publication.channel);
  if (!node) return "a slow subscriber";
  return fmt::format("a {} subscriber on node {}", router.outboxes().at(*node).live() ? "slow" : "failed",
                     node->short_string());
}

}  // namespace

Publisher::Publisher(const module::Context& context, mesh::Mesh& mesh, PolicyStore& policies)
    : context_(context),
      mesh_(mesh),
      policies_(policies),
      router_(policies.table(), *mesh.peer(context.identity.id()), context.defaults),
      retry_(context.executor, [this] { schedule(); }),
      expiry_(context.executor, [this] { expire(); }) {}

void Publisher::Request::complete(Result<> result) {
  unlink();
  outcome = std::move(result);
  done.set();
}

Result<size_t> Publisher::prepare(Publication& publication, Extras extras) {
  if (phase_ == Phase::stopped)
    return std::unexpected(Error(Code::SHUTDOWN, Applied::NO, "the node is closing"));
  std::string& channel = publication.channel;
  std::vector<Bytes>& messages = publication.messages;
  if (publication.producer != 0) {
    ASPEN_TRY(const Producer* producer, router_.producer(publication.producer));
    channel = producer->channel;
    if (producer->options->cbor) {
      for (Bytes& data : messages) {
        ASPEN_TRY(data, json_to_cbor(data));
      }
      std::erase_if(extras.headers, [](const module::Header& one) { return one.name == kContentType; });
      extras.headers.push_back({kContentType, kCborType});
    } else {
      for (const Bytes& data : messages) {
        ASPEN_CHECK(check_sendable(data, false));
      }
    }
  }
  if (extras.stamp && extras.stamp->cause.size() > kCauseBytesMax)
    return fail(Code::LIMIT_EXCEEDED, "a cause is {} bytes; at most {}", extras.stamp->cause.size(),
                kCauseBytesMax);
  if (!extras.headers.empty() || extras.stamp) {
    ASPEN_CHECK(module::check_headers(extras.headers));
    publication.extras = std::make_shared<Extras>(std::move(extras));
  }
  ASPEN_CHECK(check_channel(channel));
  ASPEN_CHECK(module::authorize(context_.identity.membership, module::Action::publish, channel));
  for (const Bytes& data : messages) {
    if (data.size() > kMessageBytesMax) {
      return fail(Code::LIMIT_EXCEEDED, "message for channel {} is {} bytes; at most {} (4 MiB)",
                  quoted(channel, module::kNameBytesMax), data.size(), kMessageBytesMax);
    }
  }
  const size_t bytes = publication.cost();
  if (bytes <= kPublishBytesMax) return bytes;
  return fail(Code::LIMIT_EXCEEDED,
              "{} messages for channel {} take {} bytes with overhead; at most {} in one call, so split them",
              messages.size(), quoted(channel, module::kNameBytesMax), bytes, kPublishBytesMax);
}

module::Ordered<> Publisher::publish(Publication publication, Extras extras, bool no_wait) {
  Result<size_t> bytes = prepare(publication, std::move(extras));
  if (!bytes) return module::ready<void>(forward_error(std::move(bytes)));
  if (publication.messages.empty()) return module::ready<void>({});
  if (ready() && !publication.tally &&
      (waiting_.empty() || (publication.ledger && !is_behind(publication)))) {
    schedule();
    Result<bool> queued = router_.try_publish(publication, context_.executor.now());
    if (!queued) return module::ready<void>(forward_error(std::move(queued)));
    if (*queued) return module::ready<void>({});
  }
  if (waiting_bytes_ + *bytes > kWaitingBytesMax) {
    return module::ready<void>(
        fail(Code::OVERLOADED, "{} bytes wait to be published; at most {}, so let earlier calls complete",
             waiting_bytes_, kWaitingBytesMax));
  }
  auto request = std::make_unique<Request>();
  request->publication = std::move(publication);
  request->bytes = *bytes;
  request->no_wait = no_wait;
  return enqueue(std::move(request));
}

bool Publisher::has_caught_up() {
  const std::optional<TimeNs> resumed_at = context_.executor.resumed_at();
  if (std::exchange(resumed_at_, resumed_at) != resumed_at && resumed_at &&
      context_.executor.now() < *resumed_at + kFreezeTime && !ASPEN_MUTANT("channel-publishes-after-pause")) {
    ++catching_up_;
    context_.background.spawn("publisher after a pause", [this](rt::Cx& cx) -> rt::Task<Result<>> {
      std::ignore = co_await rt::timeout(cx, kCatchUpTime, [this](rt::Cx& task) { return mesh_.sync(task); });
      --catching_up_;
      schedule();
      co_return Result<>();
    });
  }
  return catching_up_ == 0;
}

bool Publisher::is_behind(const Publication& publication) {
  for (Request* one = waiting_.front(); one != nullptr; one = waiting_.next(*one)) {
    if (one->publication.channel == publication.channel || ASPEN_MUTANT("output-waits-for-other-daemons"))
      return true;
  }
  return false;
}

Allowance Publisher::allowance(const std::string& channel) {
  if (!ready() || !waiting_.empty() || !check_channel(channel)) return {};
  if (!conditions_) conditions_ = std::make_shared<bool>();
  return {std::min(router_.free_space(channel), kAllowanceBytesMax), conditions_};
}

void Publisher::publish_accepted(std::string channel, std::vector<std::shared_ptr<Payload>> messages) {
  Publication publication{.channel = std::move(channel), .packed = std::move(messages)};
  schedule();
  if (ready() && waiting_.empty() &&
      router_.try_publish(publication, context_.executor.now()).value_or(false))
    return;
  end_allowances();
  Request& request = accepted_.emplace_back();
  request.accepted = true;
  request.bytes = publication.cost();
  request.publication = std::move(publication);
  waiting_.push_back(request);
}

module::Ordered<Report> Publisher::publish_report(Publication publication, PublishOptions options) {
  const auto tally = publication.tally = std::make_shared<Tally>();
  module::Ordered<> published =
      publish(std::move(publication), {std::move(options.headers)}, options.no_wait);
  return [tally, published = std::move(published)](rt::Cx& cx) mutable -> rt::Task<Result<Report>> {
    ASPEN_CO_CHECK(co_await published(cx));
    Report report{.attempted = static_cast<uint32_t>(tally->size())};
    for (const auto& [subscription, outcome] : *tally) {
      if (outcome == Outcome::delivered) {
        ++report.delivered;
      } else {
        report.refused.push_back(subscription.first);
        report.reasons.emplace_back(to_string(outcome));
      }
    }
    co_return report;
  };
}

module::Ordered<> Publisher::flush(Flush level) {
  if (phase_ == Phase::stopped) return module::ready<void>(fail(Code::SHUTDOWN, "the node is closing"));
  if (phase_ == Phase::idle) return module::ready<void>({});
  auto request = std::make_unique<Request>();
  request->stage = Request::Stage::flush;
  request->level = level;
  return enqueue(std::move(request));
}

rt::Task<Result<std::shared_ptr<Ledger>>> Publisher::open_ledger(rt::Cx& cx, Debts inherited) {
  // Only a publisher knows which of those subscribers still exist.
  if (!inherited.owed.empty() || !inherited.creditors.empty()) {
    module::Ordered<> announced = enqueue(std::make_unique<Request>());
    ASPEN_CO_CHECK(co_await announced(cx));
    schedule();
  }
  co_return std::make_shared<Ledger>(router_, std::move(inherited));
}

rt::Task<Result<uint64_t>> Publisher::produce(rt::Cx& cx, std::string channel, ProducerOptions options) {
  auto empty = std::make_unique<Request>();
  empty->publication.channel = channel;
  ASPEN_CO_CHECK(prepare(empty->publication, {}));
  ASPEN_CO_CHECK(check_condition(options.consumer_tags));
  module::Ordered<> announced = enqueue(std::move(empty));
  ASPEN_CO_CHECK(co_await announced(cx));
  co_return router_.open_producer(std::move(channel), std::move(options));
}

rt::Task<Result<std::vector<ConsumerInfo>>> Publisher::consumers(rt::Cx& cx, uint64_t producer,
                                                                 uint32_t active_min) {
  for (;;) {
    ASPEN_CO_TRY(const Producer* source, router_.producer(producer));
    if (const uint32_t limit = source->options->consumers_max; limit > 0 && active_min > limit)
      co_return fail(Code::INVALID_ARGUMENT, "cannot wait for {} consumers; consumers_max is {}", active_min,
                     limit);
    std::vector<ConsumerInfo> all = router_.consumers(*source, cx.now());
    const auto active = std::ranges::count(all, std::string_view(kActiveConsumer), &ConsumerInfo::state);
    if (std::cmp_greater_equal(active, active_min)) co_return all;
    if (const Result<> woken = co_await subscribers_changed_.wait(cx); !woken)
      co_return fail(woken.error().code, "{} of {} consumers are there: {}", active, active_min,
                     woken.error().message);
  }
}

void Publisher::close_producer(uint64_t producer) {
  router_.close_producer(producer);
  subscribers_changed_.notify_all();
  schedule();
}

module::Ordered<> Publisher::enqueue(std::unique_ptr<Request> request) {
  if (phase_ == Phase::idle) {
    phase_ = Phase::announcing;
    context_.background.spawn("announce publisher", [this](rt::Cx& cx) { return announce(cx); });
  }
  waiting_.push_back(*request);
  waiting_bytes_ += request->bytes;
  schedule();
  return [this, request = std::move(request)](rt::Cx& cx) { return wait(cx, *request); };
}

rt::Task<Result<>> Publisher::wait(rt::Cx& cx, Request& request) {
  Result<> woken = co_await request.done.wait(cx);
  const bool interrupted = !request.done.is_set();
  if (interrupted) {
    request.complete(std::move(woken));
    schedule();
  }
  if (request.outcome) co_return request.outcome;
  Error& why = request.outcome.error();
  why.applied = request.stage == Request::Stage::publish ? Applied::NO : Applied::MAYBE;
  if (interrupted && request.stage == Request::Stage::publish) {
    why.message = fmt::format("nothing was published on {} while waiting for {}: {}",
                              quoted(request.publication.channel, module::kNameBytesMax),
                              ready() ? obstacle(router_, request.publication) : "the mesh", why.message);
  }
  if (interrupted && request.flush_through) {
    const bool handled = request.level >= Flush::handled;
    for (const auto& [node, outbox] : router_.outboxes()) {
      if (!outbox.live() || !outbox.holds(*request.flush_through, handled, cx.now())) continue;
      const mesh::Peer* peer = mesh_.peer(node);
      why.message +=
          fmt::format(", waiting for {} to {} its messages",
                      module::describe(node, peer != nullptr ? mesh::process_of(*peer) : module::Process()),
                      handled ? "handle" : "receive");
      co_return request.outcome;
    }
    if (handled) why.message += "; check that each reliable queue group has a member";
  }
  co_return request.outcome;
}

// One offer covers every channel: a subscriber that sees it sends this node each new subscription.
rt::Task<Result<>> Publisher::announce(rt::Cx& cx) {
  if (phase_ == Phase::stopped) co_return Result<>();
  const mesh::Offer offer{mesh::OfferKind::publication, ""};
  const Result<> offered = mesh_.offer(offer);
  Result<> synced = offered;
  if (offered) synced = co_await sync_after_rejoin(cx, context_, mesh_);
  if (synced) synced = co_await policies_.wait_until_current(cx);
  if (phase_ == Phase::stopped) co_return Result<>();
  if (synced) {
    phase_ = Phase::running;
    for (const mesh::Peer* peer : mesh_.catalog()) on_change({*peer, {}, {}});
  } else {
    if (offered) mesh_.withdraw(offer);
    phase_ = Phase::idle;
    fail_waiting(synced.error());
  }
  schedule();
  co_return Result<>();
}

void Publisher::fail_waiting(const Error& why) {
  while (Request* request = waiting_.front()) request->complete(std::unexpected(why));
}

void Publisher::step() {
  if (phase_ == Phase::stopped) return;
  if (ready()) router_.rebalance(context_.executor.now());
  serve_waiting();
  if (router_.expiring() && !expiry_.armed()) expiry_.arm(context_.executor.now() + kCloseTime);
  for (const NodeId& node : router_.take_changed()) {
    const Outbox* outbox = router_.find(node);
    if (outbox == nullptr) {
      senders_.erase(node);
    } else if (outbox->bytes() > 0 || senders_.contains(node)) {
      senders_.try_emplace(node, context_, router_, node, [this] { schedule(); }).first->second.pump();
    }
  }
}

Result<bool> Publisher::advance(Request& request, const Lines& blocked) {
  const TimeNs now = context_.executor.now();
  Publication& publication = request.publication;
  if (request.stage == Request::Stage::flush) {
    if (blocked.empty() && !request.flush_through) request.flush_through = router_.sequence();
    if (!request.flush_through) return false;
    return router_.flushed(*request.flush_through, request.level, now);
  }
  if (request.stage == Request::Stage::publish) {
    if (!ready() || (publication.messages.empty() && publication.packed.empty())) return ready();
    if (!blocked.empty() && ASPEN_MUTANT("output-waits-for-other-daemons")) return false;
    bool queued = false;
    if (!blocked.contains({publication.channel, publication.producer})) {
      ASPEN_TRY(queued, router_.try_publish(publication, now));
    }
    if (!queued && !request.no_wait) return false;
    if (!queued) {
      ++backpressure_;
      return fail(code::BACKPRESSURE, "backpressure: a publish on {} would wait for {}; try again later",
                  quoted(publication.channel, module::kNameBytesMax), obstacle(router_, publication));
    }
    request.stage = Request::Stage::report;
  }
  return !publication.tally || router_.complete(*publication.tally, now);
}

void Publisher::serve_waiting() {
  const TimeNs now = context_.executor.now();
  Lines blocked;
  waiting_bytes_ = 0;
  for (Request* next = waiting_.front(); next != nullptr;) {
    Request& request = *std::exchange(next, waiting_.next(*next));
    if (Result<bool> done = advance(request, blocked); !done) {
      if (request.accepted) router_.note_refusal(done.error());
      request.complete(forward_error(std::move(done)));
    } else if (*done) {
      request.complete({});
    } else if (request.stage == Request::Stage::publish) {
      blocked.insert({request.publication.channel, request.publication.producer});
      waiting_bytes_ += request.bytes;
    }
  }
  accepted_.remove_if([](const Request& request) { return request.done.is_set(); });
  if (!waiting_.empty()) retry_.arm(now + kProgressInterval);
}

Tail Publisher::tail(const NodeId& node, uint64_t subscription) {
  Outbox* outbox = router_.find(node);
  return {outbox != nullptr ? outbox->expose_tail(subscription) : 0};
}

void Publisher::on_change(const mesh::Change& change) {
  if (phase_ != Phase::running) return;
  end_allowances();
  router_.update(change, context_.executor.now());
  subscribers_changed_.notify_all();
  schedule();
}

void Publisher::on_policies_read(bool changed) {
  if (phase_ != Phase::running) return;
  if (changed) {
    end_allowances();
    router_.on_policies_changed();
  }
  subscribers_changed_.notify_all();
  schedule();
}

void Publisher::expire() {
  router_.expire(context_.executor.now());
  schedule();
}

void Publisher::on_connected(const NodeId& node) {
  if (const auto sender = senders_.find(node); sender != senders_.end()) sender->second.on_connected();
}

void Publisher::on_liveness(const NodeId& node) {
  if (const auto sender = senders_.find(node); sender != senders_.end()) sender->second.pump();
  if (phase_ == Phase::running && !look_.armed() && context_.peers.is_silent(node))
    look_.arm(context_.executor.now());
}

// Repeats while some subscriber or all members are silent.
void Publisher::look_around() {
  const TimeNs now = context_.executor.now();
  const std::vector<crypto::TicketPeer> members = context_.peers.members();
  const bool alone =
      !members.empty() && std::ranges::none_of(members, [this](const crypto::TicketPeer& member) {
        const net::Connection* connection = context_.peers.find(member.node);
        if (connection != nullptr) connection->probe();
        return connection != nullptr && connection->liveness() == net::Liveness::answering;
      });
  router_.set_alone(alone);
  bool troubled = alone;
  std::set<NodeId> unreached;
  for (const auto& [node, outbox] : router_.outboxes()) {
    troubled |= outbox.liveness() != net::Liveness::answering && outbox.live();
    if (!alone && outbox.shortfall(UINT64_MAX, now) == Outbox::Shortfall::unreachable) unreached.insert(node);
  }
  // Offers are counted, so those that stay do not change the record.
  std::erase_if(unreached,
                [this](const NodeId& node) { return !mesh_.offer(mesh::unreached_offer(node, true)); });
  for (const NodeId& node : std::exchange(unreached_, unreached))
    mesh_.withdraw(mesh::unreached_offer(node, true));
  if (troubled) look_.arm(now + kRedialDelayMax);
}

rt::Task<Result<>> Publisher::stop(rt::Cx& cx) {
  end_allowances();
  module::Ordered<> last = flush(Flush::received);
  Result<> flushed = co_await last(cx);
  if (!flushed && flushed.error().code == Code::UNAVAILABLE)
    report_loss("closing: {}", flushed.error().message);
  router_.report_undelivered();
  phase_ = Phase::stopped;
  fail_waiting(Error(Code::SHUTDOWN, "the node is closing"));
  senders_.clear();
  retry_.disarm();
  expiry_.disarm();
  look_.disarm();
  co_return flushed;
}

void Publisher::add_status(module::Counters& counters) const {
  counters["waiting_bytes"] = waiting_bytes_;
  counters["backpressure_total"] = backpressure_;
  router_.add_status(counters, context_.executor.now());
}

}  // namespace aspen::channel
