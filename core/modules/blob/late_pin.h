// Keeps a holder of a put from adding its pin after the put has returned, which would undo an unpin.
//
// A sender goes on without a holder after kSilenceTime at the earliest. A slower holder reads the entry, asks
// whether the sender still waits, and adds the pin only if nothing was unpinned in between.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/blob/parts.h"

namespace aspen::blob {

class LatePinGuard {
 public:
  // Requires: the upload has not been answered yet. `version` is the sender's, of the subprotocol.
  LatePinGuard(Parts& parts, Pipe& sender, uint32_t version)
      : parts_(parts), sender_(sender), version_(version), asked_at_(parts.context.executor.now()) {}

  // The last frame has arrived.
  void note_end() { ended_ = parts_.wall_now(); }
  // Catalog::update for an edit that adds `pin`. Errors: also UNAVAILABLE, if the put may have returned.
  rt::Task<Result<Entry>> update(rt::Cx& cx, const Layout& layout, std::string pin, Catalog::Edit edit);

 private:
  bool may_pin(const Entry& entry, const std::string& pin);

  Parts& parts_;
  Pipe& sender_;
  const uint32_t version_;
  TimeNs asked_at_;
  WallNs ended_ = 0;
  uint32_t questions_ = 0;
  WallNs released_ = 0;  // of the entry, before the last question
};

}  // namespace aspen::blob
