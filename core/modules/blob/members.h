// The members that may hold blobs, and requests to them.
//
// Thread safety: none; the engine thread.
#pragma once

#include <set>
#include <span>

#include "core/module/peer_table.h"
#include "core/module/pipe.h"
#include "core/modules/blob/domains.h"
#include "core/modules/blob/protocol.h"
#include "core/rt/semaphore.h"
#include "core/rt/window.h"

namespace aspen::blob {

using module::OpenPipe;
using module::Pipe;
inline constexpr Pipe::Limits kPipeLimits{kWindowChunks, kChunkBytes};

// Whether a member is full. A team's quota has the same code.
bool lacks_space(const Error& error);

// Paces the attempts of a call until its deadline, or for kRetryTime if it has none.
class Retries {
 public:
  explicit Retries(rt::Cx& cx) : until_(cx.deadline() == kNever ? cx.after(kRetryTime) : kNever) {}
  // Succeeds if another attempt is due. Otherwise the error keeps the message of `last`.
  rt::Task<Result<>> after(rt::Cx& cx, Error last);

 private:
  TimeNs until_;
  std::string cause_;
};

class Members {
 public:
  Members(const module::Context& context, bool is_member);

  const NodeId& self() const { return context_.identity.id(); }
  // Best first: this node if it is one, then the others in rotation, and the recently unreachable ones last.
  std::vector<NodeId> all();
  bool shunned(const NodeId& node) const;
  void shun(const NodeId& node);
  // The shunned members that answer are tried again.
  void forgive_answering();
  bool asked_last(const NodeId& node) const { return shunned(node) || context_.peers.is_silent(node); }
  void on_connected(const NodeId& node) { shunned_until_.erase(node); }
  // A member with a slow disk answers all along, and stays shunned.
  void on_answering(const NodeId& node) {
    if (shunned_for_silence_.erase(node) > 0) on_connected(node);
  }

  // A member learns its domains from the mesh. A client, which may not be in the mesh, asks a member.
  const Domains& domains() const { return domains_; }
  void set_domains(Domains domains) { domains_ = std::move(domains); }
  // Waits only for a client's first answer, and for kSilenceTime at most. Members move a misplaced blob.
  rt::Task<Result<>> learn_domains(rt::Cx& cx);
  // As all(), for new copies. With shared domains, a rotation would favour the first member of each.
  std::vector<NodeId> candidates();
  // A member that had no space for an upload is chosen late for kRefusalTime, even if its domain lacks a
  // copy.
  void note_full(const NodeId& node);
  size_t count_full() const;
  // Moves the best one for a copy beside `holders` to the front. Requires: there is a candidate.
  void choose(std::span<NodeId> candidates, const std::set<NodeId>& holders) const;

  // Whether a connection exists, or is made within `patience`. The dial continues after that.
  rt::Task<Result<bool>> reach(rt::Cx& cx, NodeId node, DurationNs patience);

  // Sends the first frame of a stream. Errors: UNAVAILABLE, OVERLOADED.
  rt::Task<Result<OpenPipe>> open(rt::Cx& cx, NodeId node, Request request,
                                  std::shared_ptr<rt::Notify> arrived = nullptr);
  rt::Task<Result<Bytes>> read(rt::Cx& cx, NodeId node, Request request);
  rt::Task<Result<>> tend(rt::Cx& cx, NodeId node, Tend request);
  // Any request that Done answers.
  rt::Task<Result<>> order(rt::Cx& cx, NodeId node, Request request);
  // tend() in the background, unless too many are under way.
  void tell(const NodeId& node, Tend request);
  // Asks one member after the other until one gives a definite answer.
  template <typename T>
  rt::Task<Result<T>> ask(rt::Cx& cx, Request request) {
    ASPEN_CO_TRY(const Bytes reply, co_await ask_any(cx, std::move(request)));
    co_return decode_reply<T>(reply);
  }

 private:
  rt::Task<Result<Bytes>> ask_any(rt::Cx& cx, Request request);
  rt::Task<Result<>> fetch_domains(rt::Cx& cx);
  bool is_full(const NodeId& node) const;
  rt::Task<Result<Bytes>> ask_one(rt::Cx& cx, NodeId node, Request request);

  module::Context context_;
  bool is_member_;
  rt::Window asks_;
  rt::Window large_reads_;
  std::map<NodeId, TimeNs> shunned_until_;
  std::map<NodeId, TimeNs> full_until_;
  std::set<NodeId> shunned_for_silence_;
  std::set<NodeId> redialing_;
  size_t rotation_;
  size_t telling_ = 0;
  Domains domains_;
  TimeNs domains_due_ = 0;
  TimeNs domains_awaited_until_ = kNever;
  rt::Notify domains_fetched_;
};

}  // namespace aspen::blob
