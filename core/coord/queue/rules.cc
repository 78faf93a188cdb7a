#include "core/coord/queue/rules.h"

#include <ranges>

#include "core/base/codes.h"
#include "core/coord/queue/backlog.h"

namespace aspen::coord::queue {
namespace {

constexpr uint32_t kMaintenancePerStep = 100;
constexpr uint32_t kMaintenancePerHook = 500;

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
    make_offers();
    reply.available = available();
    return codec::encode(reply);
  }

  Result<Bytes> apply(const Open& /*open*/, ClaimId claim) {
    ASPEN_CHECK(check_unused(claim));
    ASPEN_CHECK(object_.grant(claim, codec::encode(TakerRow{})));
    return Bytes();
  }

  Result<Bytes> apply(const Wait& wait, ClaimId claim) {
    ASPEN_CHECK(check_unused(claim));
    const bool first = object_.waiters() == 0 && can_offer();
    ASPEN_CHECK(first ? offer(claim, wait) : object_.wait(claim, codec::encode(wait)));
    return Bytes();
  }

  Result<Bytes> apply(const Delete& /*request*/, ClaimId /*claim*/) {
    if (!state_.exists) return fail(Code::NOT_FOUND, "queue {} does not exist", object_.name());
    backlog_.erase();
    maintain(kMaintenancePerHook);
    return Bytes();
  }

  void abandon(const Claim& claim) {
    withdraw_offer(claim.id);
    if (const std::optional<TakerRow> taker = as_taker(claim)) rows_.append(state_.orphans, taker->held);
  }

  void maintain(uint32_t count) {
    std::erase_if(state_.offers, [this](const Offer& one) { return one.expires <= object_.now(); });
    backlog_.maintain(count);
    make_offers();
  }

  Result<> save() {
    for (const auto& [id, taker] : takers_) ASPEN_CHECK(object_.grant(id, codec::encode(taker)));
    WallNs due = backlog_.next_due();
    if (!state_.offers.empty() && (due == 0 || state_.offers[0].expires < due))
      due = state_.offers[0].expires;
    object_.set_due(due);
    // The generation must outlive the takers that refer to an earlier one.
    const bool needed = state_.exists || !state_.sweep.empty() || object_.claims() > 0;
    object_.state() = needed ? codec::encode(state_) : Bytes();
    return rows_.flush();
  }

 private:
  Outcome run(const Put& put) { return backlog_.put(put); }

  Outcome run(const Take& take) {
    if (reply_bytes_ >= kItemBytesMax) return {.deferred = true};
    TakerRow* taker = find_taker(take.taker);
    if (taker == nullptr) return {.refusal = Error(code::FENCED, "the taker's lease has ended")};
    if (taker->held.size + take.count > kHeldItemsMax || taker->bytes >= kHeldBytesMax) {
      return {.refusal = fail(Code::LIMIT_EXCEEDED,
                              "this node holds {} items ({} bytes) of queue {}; ack or nack some first",
                              taker->held.size, taker->bytes, object_.name())
                             .error()};
    }
    backlog_.configure(take.settings);
    taker->generation = state_.generation;
    make_offers();  // earlier operations of the batch may have made items ready
    const uint64_t reserved = collect_offer(take.offer);
    const uint64_t allowed =
        object_.waiters() > 0 && state_.offers.size() + 1 >= kOffersMax ? reserved : available();
    Outcome outcome;
    while (outcome.items.size() < std::min<uint64_t>(take.count, allowed) && reply_bytes_ < kItemBytesMax) {
      const Item& item = outcome.items.emplace_back(backlog_.deliver(take.taker));
      rows_.link(taker->held, item.id);
      taker->bytes += item.data.size();
      reply_bytes_ += item.data.size() + item.key.size() + item.reason.size();
    }
    return outcome;
  }

  Outcome run(const Settle& settle) {
    std::map<uint64_t, TakerRow*> holders;
    for (const Receipt& receipt : settle.receipts) {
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

  Result<> check_unused(ClaimId id) {
    ASPEN_TRY(const auto claim, object_.find(id));
    if (claim) return fail(Code::ALREADY_EXISTS, "the claim on queue {} exists already", object_.name());
    return {};
  }

  std::optional<TakerRow> as_taker(const Claim& claim) const {
    if (claim.waiting || claim.data.empty()) return std::nullopt;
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

  uint64_t available() const {
    uint64_t count = state_.ready.size;
    for (const Offer& one : state_.offers) count -= one.count;
    return count;
  }

  bool can_offer() const { return state_.offers.size() < kOffersMax && available() > 0; }

  Result<> offer(ClaimId claim, const Wait& wait) {
    state_.offers.push_back({claim, std::min<uint64_t>(wait.count, available()), object_.now() + kOfferTime});
    return object_.grant(claim, {});
  }

  void make_offers() {
    while (object_.waiters() > 0 && can_offer()) {
      const std::optional<Claim> waiter = rows_.check(object_.first_waiter());
      if (!waiter) return;
      rows_.check(offer(waiter->id, rows_.check(codec::decode<Wait>(waiter->data, "waiter"))));
    }
  }

  // Both return how many items were reserved.
  uint64_t withdraw_offer(ClaimId claim) {
    const uint64_t before = available();
    std::erase_if(state_.offers, [claim](const Offer& one) { return one.claim == claim; });
    return available() - before;
  }
  uint64_t collect_offer(ClaimId id) {
    const auto claim = id.lease != 0 ? rows_.check(object_.find(id)) : std::nullopt;
    if (!claim || as_taker(*claim)) return 0;
    rows_.check(object_.remove(id));
    return withdraw_offer(id);
  }

  Object& object_;
  State state_;
  Rows rows_{object_, state_};
  Backlog backlog_{object_, state_, rows_};
  std::map<ClaimId, TakerRow> takers_;
  size_t reply_bytes_ = 0;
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

bool has_put(const Step& step) {
  const Result<Batch> batch = codec::decode<Batch>(step.body, "queue step");
  return batch && std::ranges::any_of(batch->operations,
                                      [](const Operation& one) { return std::holds_alternative<Put>(one); });
}

}  // namespace
}  // namespace aspen::coord::queue

namespace aspen::coord {

const Rules kQueueRules{queue::apply_request, queue::on_abandoned, queue::on_due, queue::has_put};

}  // namespace aspen::coord
