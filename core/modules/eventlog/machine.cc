#include "core/modules/eventlog/machine.h"

namespace aspen::eventlog {
namespace {

class PageSource final : public raft::SnapshotSource {
 public:
  explicit PageSource(std::shared_ptr<Storage> storage) : storage_(std::move(storage)) {
    storage_->inspect([this](const State& state) {
      state_ = codec::encode(state);
      page_ = first_ = state.first_page();
      end_ = state.end_page();
    });
    pin_ = storage_->pin(first_);
  }

  Result<Bytes> next() override {
    if (page_ == end_) return std::exchange(ended_, true) ? Bytes() : state_;
    const Result<Pages> pages = storage_->read_pages(page_, end_);
    // CORRUPT would stop this replica, which can repair the page and send the snapshot later. OVERLOADED
    // makes the driver drop this copy, whose page may be trimmed by now and so beyond repair.
    if (!pages) return fail(Code::OVERLOADED, "{}", pages.error().message);
    page_ += pages->bytes.size() / storage_->geometry.page_bytes;
    return codec::encode(*pages);
  }

  Result<uint64_t> seek(uint64_t chunk) override {
    page_ = std::clamp(std::min(chunk, end_) * chunk_pages(), first_, end_);
    ended_ = false;
    return chunk;
  }

 private:
  const std::shared_ptr<Storage> storage_;
  Storage::Pin pin_;
  Bytes state_;
  uint64_t first_ = 0;
  uint64_t end_ = 0;
  uint64_t page_ = 0;
  bool ended_ = false;
};

// Pages go straight to their places: they are committed, so the old state has the same ones or ends earlier.
class PageSink final : public raft::SnapshotSink {
 public:
  PageSink(std::shared_ptr<Storage> storage, std::optional<raft::SnapshotMeta> meta)
      : storage_(std::move(storage)), meta_(std::move(meta)) {
    storage_->inspect([this](const State& state) {
      // After a power cut the others may have replaced records that this replica has.
      if (state.settings.durability == Durability::interval) return;
      low_ = state.first_page();
      high_ = state.end_page();
    });
  }

  uint64_t chunks() const override { return high_ / chunk_pages(); }

  Result<> write(BytesView bytes) override {
    Result<Chunk> chunk = codec::decode<Chunk>(bytes, "chunk of a log");
    if (!chunk) return fail(Code::CORRUPT, "{}", chunk.error().message);
    if (const auto* pages = std::get_if<Pages>(&*chunk)) return write_pages(*pages);
    auto* state = std::get_if<State>(&*chunk);
    const bool fits = state != nullptr && state->geometry == storage_->geometry && state->is_consistent();
    if (!fits || (meta_ && meta_->index != state->applied)) {
      return fail(Code::CORRUPT, "a snapshot has the state of another log or index");
    }
    state->restored = meta_ ? raft::encode(*meta_) : Bytes();
    state_ = std::move(*state);
    return {};
  }

  Result<> finish() override {
    const bool has_pages = state_ && (state_->first_page() == state_->end_page() ||
                                      (low_ <= state_->first_page() && state_->end_page() <= high_));
    if (!has_pages) return fail(Code::CORRUPT, "the snapshot of a log is incomplete");
    return storage_->install(*state_);
  }

 private:
  Result<> write_pages(const Pages& pages) {
    const Geometry& geometry = storage_->geometry;
    uint64_t end = pages.number;
    for (size_t at = 0; at < pages.bytes.size(); at += geometry.page_bytes, ++end) {
      if (is_intact(geometry, end, BytesView(pages.bytes).substr(at, geometry.page_bytes))) continue;
      return fail(Code::CORRUPT, "page {} of a log's snapshot does not match its checksum", end);
    }
    ASPEN_CHECK(storage_->put_pages(pages.number, pages.bytes));
    if (pages.number > high_) low_ = pages.number;
    high_ = std::max(high_, end);
    return {};
  }

  const std::shared_ptr<Storage> storage_;
  const std::optional<raft::SnapshotMeta> meta_;
  uint64_t low_ = 0;  // it has the pages [low_, high_)
  uint64_t high_ = 0;
  std::optional<State> state_;
};

class LogMachine final : public raft::StateMachine {
 public:
  LogMachine(std::shared_ptr<Storage> storage, std::shared_ptr<MachineSignals> signals)
      : storage_(std::move(storage)), signals_(std::move(signals)) {}

  Result<std::vector<Bytes>> apply(std::span<const raft::EntryPtr> entries) override {
    std::vector<Bytes> replies = storage_->apply(entries);
    signals_->applied();
    return replies;
  }
  bool ready() const override { return storage_->unwritten_bytes() < unwritten_bytes_max(); }
  Result<> check_room() const override { return storage_->check_room(); }
  Result<> check_room_for_data(size_t /*bytes*/) const override {
    return signals_->low_space ? Result<>(std::unexpected(*signals_->low_space)) : Result<>();
  }
  std::optional<uint64_t> little_room(size_t /*coming*/) const override {
    return signals_->low_space || !check_room() ? std::optional<uint64_t>(0) : std::nullopt;
  }
  raft::Index applied() const override {
    return storage_->inspect([](const State& state) { return state.applied; });
  }
  Result<raft::Index> flush() override { return storage_->flush(); }
  Result<std::unique_ptr<raft::SnapshotSource>> snapshot() override {
    return std::make_unique<PageSource>(storage_);
  }
  Result<std::unique_ptr<raft::SnapshotSink>> restore(const raft::SnapshotMeta& meta) override {
    return make_sink(storage_, meta);
  }
  std::optional<raft::SnapshotMeta> restored() const override {
    const Result<raft::SnapshotMeta> meta =
        storage_->inspect([](const State& state) { return raft::decode_snapshot_meta(state.restored); });
    return meta ? std::optional(*meta) : std::nullopt;
  }
  Result<Bytes> fingerprint() override {
    State state = storage_->inspect([](const State& own) { return own; });
    state.restored.clear();
    return codec::encode(state);
  }

 private:
  const std::shared_ptr<Storage> storage_;
  const std::shared_ptr<MachineSignals> signals_;
};

}  // namespace

std::unique_ptr<raft::StateMachine> make_machine(std::shared_ptr<Storage> storage,
                                                 std::shared_ptr<MachineSignals> signals) {
  return std::make_unique<LogMachine>(std::move(storage), std::move(signals));
}

std::unique_ptr<raft::SnapshotSink> make_sink(std::shared_ptr<Storage> storage,
                                              std::optional<raft::SnapshotMeta> meta) {
  return std::make_unique<PageSink>(std::move(storage), std::move(meta));
}

}  // namespace aspen::eventlog
