// A system keyspace in memory, on a virtual clock. A page has one entry, and a renewal takes a second.
#pragma once

#include <map>

#include "core/module/system_store.h"
#include "core/rt/notify.h"
#include "core/rt/test_world.h"

namespace aspen::module {

class TestStore : public SystemStore, public testing::Test {
 protected:
  // No value: erases the row.
  void change(BytesView rest, std::optional<Bytes> value) {
    kv::Event event{.key = system_key(Area::wasm, rest)};
    if (value) event.record = {.value = *value, .mod_revision = history_.size()};
    history_.push_back(std::move(event));
    changed_.notify_all();
  }
  void compact() { compacted_ = history_.size() - 1; }
  // Undoes the last `count` changes, as a restore does.
  void restore(size_t count) {
    std::ranges::fill(history_.end() - static_cast<ptrdiff_t>(count), history_.end(),
                      kv::Event{.key = system_key(Area::wasm, "absent")});
    change("absent", std::nullopt);
    compact();
  }
  void TearDown() override {
    root_.cancel({rt::CancelKind::user, "the test is over"});
    root_.close([] {});
    world_.run();
  }

  rt::TestWorld world_;
  rt::Region root_{world_.executor};
  std::function<void()> on_page_ = [] {};
  bool quorum_ = true;
  kv::LeaseId lease_ = 0;  // the only one that exists

 private:
  struct Watch final : SystemWatch {
    Watch(TestStore& store, uint64_t revision) : store(store), revision(revision) {}
    rt::Task<Result<kv::ChangeSet>> next(rt::Cx& cx) override {
      while (revision >= store.history_.size()) ASPEN_CO_CHECK(co_await store.changed_.wait(cx));
      if (revision <= store.compacted_) co_return fail(Code::COMPACTED, "compacted");
      const uint64_t at = revision++;
      co_return kv::ChangeSet{at, {store.history_[at]}};
    }
    TestStore& store;
    uint64_t revision;
  };

  rt::Task<Result<kv::RangeReply>> range(rt::Cx& /*cx*/, kv::RangeRequest request) override {
    on_page_();
    kv::RangeReply page{.revision = request.revision != 0 ? request.revision : history_.size() - 1};
    if (page.revision < compacted_) co_return fail(Code::COMPACTED, "compacted");
    std::map<Bytes, std::optional<kv::Record>> rows;
    for (uint64_t at = 1; at <= page.revision; ++at) rows[history_[at].key] = history_[at].record;
    const auto row = rows.lower_bound(request.start);
    if (row == rows.end()) co_return page;
    if (row->second) page.entries.push_back({row->first, *row->second});
    page.more = true;
    page.continuation = row->first + '\0';
    co_return page;
  }
  rt::Task<Result<std::unique_ptr<SystemWatch>>> watch(rt::Cx& cx, Bytes /*start*/, Bytes /*end*/,
                                                       uint64_t first_revision) override {
    ASPEN_CO_CHECK(co_await await_quorum(cx));
    co_return std::make_unique<Watch>(*this, first_revision);
  }
  rt::Task<Result<kv::LeaseId>> grant(rt::Cx& /*cx*/, DurationNs /*ttl*/) override {
    co_return lease_ = ++grants_;
  }
  rt::Task<Result<DurationNs>> renew(rt::Cx& cx, kv::LeaseId lease) override {
    ASPEN_CO_CHECK(co_await cx.sleep(kSecond));
    ASPEN_CO_CHECK(co_await await_quorum(cx));
    if (lease != lease_) co_return fail(Code::NOT_FOUND, "expired");
    co_return kNever;
  }
  rt::Task<Result<>> await_quorum(rt::Cx& cx) const {
    while (!quorum_) ASPEN_CO_CHECK(co_await cx.sleep(kSecond));
    co_return Result<>();
  }

  template <typename T = void>
  static rt::Task<Result<T>> unused() {
    co_return fail(Code::UNSUPPORTED, "not in this store");
  }
  rt::Task<Result<kv::WriteReply>> write(rt::Cx&, kv::Transaction) override {
    return unused<kv::WriteReply>();
  }
  rt::Task<Result<kv::GetReply>> get(rt::Cx&, kv::GetRequest) override { return unused<kv::GetReply>(); }
  rt::Task<Result<kv::GetReply>> wait(rt::Cx&, Bytes, uint64_t) override { return unused<kv::GetReply>(); }
  rt::Task<Result<kv::LeaseId>> grant_for_steps(rt::Cx&, DurationNs) override {
    return unused<kv::LeaseId>();
  }
  rt::Task<Result<>> revoke(rt::Cx&, kv::LeaseId) override { return unused(); }
  rt::Task<Result<>> revoke_for_steps(rt::Cx&, kv::LeaseId) override { return unused(); }

  std::vector<kv::Event> history_{1};  // by revision
  uint64_t compacted_ = 0;
  kv::LeaseId grants_ = 0;
  rt::Notify changed_;
};

}  // namespace aspen::module
