// A client's part in a named store's pins.
#include "core/base/reason.h"
#include "core/base/utf8.h"
#include "core/module/tasks.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/blob/store_pin.h"
#include "core/modules/stores/access.h"
#include "core/modules/stores/pins.h"
#include "core/rt/backoff.h"

namespace aspen::stores {
namespace {

constexpr DurationNs kSettleTime = 5 * kSecond;

bool is_on_blob(const kv::Op& op) {
  return op.kind == kv::Op::Kind::step && op.key.starts_with(static_cast<char>(module::Area::blob));
}

bool is_pin(const kv::Op* op) {
  return is_on_blob(*op) && codec::decode<blob::PinStep>(op->value, "pin").has_value();
}

void add_steps_that_ran(const kv::Transaction& transaction, bool succeeded,
                        const std::vector<kv::OpResult>& results, std::set<const kv::Op*>& ran) {
  const std::vector<kv::Op>& branch = succeeded ? transaction.then : transaction.otherwise;
  for (size_t i = 0; i < std::min(branch.size(), results.size()); ++i) {
    if (is_on_blob(branch[i])) ran.insert(&branch[i]);
    for (const kv::Transaction& nested : branch[i].nested)
      add_steps_that_ran(nested, results[i].succeeded, results[i].results, ran);
  }
}

struct Deferred {
  kv::Op* op;
  blob::DeferredPin step;

  kv::Op hold(bool remove) const {
    const blob::PinStep held{.pin = blob::hold_name(step.pin, step.hold), .remove = remove};
    return {.kind = kv::Op::Kind::step, .key = op->key, .value = codec::encode(held)};
  }
};

}  // namespace

bool PinWriter::takes(const kv::Command& command) const {
  return std::ranges::any_of(kv::steps_of(command.transaction), is_pin);
}

Result<std::string> PinWriter::pin_name(std::string given, bool is_held) const {
  if (given.empty()) given = blob::default_pin(ground_.context.identity.membership);
  const auto [name, store] = crypto::split_store(given);
  if (!store.empty() && store != store_.name) {
    return fail(Code::INVALID_ARGUMENT, "the pin belongs to {}, but the call is on {}", title(store),
                title(store_.name));
  }
  if (is_held && blob::held_name(name)) {
    return fail(Code::INVALID_ARGUMENT, "pin name {} has the form of a hold, which would end; choose another",
                aspen::quoted(name, 64));
  }
  std::string pin = crypto::name_in_store(store_.name, name);
  const size_t size = is_held ? blob::hold_name(pin, 0).size() : pin.size();
  if (size <= module::kNameBytesMax) return pin;
  return fail(Code::LIMIT_EXCEEDED, "pin name {} is {} bytes; at most {} in this store",
              aspen::quoted(name, 64), name.size(), module::kNameBytesMax - (size - name.size()));
}

// A put's pin is the node's. Without this, a transaction that means to remove it would leave it for good.
rt::Task<Result<>> PinWriter::check_unpin(rt::Cx& cx, std::string digest, std::string pin) {
  const Result<blob::Info> info = co_await ground_.node.modules().get<blob::Blobs>().stat(cx, digest);
  const std::string_view name = crypto::split_store(pin).name;
  if (!info || std::ranges::count(info->permanent_pins, name) == 0 || std::ranges::count(info->pins, pin) > 0)
    co_return Result<>();
  co_return fail(
      Code::INVALID_ARGUMENT,
      "the pin {} of blob {} is the node's, which a transaction of a named store cannot remove; put "
      "the blob with a ttl, or with the pin {}",
      aspen::quoted(name, 64), digest, aspen::quoted(pin, module::kNameBytesMax));
}

rt::Task<Result<kv::WriteReply>> PinWriter::write(rt::Cx& cx, kv::Command command) {
  std::vector<Deferred> pins;
  kv::Transaction holds;
  std::set<BlobPin> added;
  for (const kv::Op* op : kv::steps_of(command.transaction)) {
    if (!is_pin(op)) continue;
    ASPEN_CO_TRY(const auto given, codec::decode<blob::PinStep>(op->value, "pin"));
    ASPEN_CO_TRY(std::string pin, pin_name(given.pin, !given.remove));
    if (const BlobPin one{op->key.substr(1), pin}; !given.remove) {
      added.insert(one);
    } else if (given.pin != pin && !added.contains(one)) {
      ASPEN_CO_CHECK(co_await check_unpin(cx, one.digest, pin));
    }
    pins.push_back({const_cast<kv::Op*>(op),  // part of `command`
                    {std::move(pin), given.ttl, given.remove, cx.env().random_u64()}});
    if (!given.remove) holds.then.push_back(pins.back().hold(false));
  }

  node::Router& default_store = ground_.node.router();
  Result<kv::WriteReply> held = kv::WriteReply{};
  if (!holds.then.empty()) held = co_await default_store.write(cx, {.transaction = std::move(holds)});
  if (!held && (held.error().applied == Applied::MAYBE || held.error().retryable() || cx.cancelled()))
    co_return std::unexpected(Error(held.error().code, Applied::NO, held.error().message));
  // A pin that was refused fails the transaction only in the branch that it takes.
  for (Deferred& one : pins) {
    one.step.held_at = held ? held->revision : 0;
    one.op->value = codec::encode(one.step);
  }
  Result<kv::WriteReply> reply = co_await router_.write(cx, command);
  if (!reply && reply.error().code == blob::kHoldEnded &&
      mention_of(Reason::hold_ended, reply.error().message)) {
    if (!held) co_return held;
    reply.error().code = Code::UNAVAILABLE;
  }
  if (!reply && reply.error().applied == Applied::MAYBE) co_return reply;

  std::set<const kv::Op*> ran;
  if (reply) add_steps_that_ran(command.transaction, reply->succeeded, reply->results, ran);
  kv::Transaction unused;
  for (const Deferred& one : pins) {
    ASPEN_TEST_ASSERT(held || one.step.remove || !ran.contains(one.op));
    if (held && !one.step.remove && !ran.contains(one.op)) unused.then.push_back(one.hold(true));
  }
  // The members finish what does not happen in time, and the outcome stands.
  const auto settle = [&](rt::Cx& task) -> rt::Task<Result<>> {
    if (!unused.then.empty())
      ASPEN_CO_CHECK(co_await default_store.write(task, {.transaction = std::move(unused)}));
    if (ran.empty()) co_return Result<>();
    co_return co_await await_forwarding(task, reply->revision);
  };
  (void)co_await module::within(cx, std::min(kSettleTime, (cx.deadline() - cx.now()) / 2), settle);
  co_return reply;
}

rt::Task<Result<>> PinWriter::await_forwarding(rt::Cx& cx, uint64_t revision) {
  for (rt::Backoff pause(kMillisecond, 100 * kMillisecond);;) {
    ASPEN_CO_CHECK(co_await cx.sleep(pause.next()));
    ASPEN_CO_TRY(const kv::GetReply row, co_await ground_.context.store->get(cx, {cursor_key(store_.name)}));
    if (!row.record) continue;
    ASPEN_CO_TRY(const auto cursor, codec::decode<PinCursor>(row.record->value, "cursor of pins"));
    if (cursor.store != store_.id || cursor.deleted || cursor.forwarded >= revision) co_return Result<>();
  }
}

}  // namespace aspen::stores
