// Drives an Outbox: finds the daemon's host, transmits, and follows the daemon when it moves.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/call_window.h"
#include "core/modules/daemon/outbox.h"
#include "core/modules/daemon/services.h"

namespace aspen::daemon {

// Why a daemon takes no requests, for messages. Requires: !stored.hosted().
std::string why_unhosted(const Stored& stored);
// Fails if the daemon has exited and no supervisor will restart it.
Result<> check_not_exited(const std::string& name, const Record& record);
// "KIND" or "KIND: message".
std::string exit_text(const Exit& exit);

class Sender : public std::enable_shared_from_this<Sender> {
 public:
  Sender(Services& services, const std::string& name);

  module::Ordered<Bytes> submit(Bytes data, bool wants_reply, Envelope envelope);
  // Returns once the sender is no longer needed.
  rt::Task<void> run(rt::Cx& cx);
  // Sends nothing more until the host has been looked up again.
  void stall();

 private:
  struct Submission;
  struct Flight {
    uint64_t request;
    std::optional<TimeNs> called_at;  // none for an event without a reply
    bool abandoned = false;
  };

  rt::Task<Result<>> locate(rt::Cx& cx);
  rt::Task<void> recheck(rt::Cx& cx);
  rt::Task<Result<>> check_cluster_version(rt::Cx& cx);
  void transmit();
  void resume_calls();
  // Returns the answer if the event is for another life than the one that was looked up last.
  std::optional<Answer> check_life(const Event& event) const;
  // Drops the headers that the host cannot take. Returns the answer if the event must not leave without them.
  std::optional<Answer> fit_headers(Event& event);
  void add_timeout(Event& call) const;
  void answered(uint64_t sequence, Answer answer);
  std::string why_unanswered() const;
  void abandon(uint64_t sequence, const Error& why);

  Services& services_;
  std::string name_;
  Storage storage_;
  Outbox outbox_;
  Owner host_;
  CallWindow calls_;
  std::map<uint64_t, Flight>
      requests_;            // by sequence number; also abandoned ones, which the daemon still has
  std::string last_retry_;  // the host's reason, until it replies
  std::string obstacle_;    // why the outbox is stalled
  std::string stuck_;       // what its host reported at the last recheck
  TimeNs active_at_ = 0;
  TimeNs replied_at_ = 0;
  uint64_t failure_revision_ = 0;  // of a record that reports a failed restart
  TimeNs failure_seen_at_ = 0;
  rt::Backoff backoff_ = kRetries;
  rt::Notify changed_;
  rt::Timer pause_{services_.node.executor, [this] { resume_calls(); }};
};

}  // namespace aspen::daemon
