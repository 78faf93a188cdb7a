// An Automerge document in memory, through the shim in shim/.
//
// Thread safety: none.
#pragma once

#include "layers/support/json.hpp"

namespace layers::docs {

// Change hashes as 64 hex digits, sorted.
using Heads = aspen::Strings;

// Automerge did not accept the input.
struct Refusal : std::runtime_error {
  Refusal(const std::string& cause, bool over_limit) : std::runtime_error(cause), limit(over_limit) {}
  bool limit;
};

struct Summary {
  Heads heads;
  Heads missing;  // the first 100 changes that the waiting ones need
  uint64_t changes = 0;
  uint64_t operations = 0;
  uint64_t waiting = 0;
};

// Every method may throw Refusal.
class Automerge {
 public:
  Automerge();

  // True after a refusal that may have left part of a change behind. The document must then be dropped.
  bool spoiled() const { return spoiled_; }

  // Adds chunks that merge() has accepted before.
  void load(std::string_view chunks) { call(kLoad, chunks); }
  // Checks and adds chunks. Returns chunks with what was new, which are empty if nothing was.
  std::string merge(std::string_view chunks) { return call(kMerge, chunks); }
  // Sets what a JSON pointer names, or removes it if `value` is null. Returns the change, as merge() does.
  std::string set(const std::string& pointer, const Json* value);
  void drop_waiting() { call(kDropWaiting, {}); }

  Summary summary();
  // Ignores the heads that it does not have. With none left, the result is the whole document.
  std::string changes_since(const Heads& heads);
  // The whole document with its waiting changes, which was loaded again and had the same heads.
  std::string snapshot() { return call(kSnapshot, {}); }
  std::string json() { return call(kJson, {}); }

  std::string changes_in(std::string_view sync_message) { return call(kChangesIn, sync_message); }
  // Requires: the message's changes were merged.
  std::string answer(std::string_view sync_message) { return call(kAnswer, sync_message); }
  // A sync message for a peer that has these heads.
  std::string offer(const Heads& heads);

 private:
  // As in shim/src/lib.rs.
  enum Operation : uint32_t {
    kLoad,
    kMerge,
    kSet,
    kDropWaiting,
    kSummary,
    kChangesSince,
    kSnapshot,
    kJson,
    kChangesIn,
    kAnswer,
    kOffer
  };
  std::string call(Operation operation, std::string_view input);

  std::unique_ptr<void, void (*)(void*)> document_;
  bool spoiled_ = false;
};

}  // namespace layers::docs
