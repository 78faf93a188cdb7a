// Results of earlier queries, each with the snapshot that it was computed from. The least recently used go
// first.
//
// Thread safety: full.
#pragma once

#include <list>

#include "layers/sql/connection.hpp"

namespace sql {

class Cache {
 public:
  explicit Cache(uint64_t bytes_max) : bytes_max_(bytes_max) {}

  // Gives the sink a kept result that is still right for the query, and returns true. Otherwise calls
  // `compute`.
  bool answer(const Statement& statement, const Parameters& parameters, Query& query, Sink& sink,
              const std::function<void(Sink&)>& compute);

 private:
  struct Kept {
    size_t size() const;
    std::string key, rows;
    Snapshot snapshot;
    std::optional<Position> next;  // of a slice
  };
  using Order = std::list<std::shared_ptr<const Kept>>;

  std::shared_ptr<const Kept> find(const std::string& key);
  void keep(Kept kept);
  void drop(std::string_view key);

  const uint64_t bytes_max_;
  std::mutex mutex_;
  Order order_;  // the most recent first
  std::map<std::string_view, Order::iterator> by_key_;
  uint64_t bytes_ = 0;
};

}  // namespace sql
