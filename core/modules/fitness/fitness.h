// Members compare their disks and clocks, so that one sick member neither slows nor misleads the others
// (docs/concepts/sick-members.md). Each judges only itself. Raft's drivers act on the verdict.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/exchange.h"
#include "core/modules/fitness/circle.h"
#include "core/modules/fitness/commit_hints.h"
#include "core/rt/idle_time.h"

namespace aspen::module {
class Host;
}

namespace aspen::fitness {

class Fitness final : public module::Module {
 public:
  Fitness(const module::Context& context, module::Host& node) : context_(context), node_(node) {}

  // As raft::Standing's. On a client: its own clock, and false.
  WallNs wall_now() const;
  bool slow() const;
  // As Circle::doubt. What must not expire early lasts so much longer.
  DurationNs clock_doubt() const;
  // The disk is wanted for something other than the journal, so it is measured even if that is idle.
  void note_disk_use() { disk_wanted_ = true; }
  // Replaces the circle of that number.
  void add_circle(Circle::Ground ground);

  // Has the stores' time run at half speed until it is no longer ahead. Errors: PERMISSION_DENIED;
  // UNSUPPORTED; UNAVAILABLE if the leader does not answer.
  rt::Task<Result<Correction>> correct_clock(rt::Cx& cx);

  std::vector<net::Subprotocol> subprotocols() override;
  Result<> attach(net::Endpoint* endpoint, const std::string& address,
                  const std::vector<crypto::TicketPeer>& ticket_peers) override;
  rt::Task<Result<>> start(rt::Cx& cx) override;
  rt::Task<Result<>> stop(rt::Cx& cx) override;
  void connection_began(net::Connection& connection) override;
  module::Counters status() const override;

 private:
  bool has_journal() const;
  void open_own_circle();
  void tick();
  void save_hints(bool as_probe);
  void receive(net::Connection& connection, BytesView datagram);
  rt::Task<Result<Bytes>> answer(rt::Cx& cx, module::Caller caller, Bytes request);
  std::vector<node::Group*> stores() const;
  DurationNs clock_shift(bool where_it_leads) const;
  void set_correcting(bool wanted);

  const module::Context context_;
  module::Host& node_;
  net::Endpoint* endpoint_ = nullptr;
  std::map<uint64_t, Circle> circles_;
  rt::IdleWait skips_;
  std::optional<CommitHints> hints_;
  bool stopped_ = false;
  bool disk_wanted_ = false;
  bool peer_corrects_ = false;
  uint64_t journal_writes_ = 0;
  TimeNs next_round_ = 0;
  module::Responder responder_{context_, {4, 10 * kSecond}, std::bind_front(&Fitness::answer, this)};
  rt::Timer timer_{context_.executor, [this] { tick(); }};
};

}  // namespace aspen::fitness
