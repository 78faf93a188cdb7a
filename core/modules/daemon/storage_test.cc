#include "core/modules/daemon/storage.h"

#include "core/module/test_store.h"
#include "core/modules/daemon/actors/actor_storage.h"

namespace aspen::daemon {
namespace {

// Compacts revision 1 right after the first read. That read has a second page.
class CompactingStore : public module::TestStore {
 protected:
  void run(std::function<rt::Task<Result<>>(rt::Cx&)> body) {
    root_.spawn("test", std::move(body));
    world_.run();
  }

 private:
  rt::Task<Result<kv::WriteReply>> write(rt::Cx& /*cx*/, kv::Transaction transaction) override {
    for (const kv::Op& op : transaction.then) rows_[op.key] = op.value;
    co_return kv::WriteReply{.succeeded = true};
  }
  rt::Task<Result<kv::RangeReply>> range(rt::Cx& /*cx*/, kv::RangeRequest request) override {
    if (request.revision == 1) co_return fail(Code::COMPACTED, "compacted");
    kv::RangeReply page{.revision = std::exchange(revision_, 2)};
    for (const auto& [key, value] : rows_) {
      if (key >= request.start && key < request.end) page.entries.push_back({key, {.value = value}});
    }
    page.more = page.revision == 1;
    page.continuation = (page.entries.empty() ? request.start : page.entries.back().key) + '\0';
    co_return page;
  }

  std::map<Bytes, Bytes> rows_;
  uint64_t revision_ = 1;
};

TEST_F(CompactingStore, ALogIsReadWithItsHeaders) {
  Storage storage(*this, "d");
  const Batch batch{.epoch = 1, .first = 1, .inputs = {{.data = "x", .headers = {{"trace", "7"}}}}};
  std::vector<Batch> read;
  run([&](rt::Cx& cx) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await storage.append(cx, {}, batch, {}));
    ASPEN_CO_TRY(read, co_await storage.read_log(cx, 1));
    co_return Result<>();
  });
  ASSERT_EQ(read.size(), 1U);
  EXPECT_EQ(read[0].inputs.at(0).headers.size(), 1U);
}

TEST_F(CompactingStore, AnActorIsReadAcrossPages) {
  std::string kind;
  run([&](rt::Cx& cx) -> rt::Task<Result<>> {
    ASPEN_CO_TRY(const StoredActor stored,
                 co_await read_actor(cx, *this, {.kind = "cart", .name = "cart/1"}));
    kind = stored.row.kind;
    co_return Result<>();
  });
  EXPECT_EQ(kind, "cart");
}

}  // namespace
}  // namespace aspen::daemon
