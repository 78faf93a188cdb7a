// A member's side of backups that are under way (cut.h).
//
// A capture is valid if the member led the group in one term from before the hold until after the release,
// and its log did not grow in between. That needs no clock: holding writes back only makes it likely.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/copies/hosting.h"
#include "core/modules/copies/protocol.h"

namespace aspen::copies {

class Sessions {
 public:
  Sessions(const module::Context& context, const Hosting& hosting)
      : context_(context), hosting_(hosting), expiry_(context.executor, [this] { expire(); }) {}

  rt::Task<Result<Reply>> answer(rt::Cx& cx, const module::Caller& caller, const Session& request);
  rt::Task<Result<Reply>> answer(rt::Cx& cx, const module::Caller& caller, const Fetch& request);
  size_t size() const { return sessions_.size(); }
  void close();

 private:
  struct Held {
    Part part;
    std::unique_ptr<module::Capture> capture;
    uint64_t next = 0;  // the number of the record that it gives next
    Bytes last = {};
    bool busy = false;
  };
  struct Open {
    WallNs began = 0;
    TimeNs until = 0;
    uint64_t round = 0;  // rises with each hold and release
    std::map<uint64_t, std::shared_ptr<Held>> held = {};
  };

  Result<std::shared_ptr<Open>> find(const module::Caller& caller, uint64_t id);
  Result<Reply> keep(const module::Caller& caller, const Session& request);
  rt::Task<Result<Reply>> hold(rt::Cx& cx, std::shared_ptr<Open> session);
  rt::Task<Result<Reply>> release(rt::Cx& cx, std::shared_ptr<Open> session);
  rt::Task<Result<Reply>> list(rt::Cx& cx);
  std::vector<node::Group*> open_groups() const;
  void expire();

  const module::Context context_;
  const Hosting& hosting_;
  std::map<std::pair<NodeId, uint64_t>, std::shared_ptr<Open>> sessions_;
  rt::Timer expiry_;
};

}  // namespace aspen::copies
