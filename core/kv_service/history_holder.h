// Asks a store's leader to keep the revision of this node's oldest open branch or list (kv/history_holds.h).
//
// Thread safety: none; the engine thread. Any thread may drop a Hold.
#pragma once

#include <memory>
#include <vector>

#include "core/base/bytes.h"
#include "core/kv_service/open_lists.h"
#include "core/rt/cx.h"
#include "core/rt/event.h"

namespace aspen::node {

class Router;

class HistoryHolder {
 public:
  struct Hold {
    uint64_t revision;
    TimeNs until;
  };

  // Holds the store's present revision for limits::kBranchHoldTime, or until the result is dropped. A leader
  // of an older release holds nothing. Errors: those of reading `key`.
  rt::Task<Result<std::shared_ptr<const Hold>>> hold(rt::Cx& cx, Router& router, Bytes key);
  // The same for a revision that was just read. It does not wait for the leader.
  std::shared_ptr<const Hold> hold(uint64_t revision, TimeNs now);
  // As OpenLists::put and take. The list's revision is held in between.
  void put_list(OpenLists::Place place, OpenLists::Undo undo, TimeNs now);
  OpenLists::Undo take_list(const OpenLists::Place& place) { return lists_.take(place); }
  // Renews the holds, until it is cancelled.
  rt::Task<Result<>> run(rt::Cx& cx, Router& router);

 private:
  std::vector<std::weak_ptr<const Hold>> holds_;
  OpenLists lists_;
  rt::Event has_holds_;
};

}  // namespace aspen::node
