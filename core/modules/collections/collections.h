// Replicated maps, sets, lists, cells and priority queues (docs/guides/collections.md). A write is one step
// in the log; reads and watches use the rows directly. capi/api/collection.toml describes the operations.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/collections/feed.h"
#include "core/modules/collections/protocol.h"
#include "core/modules/coord/client.h"

namespace aspen::collections {

enum class Query : uint8_t { size = 0, key = 1, index = 2 };

struct FeedInfo {
  uint64_t revision = 0;
};

class Collections final : public module::Module {
 public:
  Collections(const module::Context& context, coord::Client& client)
      : store_(*context.store), client_(client) {}

  rt::Task<Result<>> stop(rt::Cx& cx) override;
  module::Counters status() const override;

  rt::Task<Result<Outcome>> write(rt::Cx& cx, Kind kind, std::string name, Action action,
                                  std::vector<Bytes> keys, std::vector<Bytes> values, int64_t number,
                                  std::vector<Bytes> expected);
  rt::Task<Result<Outcome>> read(rt::Cx& cx, Kind kind, std::string name, Query query, Bytes key,
                                 int64_t index, bool local);
  rt::Task<Result<Bytes>> wait(rt::Cx& cx, Kind kind, std::string name);

  rt::Task<Result<uint64_t>> open(rt::Cx& cx, Kind kind, std::string name, bool initial, bool follow,
                                  bool local, uint64_t first_revision);
  rt::Task<Result<FeedInfo>> describe(rt::Cx& cx, uint64_t id);
  rt::Task<Result<std::vector<Item>>> next(rt::Cx& cx, uint64_t id);
  void close(uint64_t id);

 private:
  class ItemFeed;

  module::SystemStore& store_;
  coord::Client& client_;
  Feeds<ItemFeed> feeds_;
  uint64_t writes_ = 0;
  uint64_t reads_ = 0;
};

}  // namespace aspen::collections
