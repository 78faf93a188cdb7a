// What the simulator knows of an operation before it runs: whether it may be held back or overtaken, and what
// it touches. An operation that intent.cc does not list keeps its node's order and touches everything.
//
// Thread safety: none.
#pragma once

#include <optional>
#include <string>

#include "capi/simulation/footprint.h"
#include "core/kv/transaction.h"

namespace aspen::simulation {

struct Intent {
  // The C API announces details (capi/process/simulated.h), and of() on the same thread takes them.
  static void announce_keys(BytesView start, std::optional<BytesView> end);
  static void announce(const kv::Transaction& transaction);
  static void announce_read_only();
  static Intent of(const char* name, std::string_view object, bool waits);

  // Such as `write "balance"`.
  std::string text() const;
  // Whether it has to reach the engine after an earlier operation of its node.
  bool follows(const Intent& earlier) const;

  std::string_view name = "an answer";  // a literal; this one stands for all calls without a result
  std::string object = {};
  Footprint footprint = {.everything = true};
  bool passive = false;   // it registers a handler or waits for news, so its moment decides nothing
  bool ordered = true;    // it stays behind its node's earlier ones that are ordered
  bool by_name = false;   // or only behind those on the same object, if they are so too
  bool effect = true;     // it may change something that lasts
  bool leases = false;    // it gives its host something that a long pause takes away
  bool losable = false;   // its result may be dropped, because it has no handle
  bool listens = false;   // it is passive, and its result is news
  bool shared = false;    // the engine may choose among several that wait on one object
  bool batched = false;   // of jobs or queues, where the engine gathers work for a moment
  bool delivery = false;  // it is the handing over of the operation's result
};

}  // namespace aspen::simulation
