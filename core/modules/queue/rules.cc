#include "core/modules/queue/rules.h"

#include <ranges>

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/base/codes.h"
#include "core/modules/queue/backlog.h"

namespace aspen::coord::queue {
namespace {

constexpr uint32_t kMaintenancePerStep = 100;
constexpr uint32_t kMaintenancePerHook = 500;
// Once an entry has changed so many rows, ticks serve the remaining waiters.
constexpr size_t kHandOverRowsMax = 2500;

// One step or hook, from loading the state to saving it.
class Update {
 public:
  explicit Update(Object& object) : object_(object) { state_ = rows_.check(decode_state(object.state())); }

  Result<Bytes> apply(const Batch& batch, ClaimId /*claim*/) {
    if (!batch.atomic) maintain(kMaintenancePerStep);  // a transaction may have thousands of steps
    Reply reply;
    Weight weight;
    for (const Operation& operation : batch.operations) {
      if (!weight.add(operation))
        return fail(Code::LIMIT_EXCEEDED, "the batch for queue {} is too large", object_.name());
      Outcome outcome = std::visit([this](const auto& one) { return this->run(one); }, operation);
      if (batch.atomic && outcome.refusal) return std::unexpected(*outcome.refusal);
      reply.outcomes.push_back(std::move(outcome));
    }
    serve_waiters();
    for (size_t i = 0; i < reply.outcomes.size(); ++i) {
      if (reply.outcomes[i].position == 0) continue;
      // If this very entry has served it, the client must not wait for a later change.
      const Take& take = std::get<Take>(batch.operations[i]);
      const std::optional<Claim> claim = rows_.check(object_.find({take.taker.lease, take.waiter}));
      if (claim && !claim->waiting) --reply.outcomes[i].position;
    }
    return encode_reply(std::move(reply));
  }

  Result<Bytes> apply(const Open& /*open*/, ClaimId claim) {
    ASPEN_CHECK(check_unused(claim));
    ASPEN_CHECK(object_.grant(claim, codec::encode(TakerRow{})));
    return Bytes();
  }

  Result<Bytes> apply(const Delete& /*request*/, ClaimId /*claim*/) {
    if (!state_.exists) return fail(Code::NOT_FOUND, "queue {} does not exist", object_.name());
    backlog_.erase();
    maintain(kMaintenancePerHook);
    return Bytes();
  }

  Result<Bytes> apply(const Configure& settings, ClaimId /*claim*/) {
    backlog_.configure(settings);
    return Bytes();
  }

  void abandon(const Claim& claim) {
    release_handed(claim, kBatchItemsMax);
    if (const std::optional<TakerRow> taker = as_taker(claim)) rows_.append(state_.orphans, taker->held);
  }

  void maintain(uint32_t count) {
    backlog_.maintain(lab_limit("queue-maintenance", count, 2));
    serve_waiters();
  }

  Result<> save() {
    ASPEN_TEST_ASSERT(!rows_.ok() || state_.items() > 0 || state_.bytes == 0);
    // A blocked item waits for an older one with its key.
    ASPEN_TEST_ASSERT(!rows_.ok() || state_.blocked == 0 ||
                      state_.delayed + state_.ready.size + state_.in_flight + state_.dead > 0);
    ASPEN_TEST_ASSERT(!rows_.ok() || state_.first_timer.empty() == (state_.delayed + state_.seen == 0));
    for (const auto& [id, taker] : takers_) ASPEN_CHECK(object_.grant(id, codec::encode(taker)));
    object_.set_due(can_serve() ? object_.now() : backlog_.next_due());
    // The generation must outlive the takers that refer to an earlier one.
    const bool needed = state_.exists || !state_.sweep.empty() || object_.claims() > 0;
    object_.state() = needed ? codec::encode(state_) : Bytes();
    return rows_.flush();
  }

 private:
  Outcome run(const Put& put) { return backlog_.put(put); }

  Outcome run(const Take& take) {
    if (reply_bytes_ >= kItemBytesMax) return {.deferred = true};
    if (const Result<> valid = check_taker(take); !valid) return {.refusal = valid.error()};
    serve_waiters();  // earlier operations of the batch may have made items ready
    const bool waits = take.waiter != 0 && (state_.ready.size == 0 || object_.waiters() > 0);
    if (waits) {
      const Result<> in_line = object_.wait({take.taker.lease, take.waiter}, codec::encode(take));
      if (!in_line) return {.refusal = in_line.error()};
    }
    backlog_.configure(take.settings);
    if (object_.waiters() > 0) return {.position = waits ? object_.index() : 0};
    return deliver(take, reply_bytes_);
  }

  Outcome run(const Settle& settle) {
    std::map<uint64_t, TakerRow*> holders;
    for (const Receipt& receipt : settle.receipts) {
      if (state_.is_deleted_id(receipt.id))
        return {.refusal = fail(code::FENCED, "{}", deleted_id_text(object_.name(), receipt.id)).error()};
      const ItemRow* item = rows_.find(receipt.id);
      const bool current = item != nullptr && item->token != 0 && item->token == receipt.token;
      TakerRow* taker = current ? find_taker(item->taker) : nullptr;
      if (taker != nullptr && holders.emplace(receipt.id, taker).second) continue;
      return {.refusal =
                  fail(code::FENCED,
                       "item {} of queue {} is no longer held: it was already acknowledged or returned, "
                       "or its visibility timeout expired",
                       receipt.id, object_.name())
                      .error()};
    }
    for (const auto& [id, taker] : std::views::reverse(holders)) {  // so that each returns to the head
      rows_.unlink(taker->held, id);
      taker->bytes -= rows_.edit(id).size;
      backlog_.settle(id, settle);
    }
    return {};
  }

  Outcome run(const Redrive& redrive) {
    Outcome outcome;
    for (const uint64_t id : redrive.ids) outcome.count += backlog_.redrive(id, redrive.discard) ? 1 : 0;
    return outcome;
  }

  Outcome run(const Close& close) {
    const TakerRow* taker = find_taker(close.taker);
    if (taker != nullptr && taker->held.size > 0) return {};
    if (takers_.erase(close.taker) > 0) rows_.check(object_.remove(close.taker));
    return {.count = 1};
  }

  Outcome run(const Leave& leave) {
    const std::optional<Claim> claim = rows_.check(object_.find(leave.waiter));
    if (!claim || as_taker(*claim)) return {};
    rows_.check(object_.remove(claim->id));
    release_handed(*claim, leave.releases);
    return {};
  }

  Result<> check_unused(ClaimId id) {
    ASPEN_TRY(const auto claim, object_.find(id));
    if (claim) return fail(Code::ALREADY_EXISTS, "the claim on queue {} exists already", object_.name());
    return {};
  }

  std::optional<TakerRow> as_taker(const Claim& claim) const {
    if (claim.waiting || claim.provisional) return std::nullopt;
    const TakerRow taker = codec::decode<TakerRow>(claim.data, "taker").value_or(TakerRow{});
    return taker.generation == state_.generation ? taker : TakerRow{};
  }

  // Null once its lease has ended.
  TakerRow* find_taker(ClaimId id) {
    if (const auto found = takers_.find(id); found != takers_.end()) return &found->second;
    const std::optional<Claim> claim = rows_.check(object_.find(id));
    const auto taker = claim && rows_.check(object_.alive(id.lease)) ? as_taker(*claim) : std::nullopt;
    return taker ? &(takers_[id] = *taker) : nullptr;
  }

  Result<> check_taker(const Take& take) {
    const TakerRow* taker = find_taker(take.taker);
    if (taker == nullptr) return fail(code::FENCED, "the taker's lease has ended");
    if (taker->held.size + take.count <= kHeldItemsMax && taker->bytes < kHeldBytesMax) return {};
    return fail(Code::LIMIT_EXCEEDED,
                "this node holds {} items ({} bytes) of queue {}; ack or nack some first", taker->held.size,
                taker->bytes, object_.name());
  }

  // Requires: check_taker().
  Outcome deliver(const Take& take, size_t& bytes) {
    TakerRow& taker = takers_.at(take.taker);
    taker.generation = state_.generation;
    Outcome outcome;
    while (outcome.items.size() < take.count && state_.ready.size > 0 && bytes < kItemBytesMax) {
      const Item& item = outcome.items.emplace_back(backlog_.deliver(take.taker));
      rows_.link(taker.held, item.id);
      taker.bytes += item.data.size();
      bytes += item.data.size() + item.key.size() + item.reason.size() + encoded_bytes(item.headers);
    }
    return outcome;
  }

  bool can_serve() const { return object_.waiters() > 0 && state_.ready.size > 0; }

  void serve_waiters() {
    while (can_serve() && handed_bytes_ < kItemBytesMax && rows_.ok() &&
           object_.changed_rows() + rows_.cached() < kHandOverRowsMax) {
      const std::vector<Claim> first = rows_.check(object_.line(1));
      if (first.empty()) return;
      const Take take = rows_.check(codec::decode<Take>(first[0].data, "waiter"));
      // Without its claim, the client takes again and learns what is wrong.
      rows_.check(check_taker(take)
                      ? object_.grant(first[0].id, encode_reply(Reply{{deliver(take, handed_bytes_)}}), true)
                      : object_.remove(first[0].id));
    }
  }

  // Items of a taker whose lease has ended are refused, and become orphans with it.
  void release_handed(const Claim& claim, size_t count) {
    if (!claim.provisional || count == 0) return;
    Settle settle{.action = Action::release};
    for (const Outcome& outcome : rows_.check(codec::decode<Reply>(claim.data, "grant")).outcomes) {
      for (const Item& item : outcome.items) settle.receipts.push_back({item.id, item.token});
    }
    settle.receipts.resize(std::min(settle.receipts.size(), count));
    run(settle);
  }

  Object& object_;
  State state_;
  Rows rows_{object_, state_};
  Backlog backlog_{object_, state_, rows_};
  std::map<ClaimId, TakerRow> takers_;
  size_t reply_bytes_ = 0;
  size_t handed_bytes_ = 0;
};

Result<Bytes> apply_request(Object& object, const Step& step) {
  ASPEN_TRY(const Request request, codec::decode<Request>(step.body, "queue step"));
  Update update(object);
  ASPEN_TRY(Bytes reply, std::visit([&](const auto& one) { return update.apply(one, step.claim); }, request));
  ASPEN_CHECK(update.save());
  return reply;
}

Result<> on_abandoned(Object& object, const Claim& claim) {
  Update update(object);
  update.abandon(claim);
  update.maintain(kMaintenancePerHook);
  return update.save();
}

Result<> on_due(Object& object) {
  Update update(object);
  update.maintain(kMaintenancePerHook);
  return update.save();
}

bool is_delete(const Step& step) {
  return codec::decode<Delete>(step.body, "queue step").has_value();
}

// Ticks delete its rows.
Result<bool> erase_queue(Object& object) {
  Update update(object);
  std::ignore = update.apply(Delete{}, {});  // it may be deleted already
  ASPEN_CHECK(update.save());
  return true;
}

bool is_empty_queue(BytesView bytes) {
  const Result<State> state = queue::decode_state(bytes);
  return state && state->exists && state->items() + state->seen == 0 &&
         codec::encode(State{.settings = state->settings}) == codec::encode(State());
}

bool has_put(const Step& step) {
  const Result<Batch> batch = codec::decode<Batch>(step.body, "queue step");
  return batch && std::ranges::any_of(batch->operations,
                                      [](const Operation& one) { return std::holds_alternative<Put>(one); });
}

}  // namespace
}  // namespace aspen::coord::queue

namespace aspen::coord {

const Rules kQueueRules{queue::apply_request, queue::on_abandoned, queue::on_due,         queue::has_put,
                        queue::is_delete,     queue::erase_queue,  queue::is_empty_queue, nullptr,
                        &queue::kMending};

}  // namespace aspen::coord
