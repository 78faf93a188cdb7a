// The replicas that this node has used recently. Loading a long history is slow, and catching up is not.
//
// Thread safety: full. Calls on one document take turns.
#pragma once

#include <list>
#include <mutex>

#include "layers/docs/replica.hpp"

namespace layers::docs {

class Cache {
 public:
  explicit Cache(std::string prefix) : prefix_(std::move(prefix)) {}

  // Runs `use` with the document's replica, and turns a Refusal into an error that names the document.
  void with(const aspen::PluginCall& call, const std::string& name, const std::function<void(Replica&)>& use);
  void drop(const std::string& name);

 private:
  struct Slot {
    Slot(const std::string& prefix, const std::string& document)
        : name(document), replica(prefix, document) {}
    const std::string name;
    std::timed_mutex turn;
    Replica replica;
    std::atomic<uint64_t> weight = 0;
  };

  std::shared_ptr<Slot> find(const std::string& name);
  void trim();

  const std::string prefix_;
  std::mutex mutex_;
  std::list<std::shared_ptr<Slot>> slots_;  // the last used first
};

}  // namespace layers::docs
