// Keys, a queue or actors, spread over the stores NAME-0, NAME-1 and so on by a hash.
//
//   const aspen::Partitions orders(node, "orders", 12, {.create = true});
//   orders.of("order/7").kv_put("order/7", "paid").get();
//   orders.of("ada").actor_call("cart", "ada", "total", "[]").get();
#pragma once

#include "node.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

// Which of `count` partitions has the key. It is the same in every language.
inline uint32_t partition_of(std::string_view key, uint32_t count) {
  return aspen_partition_of(key.data(), key.size(), count);
}

// Thread safety: full.
class Partitions {
 public:
  // Waits for Node::store_partitions, and throws its errors.
  Partitions(const Node& node, std::string_view name, uint32_t count,
             const StorePartitionsOptions& options = {}) {
    node.store_partitions(name, count, options).get();
    for (uint32_t i = 0; i < count; ++i)
      stores_.push_back(node.store(std::string(name) + "-" + std::to_string(i)));
  }

  const std::vector<Node>& stores() const { return stores_; }
  // The store of a key, of an item's key or of an actor's id.
  const Node& of(std::string_view key) const {
    return stores_[partition_of(key, static_cast<uint32_t>(stores_.size()))];
  }

  // The entries of all partitions in key order, each at a revision of its own. Reading throws if any
  // partition is unavailable. It takes no `revision` and no `continuation`.
  Scan kv_scan(const RangeOptions& options = {}) const {
    if (options.revision != 0 || !options.continuation.empty())
      throw Error(Code::kInvalidArgument,
                  "each partition has its own revisions; scan one store at a revision");
    const auto sources = std::make_shared<std::vector<Source>>();
    for (const Node& store : stores_) sources->push_back({store, options});
    return Scan([sources, reverse = options.reverse](const Page&) { return merge(*sources, reverse); });
  }

  // Puts into the partition of options.key, or else of options.dedup_id, or else into any.
  Op<QueueChange> queue_put(std::string_view queue, const Strings& payloads,
                            const QueuePutOptions& options = {}) const {
    const std::string& key = options.key.empty() ? options.dedup_id : options.key;
    const Node& store = key.empty() ? stores_[std::random_device()() % stores_.size()] : of(key);
    return store.queue_put(queue, payloads, options);
  }
  // Node::consume in every partition.
  [[nodiscard]] std::vector<Server> consume(std::string_view queue,
                                            const std::function<void(const QueueItem&)>& handler,
                                            const QueueTakeOptions& options = {}) const {
    std::vector<Server> servers;
    for (const Node& store : stores_) servers.push_back(store.consume(queue, handler, options));
    return servers;
  }
  // Node::host_actors in every partition.
  template <class Kind>
  [[nodiscard]] std::vector<Server> host_actors(std::string_view kind,
                                                const ActorRegisterOptions& options = {}) const {
    ActorRegisterOptions spread = options;
    spread.partitions = static_cast<uint32_t>(stores_.size());
    std::vector<Server> servers;
    for (const Node& store : stores_) servers.push_back(store.host_actors<Kind>(kind, spread));
    return servers;
  }

 private:
  struct Source {
    Node store;
    RangeOptions options;
    Page page{{}, 0, true, {}};
    size_t next = 0;

    bool is_empty() const { return next == page.entries.size(); }
    void fill() {
      while (is_empty() && page.more) {
        page = store.kv_range(options).get();
        next = 0;
        options.continuation = page.continuation;
        if (options.revision == 0) options.revision = page.revision;
      }
    }
  };

  // As many entries as are in order without another page of any source.
  static Page merge(std::vector<Source>& sources, bool reverse) {
    for (Source& source : sources) source.fill();
    Page merged;
    while (!merged.more) {
      Source* first = nullptr;
      for (Source& source : sources) {
        if (source.is_empty()) continue;
        const std::string& key = source.page.entries[source.next].key;
        if (first == nullptr || (key < first->page.entries[first->next].key) != reverse) first = &source;
      }
      if (first == nullptr) break;
      merged.entries.push_back(std::move(first->page.entries[first->next++]));
      merged.more = first->is_empty() && first->page.more;
    }
    return merged;
  }

  std::vector<Node> stores_;
};

}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
