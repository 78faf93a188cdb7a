// The operations of a node that aspen.h declares by hand: the store, its members and its Raft groups.
#pragma once

#include <functional>
#include <random>
#include <thread>

#include "operations_gen.hpp"
#include "transaction.hpp"
#include "watch.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

// The entries of all pages of a range or an index. It keeps its node open.
class Scan : public Stream<Scan, Entry> {
 public:
  // `next_page` gets the page before, without its entries.
  explicit Scan(std::function<Page(const Page&)> next_page, Page first = {{}, 0, true, {}})
      : next_page_(std::move(next_page)), page_(std::move(first)), revision_(page_.revision) {}

  // The revision that the entries are of; watch from the next one. Reads the first page if need be.
  uint64_t revision() {
    if (revision_ == 0 && page_.entries.empty() && page_.more) turn_page();
    return revision_;
  }

 private:
  friend Stream;

  std::vector<Entry> fetch(Duration) {
    while (page_.entries.empty() && page_.more) turn_page();
    return std::exchange(page_.entries, {});
  }
  void turn_page() {
    page_ = next_page_(page_);
    if (revision_ == 0) revision_ = page_.revision;
  }

  std::function<Page(const Page&)> next_page_;
  Page page_;
  uint64_t revision_;
};

// A prefix as it was at changes.opened_at(), and every change since.
struct Following {
  Scan entries;
  Watch changes;
};

enum class DirectoryMode : int32_t { kOpen = ASPEN_DIRECTORY_OPEN, kCreate, kOpenOrCreate };

struct BackupOptions {
  Duration timeout{};  // 0: none
  Consistency consistency{};
  int stream{};        // with an empty `dir`: a descriptor that receives a tar archive
  std::string code{};  // an erasure code such as 4+2: each file is written as shards
  Strings omit_stores{};
  bool outside_links{};
};

namespace detail {

class StoreOperations : public ModuleOperations {
  using CallOptions = const aspen_call_options_t*;

  std::function<Page(const Page&)> later_pages(RangeOptions options, std::stop_token stop) const {
    return [node = *this, options = std::move(options), stop = std::move(stop)](const Page& before) mutable {
      if (!before.continuation.empty()) options.continuation = before.continuation;
      if (options.revision == 0) options.revision = before.revision;
      return node.kv_range(options).get(stop);
    };
  }

 public:
  // A missing key is no error.
  Op<std::optional<Entry>> kv_get(std::string_view key, const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_kv_get(handle(), detail::data(key), key.size(), c, nullptr, 0, op);
    });
  }
  Op<Outcome> kv_put(std::string_view key, std::string_view value, const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_kv_put(handle(), detail::data(key), key.size(), detail::data(value), value.size(), c,
                          nullptr, 0, op);
    });
  }
  Op<Outcome> kv_put_ttl(std::string_view key, std::string_view value, Duration ttl,
                         const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_kv_put_ttl(handle(), detail::data(key), key.size(), detail::data(value), value.size(),
                              ttl.count(), c, nullptr, 0, op);
    });
  }
  Op<Outcome> kv_delete(std::string_view key, const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_kv_delete(handle(), detail::data(key), key.size(), c, nullptr, 0, op);
    });
  }
  // In as many steps as it takes. An empty `end` is none.
  Op<Outcome> kv_delete_range(std::string_view start, std::string_view end,
                              const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_kv_delete_range(handle(), detail::data(start), start.size(), detail::data(end), end.size(),
                                   c, nullptr, 0, op);
    });
  }
  // Puts `value` if the condition holds.
  Op<Outcome> kv_cas(std::string_view key, const If& condition, std::string_view value,
                     const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_kv_cas(handle(), detail::data(key), key.size(), condition.comparison,
                          condition.expected.data(), condition.expected.size(), condition.mod_revision,
                          detail::data(value), value.size(), c, nullptr, 0, op);
    });
  }
  Op<Outcome> kv_apply(const Batch& batch, const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_kv_apply(handle(), batch.handle(), c, nullptr, 0, op);
    });
  }
  // The outcome's revision is the oldest that can still be read.
  Op<Outcome> kv_compact(uint64_t revision, const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_kv_compact(handle(), revision, c, nullptr, 0, op);
    });
  }
  // One page.
  Op<Page> kv_range(const RangeOptions& options = {}) const {
    return detail::start([&](Arguments&, aspen_op_t** op) {
      const aspen_range_options_t c = to_c(options);
      return aspen_kv_range(handle(), &c, nullptr, 0, op);
    });
  }
  // All pages, at the revision of the first.
  Scan kv_scan(RangeOptions options = {}, std::stop_token stop = {}) const {
    Page first{{}, options.revision, true, {}};
    return Scan(later_pages(std::move(options), std::move(stop)), std::move(first));
  }
  // For a copy of the keys under `prefix`. If either part throws kCompacted, begin again.
  Following kv_follow(const std::string& prefix, const std::stop_token& stop = {}) const {
    Page first = kv_range({.prefix = prefix}).get(stop);
    Watch changes = watch_open({.prefix = prefix, .revision = first.revision + 1}).get(stop);
    return {Scan(later_pages({.prefix = prefix}, stop), std::move(first)), std::move(changes)};
  }

  Op<Watch> watch_open(const WatchOptions& options = {}) const {
    return detail::start([&](Arguments&, aspen_op_t** op) {
      aspen_watch_options_t c;
      aspen_watch_options_init(&c, sizeof c);
      c.timeout_ns = options.timeout.count();
      set_bytes(c.key, c.key_size, options.key);
      set_bytes(c.prefix, c.prefix_size, options.prefix);
      set_bytes(c.start, c.start_size, options.start);
      set_bytes(c.end, c.end_size, options.end);
      c.revision = options.revision;
      c.previous = options.previous;
      c.no_puts = options.no_puts;
      c.no_deletes = options.no_deletes;
      c.progress_ns = options.progress.count();
      c.buffer_bytes = options.buffer_bytes;
      return aspen_watch_open(handle(), &c, nullptr, 0, op);
    });
  }

  Transaction txn_new() const {
    aspen_txn_t* txn = nullptr;
    check(aspen_txn_new(handle(), &txn));
    return Transaction(txn);
  }
  // Runs `body(transaction)` and commits, again after each conflict, and returns what `body` returned. Throws
  // kDeadlineExceeded if conflicts last for the timeout (0: 10 s).
  template <class Body>
  auto transact(Body body, const KvOptions& options = {}) const {
    const Duration timeout = options.timeout == Duration::zero() ? std::chrono::seconds(10) : options.timeout;
    const auto began = std::chrono::steady_clock::now();
    for (unsigned pause_max_us = 1000;; pause_max_us = std::min(2 * pause_max_us, 100'000U)) {
      Transaction txn = txn_new();
      if constexpr (std::is_void_v<decltype(body(txn))>) {
        body(txn);
        if (txn.commit(options).get().succeeded) return;
      } else {
        auto value = body(txn);
        if (txn.commit(options).get().succeeded) return value;
      }
      if (std::chrono::steady_clock::now() - began >= timeout) {
        throw Error(Code::kDeadlineExceeded,
                    "the transaction conflicted until its timeout; nothing was written");
      }
      std::this_thread::sleep_for(std::chrono::microseconds(std::random_device()() % pause_max_us));
    }
  }
  // A branch of the keys with a prefix: of the store, or of the branch `parent`.
  Op<Transaction> txn_branch(std::string_view prefix, const Transaction* parent = nullptr,
                             const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_txn_branch(handle(), parent ? parent->handle() : nullptr, detail::data(prefix),
                              prefix.size(), c, nullptr, 0, op);
    });
  }

  // Both limits 0 remove the quota. With the 0.4 defaults, it covers what it did before.
  Op<> quota_set(std::string_view prefix, uint64_t bytes_max, uint64_t keys_max,
                 const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_quota_set(handle(), detail::data(prefix), prefix.size(), bytes_max, keys_max, c, nullptr,
                             0, op);
    });
  }
  // `bytes_max` also limits the prefix's queues, collections, jobs, daemons, logs and blobs.
  Op<> quota_set_all(std::string_view prefix, uint64_t bytes_max, uint64_t keys_max = 0,
                     const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_quota_set_covering(handle(), detail::data(prefix), prefix.size(), bytes_max, keys_max, 1,
                                      c, nullptr, 0, op);
    });
  }
  Op<std::vector<Quota>> quota_list(const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_quota_list(handle(), c, nullptr, 0, op);
    });
  }

  Op<Lease> lease_grant(Duration ttl, const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_lease_grant(handle(), ttl.count(), c, nullptr, 0, op);
    });
  }
  // It also ends when its last key is deleted, or is put without it.
  Op<Lease> lease_grant_for_put(Duration ttl, const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_lease_grant_for_put(handle(), ttl.count(), c, nullptr, 0, op);
    });
  }
  Op<Lease> lease_revoke(uint64_t lease, const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_lease_revoke(handle(), lease, c, nullptr, 0, op);
    });
  }
  // Renews it once.
  Op<Lease> lease_keep_alive(uint64_t lease, const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_lease_keep_alive(handle(), lease, c, nullptr, 0, op);
    });
  }
  Op<Outcome> lease_attach(uint64_t lease, std::string_view key, const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_lease_attach(handle(), lease, detail::data(key), key.size(), c, nullptr, 0, op);
    });
  }
  Op<LeaseInfo> lease_info(uint64_t lease, std::string_view continuation = {},
                           const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_lease_info(handle(), lease, continuation.empty() ? nullptr : continuation.data(),
                              continuation.size(), c, nullptr, 0, op);
    });
  }
  // A page of the leases above `after`; an empty one is the end.
  Op<std::vector<Lease>> lease_list(uint64_t after = 0, const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_lease_list(handle(), after, c, nullptr, 0, op);
    });
  }
  // Renews the lease for as long as the Op exists. The Op fails when the lease is lost.
  Op<> lease_keep(uint64_t lease) const {
    return detail::start(
        [&](Arguments&, aspen_op_t** op) { return aspen_lease_keep(handle(), lease, nullptr, 0, op); });
  }
  void lease_drop_keep(uint64_t lease) const { check(aspen_lease_drop_keep(handle(), lease)); }

  // `extractor` is json:POINTER, number:POINTER, tuple:N or value.
  Op<> index_create(std::string_view name, std::string_view prefix, std::string_view extractor,
                    const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments& in, CallOptions c, aspen_op_t** op) {
      return aspen_index_create(handle(), in.text(name), detail::data(prefix), prefix.size(),
                                in.text(extractor), c, nullptr, 0, op);
    });
  }
  Op<> index_drop(std::string_view name, const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments& in, CallOptions c, aspen_op_t** op) {
      return aspen_index_drop(handle(), in.text(name), c, nullptr, 0, op);
    });
  }
  // A JSON document.
  Op<std::string> index_list(const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_index_list(handle(), c, nullptr, 0, op);
    });
  }
  // One page.
  Op<Page> index_range(std::string_view name, const IndexScanOptions& options = {}) const {
    return detail::start([&](Arguments& in, aspen_op_t** op) {
      aspen_index_scan_options_t c;
      aspen_index_scan_options_init(&c, sizeof c);
      set_paging(c, options);
      set_bytes(c.value, c.value_size, options.value);
      return aspen_index_scan(handle(), in.text(name), &c, nullptr, 0, op);
    });
  }
  // All pages, at the revision of the first.
  Scan index_scan(std::string name, IndexScanOptions options = {}) const {
    return Scan([node = *this, name, options](const Page& before) mutable {
      if (!before.continuation.empty()) options.continuation = before.continuation;
      return node.index_range(name, options).get();
    });
  }

  // A path is a packed tuple of texts: aspen::pack({"app", "users"}).
  Op<Directory> directory_open(std::string_view path, DirectoryMode mode = DirectoryMode::kOpenOrCreate,
                               std::string_view layer = {}, const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_directory_open(handle(), detail::data(path), path.size(), static_cast<int32_t>(mode),
                                  detail::data(layer), layer.size(), c, nullptr, 0, op);
    });
  }
  // Each entry's key is a name, and its value the prefix.
  Op<Page> directory_list(std::string_view path, std::string_view after = {}, uint64_t limit = 0,
                          const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments& in, CallOptions c, aspen_op_t** op) {
      return aspen_directory_list(handle(), detail::data(path), path.size(), in.optional_text(after), limit,
                                  c, nullptr, 0, op);
    });
  }
  Op<Directory> directory_move(std::string_view from, std::string_view to,
                               const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_directory_move(handle(), detail::data(from), from.size(), detail::data(to), to.size(), c,
                                  nullptr, 0, op);
    });
  }
  // True if it was there.
  Op<bool> directory_remove(std::string_view path, const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_directory_remove(handle(), detail::data(path), path.size(), c, nullptr, 0, op);
    });
  }

  // True if it was a member.
  Op<bool> member_remove(std::string_view node_id, const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments& in, CallOptions c, aspen_op_t** op) {
      return aspen_member_remove(handle(), in.text(node_id), c, nullptr, 0, op);
    });
  }
  // To any other voter if `node_id` is empty. Gives the id of the new leader.
  Op<std::string> leader_transfer(std::string_view node_id = {}, const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments& in, CallOptions c, aspen_op_t** op) {
      return aspen_leader_transfer(handle(), in.optional_text(node_id), c, nullptr, 0, op);
    });
  }
  // Gives the backup's manifest, a JSON document.
  Op<std::string> backup(std::string_view dir, const BackupOptions& options = {}) const {
    return detail::start([&](Arguments& in, aspen_op_t** op) {
      aspen_backup_options_t c;
      aspen_backup_options_init(&c, sizeof c);
      c.timeout_ns = options.timeout.count();
      c.consistency = static_cast<int32_t>(options.consistency);
      c.stream = options.stream;
      c.code = in.optional_text(options.code);
      c.omit_stores = in.text_list(options.omit_stores), c.omit_stores_count = options.omit_stores.size();
      c.outside_links = options.outside_links;
      return aspen_backup(handle(), in.optional_text(dir), &c, nullptr, 0, op);
    });
  }

  // Node::replicate opens a Raft group.
  Op<std::string> group_propose(uint64_t group, std::string_view command,
                                const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_group_propose(handle(), group, detail::data(command), command.size(), c, nullptr, 0, op);
    });
  }
  Op<std::string> group_query(uint64_t group, std::string_view question,
                              const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_group_query(handle(), group, detail::data(question), question.size(), c, nullptr, 0, op);
    });
  }
  Op<> group_close(uint64_t group, const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_group_close(handle(), group, c, nullptr, 0, op);
    });
  }
  Op<> group_leave(uint64_t group, const KvOptions& options = {}) const {
    return detail::start(options, [&](Arguments&, CallOptions c, aspen_op_t** op) {
      return aspen_group_leave(handle(), group, c, nullptr, 0, op);
    });
  }

 protected:
  using ModuleOperations::ModuleOperations;
};

}  // namespace detail
}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
