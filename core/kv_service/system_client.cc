#include "core/kv_service/system_client.h"

#include "core/kv_service/router.h"
#include "core/kv_service/watch_client.h"

namespace aspen::node {
namespace {

class SystemClientWatch final : public module::SystemWatch {
 public:
  explicit SystemClientWatch(std::unique_ptr<Watch> watch) : watch_(std::move(watch)) {}

  rt::Task<Result<kv::ChangeSet>> next(rt::Cx& cx) override {
    // No progress marks were requested, so every item has events.
    ASPEN_CO_TRY(WatchItem item, co_await watch_->next(cx));
    co_return kv::ChangeSet{item.revision, std::move(item.events)};
  }

 private:
  std::unique_ptr<Watch> watch_;
};

class SystemClient final : public module::SystemStore {
 public:
  SystemClient(Router& router, WatchClient& watches) : router_(router), watches_(watches) {}

  rt::Task<Result<kv::WriteReply>> write(rt::Cx& cx, kv::Transaction transaction) override {
    ASPEN_CO_CHECK(kv::validate(transaction));
    co_return co_await router_.write(cx, {.transaction = std::move(transaction), .keyspace = kKeyspace});
  }

  rt::Task<Result<kv::GetReply>> get(rt::Cx& cx, kv::GetRequest request) override {
    ASPEN_CO_CHECK(kv::validate_key(request.key));
    co_return co_await router_.get(cx, std::move(request), {}, kKeyspace);
  }

  rt::Task<Result<kv::RangeReply>> range(rt::Cx& cx, kv::RangeRequest request) override {
    ASPEN_CO_CHECK(kv::validate_bound(request.start));
    ASPEN_CO_CHECK(kv::validate_bound(request.end));
    co_return co_await router_.range(cx, std::move(request), {}, kKeyspace);
  }

  rt::Task<Result<kv::RangeReply>> range_local(rt::Cx& cx, kv::RangeRequest request) override {
    ASPEN_CO_CHECK(kv::validate_bound(request.start));
    ASPEN_CO_CHECK(kv::validate_bound(request.end));
    co_return co_await router_.range(cx, std::move(request), kAnyAge, kKeyspace);
  }

  std::shared_ptr<const void> hold(uint64_t revision, TimeNs now) override {
    return router_.history.hold(revision, now);
  }

  rt::Task<Result<std::unique_ptr<module::SystemWatch>>> watch(rt::Cx& cx, Bytes start, Bytes end,
                                                               uint64_t first_revision) override {
    kv::WatchRequest request{
        .start = std::move(start), .end = std::move(end), .first_revision = first_revision};
    ASPEN_CO_TRY(auto opened, co_await watches_.open(cx, std::move(request)));
    co_return std::unique_ptr<module::SystemWatch>(std::make_unique<SystemClientWatch>(std::move(opened)));
  }

  rt::Task<Result<kv::LeaseId>> grant(rt::Cx& cx, DurationNs ttl) override { return grant(cx, ttl, {}); }
  rt::Task<Result<kv::LeaseId>> grant_for_steps(rt::Cx& cx, DurationNs ttl) override {
    return grant(cx, ttl, kv::kStepLeaseMark);
  }

  rt::Task<Result<DurationNs>> renew(rt::Cx& cx, kv::LeaseId lease) override {
    ASPEN_CO_TRY(const LeasesKept kept, co_await router_.keep_alive(cx, {lease}, kKeyspace));
    if (kept.ttls.front() == 0) co_return fail(Code::NOT_FOUND, "lease {} does not exist", lease);
    co_return kept.ttls.front();
  }

  rt::Task<Result<>> revoke(rt::Cx& cx, kv::LeaseId lease) override { return revoke(cx, lease, {}); }
  rt::Task<Result<>> revoke_for_steps(rt::Cx& cx, kv::LeaseId lease) override {
    return revoke(cx, lease, kv::kStepLeaseMark);
  }

  rt::Task<Result<kv::GetReply>> wait(rt::Cx& cx, Bytes key, uint64_t revision) override {
    Request request{.kind = RequestKind::wait,
                    .body = kv::encode(kv::GetRequest{std::move(key), revision}),
                    .keyspace = kKeyspace,
                    .version = kv::kClusterVersionSteps};
    ASPEN_CO_TRY(const Bytes reply, co_await router_.call(cx, std::move(request)));
    co_return kv::decode_get_reply(BytesView(reply));
  }

  std::string why_silent() const override {
    const std::string load = router_.load();
    return load.empty() ? SystemStore::why_silent() + router_.obstacle() : "the store is busy: " + load;
  }

 private:
  static constexpr kv::Keyspace kKeyspace = kv::Keyspace::system;

  rt::Task<Result<kv::LeaseId>> grant(rt::Cx& cx, DurationNs ttl, BytesView prefix) {
    kv::Command command{
        .kind = kv::Command::Kind::lease_grant, .ttl = ttl, .prefix = Bytes(prefix), .keyspace = kKeyspace};
    ASPEN_CO_TRY(const kv::DoneReply granted, co_await router_.run(cx, std::move(command)));
    co_return granted.result;
  }

  rt::Task<Result<>> revoke(rt::Cx& cx, kv::LeaseId lease, BytesView prefix) {
    kv::Command command{.kind = kv::Command::Kind::lease_revoke,
                        .leases = {lease},
                        .prefix = Bytes(prefix),
                        .keyspace = kKeyspace};
    ASPEN_CO_CHECK(co_await router_.run(cx, std::move(command)));
    co_return Result<>();
  }

  Router& router_;
  WatchClient& watches_;
};

}  // namespace

std::unique_ptr<module::SystemStore> make_system_client(Router& router, WatchClient& watches) {
  return std::make_unique<SystemClient>(router, watches);
}

}  // namespace aspen::node
