#include "core/daemon/daemons.h"

#include "core/base/codes.h"
#include "core/daemon/control.h"
#include "core/daemon/sender.h"
#include "core/daemon/server.h"

namespace aspen::daemon {
namespace {

class DaemonModule final : public Daemons {
 public:
  DaemonModule(const module::Context& context, mesh::Mesh& mesh, channel::Channels& channels)
      : services_{context, mesh, channels, Links(context.peers, mesh), TaskSet(context.background)} {
    mesh.listen([this](const mesh::Change& change) {
      if (!change.peer.live()) services_.links.drop(change.peer.id());
      const mesh::State state = change.peer.state;
      if (state == mesh::State::suspect || state == mesh::State::failed) host_.on_suspected(change.peer.id());
    });
  }

  const char* name() const override { return "daemon"; }

  std::vector<net::Subprotocol> subprotocols() override {
    net::Subprotocol protocol;
    protocol.id = module::kDaemon;
    protocol.on_stream = [this](net::Stream& stream) {
      Links::accept(stream, std::bind_front(&Server::handle, &server_));
    };
    return {protocol};
  }

  rt::Task<Result<>> stop(rt::Cx& cx) override {
    services_.tasks.cancel();
    return host_.close(cx);
  }

  module::Counters status() const override {
    module::Counters counters = host_.status();
    counters["senders"] = senders_.size();
    return counters;
  }

  rt::Task<Result<uint64_t>> register_kind(rt::Cx& cx, std::string kind) override {
    ASPEN_CO_CHECK(module::check_name("daemon kind", kind));
    ASPEN_CO_CHECK(membership().require_some(crypto::Permission::daemon));
    ASPEN_CO_TRY(const uint64_t registration, host_.add_kind(kind));
    Result<> announced = co_await services_.mesh.sync(cx);
    if (announced) co_return registration;
    host_.remove_kind(registration);
    co_return forward_error(std::move(announced));
  }

  rt::Task<Result<std::vector<Work>>> next_work(rt::Cx& cx, uint64_t registration) override {
    const std::shared_ptr<WorkQueue> queue = host_.queue(registration);
    if (!queue) co_return std::vector<Work>();
    co_return co_await queue->next(cx);
  }

  void answer(uint64_t registration, uint64_t work, Bytes data) override {
    if (const auto queue = host_.queue(registration)) queue->answer(work, std::move(data));
  }

  void fail(uint64_t registration, uint64_t work, std::string message) override {
    if (const auto queue = host_.queue(registration)) {
      queue->answer(work, std::unexpected(Error(code::REMOTE_ERROR, message.substr(0, kReasonBytesMax))));
    }
  }

  void unregister(uint64_t registration) override { host_.remove_kind(registration); }

  rt::Task<Result<Info>> spawn(rt::Cx& cx, std::string kind, std::string name,
                               std::optional<NodeId> on) override {
    ASPEN_CO_CHECK(check_daemon(membership(), name));
    ASPEN_CO_TRY(Info spawned, co_await Control(services_, name).spawn(cx, std::move(kind), on));
    if (senders_.contains(name)) senders_.at(name)->stall();  // it knows the host of a former life
    co_return spawned;
  }

  rt::Task<Result<Info>> info(rt::Cx& cx, std::string name) override {
    ASPEN_CO_CHECK(check_daemon(membership(), name));
    ASPEN_CO_TRY(const Stored stored, co_await services_.storage(name).find(cx));
    co_return describe(name, stored);
  }

  rt::Task<Result<std::vector<Info>>> list(rt::Cx& cx, std::string after) override {
    std::vector<Info> infos;
    while (infos.empty()) {
      ASPEN_CO_TRY(const Listing page, co_await list_stored(cx, *services_.node.store, membership(), after));
      if (page.empty()) break;
      for (const auto& [name, stored] : page) {
        if (stored.exists()) infos.push_back(describe(name, stored));
      }
      after = page.rbegin()->first;
    }
    co_return infos;
  }

  module::Ordered<Bytes> call(std::string name, Bytes data) override {
    return submit(name, std::move(data), true);
  }

  module::Ordered<> send(std::string name, Bytes data) override {
    return [sent = submit(name, std::move(data), false)](rt::Cx& cx) mutable -> rt::Task<Result<>> {
      ASPEN_CO_CHECK(co_await sent(cx));
      co_return Result<>();
    };
  }

  rt::Task<Result<>> subscribe(rt::Cx& cx, std::string name, std::string pattern) override {
    ASPEN_CO_CHECK(check_daemon(membership(), name));
    co_return co_await Control(services_, name).subscribe(cx, std::move(pattern));
  }

  rt::Task<Result<Migrated>> migrate(rt::Cx& cx, std::string name, std::optional<NodeId> to) override {
    ASPEN_CO_CHECK(check_daemon(membership(), name));
    co_return co_await Control(services_, name).migrate(cx, to);
  }

  rt::Task<Result<>> stop_daemon(rt::Cx& cx, std::string name) override {
    ASPEN_CO_CHECK(check_daemon(membership(), name));
    co_return co_await Control(services_, name).stop(cx);
  }

 private:
  const crypto::Membership& membership() const { return services_.node.identity.membership; }

  module::Ordered<Bytes> submit(const std::string& name, Bytes data, bool wants_reply) {
    Result<> valid = check_daemon(membership(), name);
    if (valid && data.size() > kEventBytesMax) {
      valid = aspen::fail(Code::LIMIT_EXCEEDED, "the event for {} is {} bytes; at most {}", label(name),
                          data.size(), kEventBytesMax);
    }
    if (!valid) return module::ready<Bytes>(forward_error(std::move(valid)));
    std::shared_ptr<Sender>& sender = senders_[name];
    if (!sender) {
      sender = std::make_shared<Sender>(services_, name);
      services_.tasks.spawn("daemon sender", [this, name, sender](rt::Cx& cx) -> rt::Task<Result<>> {
        co_await sender->run(cx);
        senders_.erase(name);
        co_return Result<>();
      });
    }
    return sender->submit(std::move(data), wants_reply);
  }

  Services services_;
  Host host_{services_};
  Server server_{services_, host_};
  std::map<std::string, std::shared_ptr<Sender>> senders_;
};

}  // namespace

std::unique_ptr<Daemons> Daemons::make(const module::Context& context, mesh::Mesh& mesh,
                                       channel::Channels& channels) {
  return std::make_unique<DaemonModule>(context, mesh, channels);
}

}  // namespace aspen::daemon
