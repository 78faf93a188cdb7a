// Several changes as one step: a Batch states its conditions, and a Transaction finds them by reading.
#pragma once

#include "store_types.hpp"
#include "watch.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

// The condition of a compare-and-swap, or of a batch.
struct If {
  static If absent() { return {ASPEN_IF_ABSENT, {}, 0}; }
  static If present() { return {ASPEN_IF_PRESENT, {}, 0}; }
  static If value(std::string_view expected) { return {ASPEN_IF_VALUE, std::string(expected), 0}; }
  static If revision(uint64_t mod_revision) { return {ASPEN_IF_REVISION, {}, mod_revision}; }

  int32_t comparison;
  std::string expected;
  uint64_t mod_revision;
};

// aspen_compare_t: relates what is stored to `value` or `number`.
struct Comparison {
  enum class Target : int32_t {
    kValue = ASPEN_TARGET_VALUE,
    kVersion,
    kCreateRevision,
    kModRevision,
    kLease,
    kExists,
    kUnchangedSince
  };
  enum class Relation : int32_t { kEqual = ASPEN_EQUAL, kNotEqual, kLess, kGreater };

  std::string key{};
  std::optional<std::string> end{};  // of every key from `key` to this one; empty: to the last
  Target target = Target::kValue;
  Relation relation = Relation::kEqual;
  std::string value{};
  uint64_t number{};
};

struct EnqueueOptions {
  Duration delay{};
  std::string key{};
  std::string dedup_id{};
};

//   node.kv_apply(aspen::Batch().check("lock", aspen::If::absent()).put("lock",
//   "mine").otherwise().get("lock"))
class Batch : public detail::Handle<aspen_batch_t, aspen_batch_free> {
 public:
  Batch() : Handle(make()) {}

  Batch& check(std::string_view key, const If& condition) {
    return added(aspen_batch_check(handle(), detail::data(key), key.size(), condition.comparison,
                                   condition.expected.data(), condition.expected.size(),
                                   condition.mod_revision));
  }
  Batch& compare(const Comparison& comparison) {
    aspen_compare_t c;
    aspen_compare_init(&c, sizeof c);
    c.target = static_cast<int32_t>(comparison.target);
    c.relation = static_cast<int32_t>(comparison.relation);
    c.key = comparison.key.data(), c.key_size = comparison.key.size();
    if (comparison.end) c.end = comparison.end->data(), c.end_size = comparison.end->size();
    c.value = comparison.value.data(), c.value_size = comparison.value.size();
    c.number = comparison.number;
    return added(aspen_batch_compare(handle(), &c));
  }
  // What is added from here on happens when a condition does not hold.
  Batch& otherwise() { return added(aspen_batch_else(handle())); }
  // What is added between these is a nested transaction.
  Batch& begin_nested() { return added(aspen_batch_begin(handle())); }
  Batch& end_nested() { return added(aspen_batch_end(handle())); }

  Batch& put(std::string_view key, std::string_view value, uint64_t lease = 0, bool previous = false) {
    return added(aspen_batch_put_with(handle(), detail::data(key), key.size(), detail::data(value),
                                      value.size(), lease, previous));
  }
  Batch& erase(std::string_view key, bool previous = false) {
    return added(aspen_batch_delete_with(handle(), detail::data(key), key.size(), previous));
  }
  Batch& erase_range(std::string_view start, std::string_view end, bool previous = false) {
    return added(aspen_batch_delete_range(handle(), detail::data(start), start.size(), detail::data(end),
                                          end.size(), previous));
  }
  Batch& attach(std::string_view key, uint64_t lease) {
    return added(aspen_batch_attach(handle(), detail::data(key), key.size(), lease));
  }
  Batch& get(std::string_view key) { return added(aspen_batch_get(handle(), detail::data(key), key.size())); }
  Batch& range(const RangeOptions& options) {
    const aspen_range_options_t c = detail::to_c(options);
    return added(aspen_batch_range(handle(), &c));
  }
  Batch& enqueue(std::string_view queue, std::string_view item, const EnqueueOptions& options = {}) {
    detail::Arguments in;
    return added(aspen_batch_enqueue(handle(), in.text(queue), detail::data(item), item.size(),
                                     options.delay.count(), in.optional_text(options.key),
                                     in.optional_text(options.dedup_id)));
  }
  Batch& ack(std::string_view queue, std::string_view receipt) {
    detail::Arguments in;
    return added(aspen_batch_ack(handle(), in.text(queue), in.text(receipt)));
  }
  // As Node::blob_pin and blob_unpin, whose errors fail the whole batch.
  Batch& pin(std::string_view digest, std::string_view name = {}, Duration ttl = {}) {
    detail::Arguments in;
    return added(aspen_batch_pin(handle(), in.text(digest), in.text(name), ttl.count()));
  }
  Batch& unpin(std::string_view digest, std::string_view name = {}) {
    detail::Arguments in;
    return added(aspen_batch_unpin(handle(), in.text(digest), in.text(name)));
  }

 private:
  static aspen_batch_t* make() {
    aspen_batch_t* batch = nullptr;
    detail::check(aspen_batch_new(&batch));
    return batch;
  }
  Batch& added(int32_t status) {
    detail::check(status);
    return *this;
  }
};

// An optimistic transaction (Node::transact, Node::txn_new) or a branch (Node::txn_branch). Changes are kept
// until the commit; destroying it discards them.
//
// Thread safety: one thread at a time.
class Transaction : public detail::Handle<aspen_txn_t, aspen_txn_free> {
 public:
  using Handle::Handle;

  Op<std::optional<Entry>> get(std::string_view key, const KvOptions& options = {}) {
    return detail::start(options, [&](detail::Arguments&, const aspen_call_options_t* c, aspen_op_t** op) {
      return aspen_txn_get(handle(), detail::data(key), key.size(), c, nullptr, 0, op);
    });
  }
  Op<Page> range(const RangeOptions& options) {
    return detail::start([&](detail::Arguments&, aspen_op_t** op) {
      const aspen_range_options_t c = detail::to_c(options);
      return aspen_txn_range(handle(), &c, nullptr, 0, op);
    });
  }
  // Of a branch: one event for each key that differs from the store at its revision, or from its parent.
  Op<WatchBatch> diff(const KvOptions& options = {}) {
    return detail::start(options, [&](detail::Arguments&, const aspen_call_options_t* c, aspen_op_t** op) {
      return aspen_txn_diff(handle(), c, nullptr, 0, op);
    });
  }
  void put(std::string_view key, std::string_view value, uint64_t lease = 0) {
    check(aspen_txn_put(handle(), detail::data(key), key.size(), detail::data(value), value.size(), lease));
  }
  void erase(std::string_view key) { check(aspen_txn_delete(handle(), detail::data(key), key.size())); }
  void erase_range(std::string_view start, std::string_view end) {
    check(aspen_txn_delete_range(handle(), detail::data(start), start.size(), detail::data(end), end.size()));
  }
  // Makes the commit conditional on `token` still holding the lock, semaphore or election `name`.
  void fence(std::string_view name, uint64_t token) {
    detail::Arguments in;
    check(aspen_txn_fence(handle(), in.text(name), token));
  }
  void enqueue(std::string_view queue, std::string_view item, const EnqueueOptions& options = {}) {
    detail::Arguments in;
    check(aspen_txn_enqueue(handle(), in.text(queue), detail::data(item), item.size(), options.delay.count(),
                            in.optional_text(options.key), in.optional_text(options.dedup_id)));
  }
  void ack(std::string_view queue, std::string_view receipt) {
    detail::Arguments in;
    check(aspen_txn_ack(handle(), in.text(queue), in.text(receipt)));
  }
  void pin(std::string_view digest, std::string_view name = {}, Duration ttl = {}) {
    detail::Arguments in;
    check(aspen_txn_pin(handle(), in.text(digest), in.text(name), ttl.count()));
  }
  void unpin(std::string_view digest, std::string_view name = {}) {
    detail::Arguments in;
    check(aspen_txn_unpin(handle(), in.text(digest), in.text(name)));
  }
  // Does not succeed if something that was read has changed.
  Op<Outcome> commit(const KvOptions& options = {}) {
    return detail::start(options, [&](detail::Arguments&, const aspen_call_options_t* c, aspen_op_t** op) {
      return aspen_txn_commit(handle(), c, nullptr, 0, op);
    });
  }
  void reset() { check(aspen_txn_reset(handle())); }

 private:
  void check(int32_t status) const { detail::check(status, aspen_txn_message(handle())); }
};

template <>
struct detail::From<Transaction> {
  static Transaction read(aspen_op_t* op) { return Transaction(aspen_op_take_txn(op)); }
};

}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
