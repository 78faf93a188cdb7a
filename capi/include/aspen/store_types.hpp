// The options and results of the store's operations. aspen.h explains each field under the same name.
#pragma once

#include "op.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

enum class Consistency : int32_t {
  kLinearizable = ASPEN_READ_LINEARIZABLE,
  kStale = ASPEN_READ_STALE,
  kLease = ASPEN_READ_LEASE,
};

// aspen_call_options_t.
struct KvOptions {
  Duration timeout{};
  Consistency consistency{};
  uint64_t revision{};  // of reads: the store as it was then
  Duration staleness{};
  uint64_t lease{};  // of puts: the key is deleted with this lease
  bool previous{};   // of puts and deletes: Outcome::entries has what was there
  std::string fence_name{};
  uint64_t fence_token{};
};

// Keys with a prefix, or else from `start` to the exclusive `end`; an empty end is none.
struct RangeOptions {
  Duration timeout{};
  std::string prefix{};
  std::string start{};
  std::string end{};
  uint64_t limit{};  // entries of one page
  bool reverse{};
  bool keys_only{};
  Consistency consistency{};
  uint64_t revision{};
  Duration staleness{};
  std::string continuation{};
};

// Values are packed tuples: one `value`, or else from `start` to the exclusive `end`.
struct IndexScanOptions {
  Duration timeout{};
  std::string value{};
  std::string start{};
  std::string end{};
  uint64_t limit{};  // entries of one page
  bool reverse{};
  bool keys_only{};
  std::string continuation{};
};

struct Entry {
  std::string key;
  std::string value;
  uint64_t create_revision{};
  uint64_t mod_revision{};
  uint64_t version{};
  uint64_t lease{};
  std::string index_value{};  // of an index scan: the packed value that it was found under
};

struct Page {
  std::vector<Entry> entries;
  uint64_t revision{};
  bool more{};  // ask again with `continuation`
  std::string continuation;
};

// What one operation of a batch came to (aspen_result_t).
struct StepResult {
  enum class Kind : int32_t { kChange = ASPEN_RESULT_CHANGE, kDeleteRange, kGet, kRange, kTransaction, kEnd };
  Kind kind{};
  bool existed{};
  bool succeeded{};
  bool more{};
  uint64_t previous_revision{};
  uint64_t count{};
  std::vector<Entry> entries;
};

// What a write came to. A condition that does not hold is no error: `succeeded` is false.
struct Outcome {
  bool succeeded{};
  uint64_t revision{};
  bool existed{};                 // whether the first key that was written was there before
  uint64_t deleted{};             // keys, by all deletes of ranges
  int64_t failed_condition = -1;  // its index
  std::vector<Entry> entries;     // previous entries, what was read, or the key of the failed condition
  std::vector<StepResult> results;
  std::vector<std::pair<std::string, std::string>> conflicts;  // of a branch: start and exclusive end
};

struct Quota {
  std::string prefix;
  uint64_t bytes_max{};
  uint64_t keys_max{};
  uint64_t bytes{};
  uint64_t keys{};
  bool counting{};
  std::vector<std::pair<std::string, uint64_t>> use{};  // bytes by kind of data, if it covers all
};

struct Lease {
  uint64_t id{};
  Duration ttl{};
  Duration remaining{};
  uint64_t keys{};
};

struct LeaseInfo : Lease {
  Page attached;  // keys without values
};

struct Directory {
  std::string name;
  std::string prefix;
  bool created{};
};

namespace detail {

inline aspen_call_options_t to_c(Arguments& in, const KvOptions& options) {
  aspen_call_options_t c;
  aspen_call_options_init(&c, sizeof c);
  c.timeout_ns = options.timeout.count();
  c.consistency = static_cast<int32_t>(options.consistency);
  c.revision = options.revision;
  c.staleness_ns = options.staleness.count();
  c.lease = options.lease;
  c.previous = options.previous;
  c.fence_name = in.optional_text(options.fence_name);
  c.fence_token = options.fence_token;
  return c;
}

// For a field where NULL means "not given".
inline void set_bytes(const void*& data, size_t& size, const std::string& value) {
  data = value.empty() ? nullptr : value.data();
  size = value.size();
}

template <class C, class Options>
void set_paging(C& c, const Options& options) {
  c.timeout_ns = options.timeout.count();
  set_bytes(c.start, c.start_size, options.start);
  set_bytes(c.end, c.end_size, options.end);
  set_bytes(c.continuation, c.continuation_size, options.continuation);
  c.limit = options.limit;
  c.reverse = options.reverse;
  c.keys_only = options.keys_only;
}

inline aspen_range_options_t to_c(const RangeOptions& options) {
  aspen_range_options_t c;
  aspen_range_options_init(&c, sizeof c);
  set_paging(c, options);
  set_bytes(c.prefix, c.prefix_size, options.prefix);
  c.consistency = static_cast<int32_t>(options.consistency);
  c.revision = options.revision;
  c.staleness_ns = options.staleness.count();
  return c;
}

// Starts a function of aspen.h whose parameters end in aspen_call_options_t, queue, tag and op.
template <class Call>
Pending start(const KvOptions& options, Call call) {
  return start([&](Arguments& in, aspen_op_t** op) {
    const aspen_call_options_t c = to_c(in, options);
    return call(in, &c, op);
  });
}

inline Entry to_entry(const aspen_entry_t& c, uint64_t lease) {
  return {to_bytes(c.key, c.key_size),
          to_bytes(c.value, c.value_size),
          c.create_revision,
          c.mod_revision,
          c.version,
          lease};
}

inline std::vector<Entry> entries(aspen_op_t* op, size_t begin = 0, size_t end = SIZE_MAX) {
  std::vector<Entry> result;
  aspen_entry_t entry;
  for (size_t i = begin; i < end && aspen_op_entry(op, i, &entry) == ASPEN_OK; ++i) {
    size_t size = 0;
    const uint8_t* indexed = aspen_op_index_value(op, i, &size);
    result.push_back(to_entry(entry, aspen_op_entry_lease(op, i)));
    result.back().index_value = to_bytes(indexed, size);
  }
  return result;
}

template <>
struct From<bool> {
  static bool read(aspen_op_t* op) { return aspen_op_succeeded(op) != 0; }
};

template <>
struct From<std::optional<Entry>> {
  static std::optional<Entry> read(aspen_op_t* op) {
    std::vector<Entry> found = entries(op);
    if (found.empty()) return std::nullopt;
    return std::move(found[0]);
  }
};

template <>
struct From<Page> {
  static Page read(aspen_op_t* op) {
    size_t size = 0;
    const uint8_t* continuation = aspen_op_continuation(op, &size);
    return {entries(op), aspen_op_revision(op), aspen_op_more(op) != 0, to_bytes(continuation, size)};
  }
};

template <>
struct From<Outcome> {
  static Outcome read(aspen_op_t* op) {
    Outcome outcome;
    outcome.succeeded = aspen_op_succeeded(op) != 0;
    outcome.revision = aspen_op_revision(op);
    outcome.failed_condition = aspen_op_failed_condition(op);
    outcome.entries = entries(op);
    uint8_t existed = 0;
    outcome.existed = aspen_op_change(op, 0, &existed, nullptr) == ASPEN_OK && existed != 0;
    aspen_result_t c;
    for (size_t i = 0; aspen_op_result(op, i, &c) == ASPEN_OK; ++i) {
      if (c.kind == ASPEN_RESULT_DELETE_RANGE) outcome.deleted += c.count;
      outcome.results.push_back({static_cast<StepResult::Kind>(c.kind), c.existed != 0, c.succeeded != 0,
                                 c.more != 0, c.previous_revision, c.count,
                                 entries(op, c.entry_begin, c.entry_end)});
    }
    aspen_conflict_t range;
    for (size_t i = 0; aspen_op_conflict(op, i, &range) == ASPEN_OK; ++i) {
      outcome.conflicts.emplace_back(to_bytes(range.start, range.start_size),
                                     to_bytes(range.end, range.end_size));
    }
    return outcome;
  }
};

template <>
struct From<std::vector<Quota>> {
  static std::vector<Quota> read(aspen_op_t* op) {
    std::vector<Quota> quotas;
    aspen_quota_t c;
    for (size_t i = 0; aspen_op_quota(op, i, &c) == ASPEN_OK; ++i) {
      quotas.push_back({to_bytes(c.prefix, c.prefix_size), c.bytes_max, c.keys_max, c.bytes, c.keys,
                        aspen_op_quota_counting(op, i) != 0});
      auto& use = quotas.back().use;
      uint64_t bytes = 0;
      while (const char* kind = aspen_op_quota_use(op, i, use.size(), &bytes)) use.emplace_back(kind, bytes);
    }
    return quotas;
  }
};

template <>
struct From<std::vector<Lease>> {
  static std::vector<Lease> read(aspen_op_t* op) {
    std::vector<Lease> leases;
    aspen_lease_t c;
    for (size_t i = 0; aspen_op_lease_at(op, i, &c) == ASPEN_OK; ++i) {
      leases.push_back({c.lease, Duration(c.ttl_ns), Duration(c.remaining_ns), c.keys});
    }
    return leases;
  }
};

template <>
struct From<Lease> {
  static Lease read(aspen_op_t* op) { return From<std::vector<Lease>>::read(op).at(0); }
};

template <>
struct From<LeaseInfo> {
  static LeaseInfo read(aspen_op_t* op) { return {From<Lease>::read(op), From<Page>::read(op)}; }
};

template <>
struct From<Directory> {
  static Directory read(aspen_op_t* op) {
    const Entry entry = entries(op).at(0);
    return {entry.key, entry.value, aspen_op_succeeded(op) != 0};
  }
};

}  // namespace detail
}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
