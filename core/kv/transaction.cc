#include "core/kv/transaction.h"

#include <algorithm>

#include "core/base/mutant.h"
#include "core/kv/limits.h"

namespace aspen::kv {
namespace {

// The byte of an enum whose values are 1 to `last`.
template <typename Kind>
Kind decode_kind(wire::Reader& reader, Kind last, const char* what) {
  uint8_t value = reader.u8();
  if (reader.ok() && (value == 0 || value > static_cast<uint8_t>(last))) {
    reader.refuse(fmt::format("unknown {} {}", what, value));
  }
  return static_cast<Kind>(value);
}

bool only_equal(Compare::Target target) {
  return target == Compare::Target::exists || target == Compare::Target::unchanged_since;
}

bool asks_if_unchanged(const Compare& compare) {
  return compare.target == Compare::Target::unchanged_since;
}

size_t items_max(const Transaction& transaction) {
  return is_large_commit(transaction) ? limits::kBranchOpsMax : limits::kTransactionOpsMax;
}

void encode(wire::Writer& writer, const Compare& compare) {
  writer.u8(static_cast<uint8_t>(compare.target));
  writer.u8(static_cast<uint8_t>(compare.relation));
  writer.bytes(compare.key);
  writer.boolean(compare.end.has_value());
  if (compare.end) writer.bytes(*compare.end);
  if (compare.target == Compare::Target::value) {
    writer.bytes(compare.value);
  } else {
    writer.u64(compare.number);
  }
}

Compare decode_compare(wire::Reader& reader) {
  Compare compare;
  compare.target = decode_kind(reader, Compare::Target::unchanged_since, "target of a compare");
  compare.relation = decode_kind(reader, Compare::Relation::greater, "relation of a compare");
  if (reader.ok() && only_equal(compare.target) && compare.relation != Compare::Relation::equal) {
    reader.refuse("a compare of this target asks for equal");
  }
  compare.key = reader.bytes(kBoundBytesMax, "key");
  if (reader.boolean()) compare.end = reader.bytes(kBoundBytesMax, "range end");
  if (compare.target == Compare::Target::value) {
    compare.value = reader.bytes(limits::kValueBytesMax, "value");
  } else {
    compare.number = reader.u64();
    if (compare.target == Compare::Target::exists && compare.number > 1) reader.refuse("exists is 0 or 1");
  }
  return compare;
}

void encode(wire::Writer& writer, const Op& op) {
  writer.u8(static_cast<uint8_t>(op.kind));
  switch (op.kind) {
    case Op::Kind::put:
      writer.bytes(op.key);
      writer.bytes(op.value);
      writer.u64(op.lease);
      writer.boolean(op.previous);
      return;
    case Op::Kind::erase:
      writer.bytes(op.key);
      writer.boolean(op.previous);
      return;
    case Op::Kind::erase_range:
      writer.bytes(op.range.start);
      writer.bytes(op.range.end);
      writer.boolean(op.previous);
      return;
    case Op::Kind::get:
      writer.bytes(op.key);
      return;
    case Op::Kind::range:
      encode(writer, op.range);
      return;
    case Op::Kind::transaction:
      encode(writer, op.nested.at(0));
      return;
    case Op::Kind::step:
      writer.bytes(op.key);
      writer.bytes(op.value);
      return;
    case Op::Kind::attach:
      writer.bytes(op.key);
      writer.u64(op.lease);
      return;
    case Op::Kind::changes:
      writer.bytes(op.range.start);
      writer.bytes(op.range.end);
      writer.u64(op.range.revision);
      return;
  }
}

// Counts what there is in it, at any depth: operations are much larger than their encodings.
Transaction decode_transaction(wire::Reader& reader, size_t depth, size_t& items);

Op decode_op(wire::Reader& reader, size_t depth, size_t& items) {
  Op op;
  op.kind = decode_kind(reader, Op::Kind::step, "operation");
  switch (op.kind) {
    case Op::Kind::put:
      op.key = reader.bytes(limits::kKeyBytesMax, "key");
      op.value = reader.bytes(limits::kValueBytesMax, "value");
      op.lease = reader.u64();
      op.previous = reader.boolean();
      break;
    case Op::Kind::erase:
      op.key = reader.bytes(limits::kKeyBytesMax, "key");
      op.previous = reader.boolean();
      break;
    case Op::Kind::erase_range:
      op.range.start = reader.bytes(kBoundBytesMax, "range start");
      op.range.end = reader.bytes(kBoundBytesMax, "range end");
      op.previous = reader.boolean();
      break;
    case Op::Kind::get:
      op.key = reader.bytes(limits::kKeyBytesMax, "key");
      break;
    case Op::Kind::range:
      op.range = decode_range_request(reader);
      if (op.range.revision != 0) reader.refuse("a range of an earlier revision in a transaction");
      break;
    case Op::Kind::transaction:
      if (depth == limits::kTransactionDepthMax) {
        reader.refuse(fmt::format("transactions too deep inside each other; at most {}", depth));
        break;
      }
      op.nested.push_back(decode_transaction(reader, depth + 1, items));
      break;
    case Op::Kind::step:
      op.key = reader.bytes(limits::kKeyBytesMax, "key");
      op.value = reader.bytes(limits::kValueBytesMax, "value");
      break;
    case Op::Kind::attach:
      op.key = reader.bytes(limits::kKeyBytesMax, "key");
      op.lease = reader.u64();
      break;
    case Op::Kind::changes:
      op.range.start = reader.bytes(kBoundBytesMax, "range start");
      op.range.end = reader.bytes(kBoundBytesMax, "range end");
      op.range.revision = reader.u64();
      break;
  }
  return op;
}

void refuse_items(wire::Reader& reader, size_t items) {
  reader.refuse(fmt::format("a transaction of {} compares and operations; at most {}", items,
                            limits::kTransactionOpsMax));
}

size_t decode_count(wire::Reader& reader, const char* what, size_t& items) {
  const size_t count = reader.count(limits::kBranchOpsMax, what);
  items += count;
  if (items <= limits::kBranchOpsMax || ASPEN_MUTANT("kv-transaction-decoded-first")) return count;
  refuse_items(reader, items);
  return 0;
}

std::vector<Op> decode_ops(wire::Reader& reader, size_t depth, size_t& items) {
  std::vector<Op> ops;
  const size_t count = decode_count(reader, "operations", items);
  ops.reserve(count);
  for (size_t i = 0; i < count && reader.ok(); ++i) ops.push_back(decode_op(reader, depth, items));
  return ops;
}

Transaction decode_transaction(wire::Reader& reader, size_t depth, size_t& items) {
  Transaction transaction;
  const size_t compares = decode_count(reader, "compares", items);
  transaction.compares.reserve(compares);
  for (size_t i = 0; i < compares && reader.ok(); ++i) {
    transaction.compares.push_back(decode_compare(reader));
  }
  transaction.then = decode_ops(reader, depth, items);
  transaction.otherwise = decode_ops(reader, depth, items);
  return transaction;
}

// What a transaction and those nested in it come to.
struct Size {
  size_t items_max;
  size_t items = 0;
  size_t bytes = 0;
};

Result<> validate_value(BytesView value) {
  if (value.size() <= limits::kValueBytesMax) return {};
  return fail(Code::LIMIT_EXCEEDED, "value is {} bytes; at most {}", value.size(), limits::kValueBytesMax);
}

Result<> validate(const Compare& compare, Size& size) {
  ASPEN_CHECK(compare.end ? validate_bound(compare.key) : validate_key(compare.key));
  if (compare.end) ASPEN_CHECK(validate_bound(*compare.end));
  if (only_equal(compare.target) && compare.relation != Compare::Relation::equal) {
    return fail(Code::INVALID_ARGUMENT,
                "a comparison of `exists` or `unchanged_since` can only ask for `equal`");
  }
  if (compare.target == Compare::Target::exists && compare.number > 1) {
    return fail(Code::INVALID_ARGUMENT, "a comparison asks whether `exists` is {}; it is 0 or 1",
                compare.number);
  }
  ASPEN_CHECK(validate_value(compare.value));
  size.bytes += compare.key.size() + compare.value.size() + (compare.end ? compare.end->size() : 0);
  return {};
}

Result<> validate(const Transaction& transaction, size_t depth, Size& size);

Result<> validate(const Op& op, size_t depth, Size& size) {
  switch (op.kind) {
    case Op::Kind::put:
    case Op::Kind::erase:
    case Op::Kind::get:
    case Op::Kind::step:
    case Op::Kind::attach:
      ASPEN_CHECK(validate_key(op.key));
      ASPEN_CHECK(validate_value(op.value));
      size.bytes += op.key.size() + op.value.size();
      return {};
    case Op::Kind::erase_range:
    case Op::Kind::range:
    case Op::Kind::changes:
      ASPEN_CHECK(validate_bound(op.range.start));
      ASPEN_CHECK(validate_bound(op.range.end));
      if (op.range.revision != 0 && op.kind != Op::Kind::changes) {
        return fail(Code::INVALID_ARGUMENT, "a transaction reads its own state only; read revision {} alone",
                    op.range.revision);
      }
      size.bytes += op.range.start.size() + op.range.end.size();
      return {};
    case Op::Kind::transaction:
      if (op.nested.size() != 1) return fail(Code::INVALID_ARGUMENT, "a nested transaction is missing");
      if (depth < limits::kTransactionDepthMax) return validate(op.nested[0], depth + 1, size);
      return fail(Code::LIMIT_EXCEEDED, "transactions are over {} inside each other", depth);
  }
  return {};
}

Result<> validate(const Transaction& transaction, size_t depth, Size& size) {
  size.items += transaction.compares.size() + transaction.then.size() + transaction.otherwise.size();
  if (size.items > size.items_max) {
    return fail(Code::LIMIT_EXCEEDED, "transaction has {} compares and operations; at most {}", size.items,
                size.items_max);
  }
  for (const Compare& compare : transaction.compares) ASPEN_CHECK(validate(compare, size));
  for (const Op& op : transaction.then) ASPEN_CHECK(validate(op, depth, size));
  for (const Op& op : transaction.otherwise) ASPEN_CHECK(validate(op, depth, size));
  return {};
}

}  // namespace

Compare key_absent(Bytes key) {
  return {.key = std::move(key), .number = 0};
}
Compare key_present(Bytes key) {
  return {.key = std::move(key), .number = 1};
}
Compare value_is(Bytes key, Bytes value) {
  return {.target = Compare::Target::value, .key = std::move(key), .value = std::move(value)};
}
Compare mod_revision_is(Bytes key, uint64_t revision) {
  return {.target = Compare::Target::mod_revision, .key = std::move(key), .number = revision};
}

bool Op::operator==(const Op& other) const {
  return kind == other.kind && key == other.key && value == other.value && lease == other.lease &&
         previous == other.previous && range == other.range && nested == other.nested;
}

bool Transaction::operator==(const Transaction& other) const {
  return compares == other.compares && then == other.then && otherwise == other.otherwise;
}

bool is_large_commit(const Transaction& transaction) {
  const auto& [compares, then, otherwise] = transaction;
  const auto only_writes = [](const Op& op) {
    using enum Op::Kind;
    return !op.previous && (op.kind == put || op.kind == erase || op.kind == erase_range || op.kind == step);
  };
  return compares.size() + then.size() > limits::kTransactionOpsMax && !compares.empty() &&
         otherwise.empty() && std::ranges::all_of(compares, asks_if_unchanged) &&
         std::ranges::all_of(then, only_writes) && steps_of(transaction).size() <= limits::kTransactionOpsMax;
}

std::vector<const Op*> steps_of(const Transaction& transaction) {
  std::vector<const Op*> steps;
  for (const auto* ops : {&transaction.then, &transaction.otherwise}) {
    for (const Op& op : *ops) {
      if (op.kind == Op::Kind::step) steps.push_back(&op);
      for (const Transaction& nested : op.nested)
        std::ranges::copy(steps_of(nested), std::back_inserter(steps));
    }
  }
  return steps;
}

void encode(wire::Writer& writer, const Transaction& transaction) {
  writer.u64(transaction.compares.size());
  for (const Compare& compare : transaction.compares) encode(writer, compare);
  for (const auto* ops : {&transaction.then, &transaction.otherwise}) {
    writer.u64(ops->size());
    for (const Op& op : *ops) encode(writer, op);
  }
}

Transaction decode_transaction(wire::Reader& reader) {
  size_t items = 0;
  Transaction transaction = decode_transaction(reader, 0, items);
  if (reader.ok() && items > items_max(transaction) && !ASPEN_MUTANT("kv-transaction-decoded-first"))
    refuse_items(reader, items);
  return transaction;
}

Result<> validate(const Transaction& transaction) {
  Size size{items_max(transaction)};
  ASPEN_CHECK(validate(transaction, 0, size));
  if (size.bytes <= limits::kTransactionBytesMax) return {};
  return fail(Code::LIMIT_EXCEEDED, "transaction is {} bytes; at most {}", size.bytes,
              limits::kTransactionBytesMax);
}

}  // namespace aspen::kv
