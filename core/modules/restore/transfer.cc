#include "core/modules/restore/transfer.h"

#include "core/module/ask.h"
#include "core/module/disk.h"
#include "core/module/peer_table.h"
#include "core/replicas/host.h"

namespace aspen::restore {
namespace {

constexpr DurationNs kSpaceTime = 2 * kSecond;
// Members that differ by less take turns.
constexpr uint64_t kSpaceGrainBytes = 8u << 20;

// The sender's end of one object's stream.
class Transfer {
 public:
  Transfer(const module::Context& context, Receive target) : context_(context), target_(std::move(target)) {}
  ~Transfer() {
    if (pipe_ != nullptr) pipe_->end();
  }
  Transfer(const Transfer&) = delete;

  // An empty record is the end, and waits for the outcome.
  rt::Task<Result<>> send(rt::Cx& cx, Bytes record) {
    const Result<> sent = co_await try_to_send(cx, std::move(record));
    if (sent) co_return sent;
    co_return fail(sent.error().code, "cannot restore {}: {}",
                   module::object_title(target_.kind, target_.name), sent.error().message);
  }

 private:
  rt::Task<Result<>> open(rt::Cx& cx) {
    std::map<std::pair<uint64_t, uint64_t>, NodeId> by_space;
    const auto spaces = co_await free_space(cx, context_);  // in the loop's head, it crashes GCC 16
    for (const auto& [node, bytes] : spaces)
      by_space[{bytes / kSpaceGrainBytes, cx.env().random_u64()}] = node;
    net::Connection* connection = by_space.empty() ? nullptr : context_.peers.find(by_space.rbegin()->second);
    if (connection == nullptr) co_return fail(Code::UNAVAILABLE, "no member answers");
    ASPEN_CO_TRY(net::Stream * stream, connection->open_stream(module::kRestore));
    pipe_ = module::Pipe::of(*stream, kPipeLimits);
    pipe_->send(codec::encode(target_));
    unanswered_ = 1;
    co_return Result<>();
  }

  rt::Task<Result<>> try_to_send(rt::Cx& cx, Bytes record) {
    if (pipe_ == nullptr) ASPEN_CO_CHECK(co_await open(cx));
    if (done_) co_return Result<>();
    const size_t ahead = record.empty() ? 0 : lab_limit("restore-records-ahead", kRecordsAhead, 1);
    pipe_->send(std::move(record));
    for (++unanswered_; unanswered_ > ahead && !done_; --unanswered_) {
      ASPEN_CO_TRY(const Bytes frame, co_await pipe_->next(cx, kRecordTime));
      ASPEN_CO_TRY(const Reply reply, codec::decode<Reply>(frame, "reply to a restore"));
      if (reply.error) co_return std::unexpected(*reply.error);
      done_ = reply.last;
    }
    co_return Result<>();
  }

  const module::Context& context_;
  const Receive target_;
  std::shared_ptr<module::Pipe> pipe_;
  size_t unanswered_ = 0;
  bool done_ = false;
};

rt::Task<Result<>> take_records(rt::Cx& cx, const module::Context& context, module::Host& node,
                                const module::Caller& caller, module::Pipe& pipe) {
  ASPEN_CO_TRY(const Bytes frame, co_await pipe.next(cx, kStepTime));
  ASPEN_CO_TRY(const Receive request, codec::decode<Receive>(frame, "request to restore"));
  if (request.kind.empty()) co_return Result<>();
  const module::BackupSource source = [&](rt::Cx& task) -> rt::Task<Result<Bytes>> {
    pipe.send(codec::encode(Reply{}));
    ASPEN_CO_TRY(Bytes record, co_await pipe.next(task, kSenderTime));
    ASPEN_CO_CHECK(context.disk->check_space(record.size()));
    co_return record;
  };
  for (replicas::Kind* kind : replicas::kinds_of(node.modules())) {
    auto* host = dynamic_cast<replicas::Host*>(kind);
    if (host == nullptr || host->noun != request.kind) continue;
    ASPEN_CO_CHECK(co_await host->receive(cx, request.name, request.group, source));
    co_return co_await module::audit(cx, node.modules().get<module::Audit>(), caller,
                                     {request.kind + "-restore", request.name});
  }
  co_return fail(Code::PROTOCOL, "only stores and logs are restored");
}

}  // namespace

rt::Task<std::map<NodeId, uint64_t>> free_space(rt::Cx& cx, const module::Context& context) {
  std::map<NodeId, uint64_t> spaces;
  rt::Region asking(cx);
  if (context.disk->has_home()) spaces[context.identity.id()] = context.disk->available_bytes();
  for (const crypto::TicketPeer& member : context.peers.all_members()) {
    asking.spawn("free space", [&, node = member.node](rt::Cx& task) -> rt::Task<Result<>> {
      const Result<Bytes> frame = co_await module::ask(task, context.peers, node, module::kRestore, 1,
                                                       codec::encode(Receive{}), kSpaceTime);
      const Result<Reply> reply = codec::decode<Reply>(frame.value_or(Bytes()), "reply to a restore");
      if (reply && !reply->error) spaces[node] = reply->available_bytes;
      co_return Result<>();
    });
  }
  co_await asking.close();
  co_return spaces;
}

rt::Task<Result<Targets>> send_objects(rt::Cx& cx, const module::Context& context, Source& source,
                                       const char* part, Targets targets, SendOptions options) {
  std::optional<Transfer> transfer;
  raft::GroupId sent = 0;
  for (source.select(part); !targets.empty();) {
    ASPEN_CO_TRY(Record record, co_await source.next(cx));
    if (record.bytes.empty()) break;
    if (!targets.contains(record.group)) continue;
    if (std::exchange(sent, record.group) != record.group) transfer.emplace(context, targets.at(sent));
    if (options.mentions != nullptr)
      ASPEN_CO_CHECK(co_await source.lane.run(cx, [&] { return options.mentions->add(record); }));
    ASPEN_CO_CHECK(co_await transfer->send(cx, std::move(record.bytes)));
    if (!record.last) continue;
    if (targets.size() == 1) {
      ASPEN_CO_CHECK(co_await source.check_read(cx));
      if (options.before_end) ASPEN_CO_CHECK(co_await options.before_end(cx));
    }
    ASPEN_CO_CHECK(co_await transfer->send(cx, {}));
    targets.erase(sent);
  }
  co_return targets;
}

rt::Task<Result<>> begin_empty_logs(rt::Cx& cx, const module::Context& context, Targets targets) {
  for (const auto& [group, target] : targets) {
    Transfer transfer(context, target);
    ASPEN_CO_CHECK(co_await transfer.send(cx, {}));
  }
  co_return Result<>();
}

rt::Task<Result<>> receive_object(rt::Cx& cx, const module::Context& context, module::Host& node,
                                  module::Caller caller, std::shared_ptr<module::Pipe> pipe) {
  const Result<> taken = co_await take_records(cx, context, node, caller, *pipe);
  Reply reply{.last = true, .available_bytes = context.disk->available_bytes()};
  if (!taken) reply.error = taken.error();
  pipe->send(codec::encode(reply));
  pipe->end();
  co_return Result<>();
}

}  // namespace aspen::restore
