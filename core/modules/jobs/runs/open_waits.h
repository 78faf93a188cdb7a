// The open waits of a run and its unreceived mail, and which wait ends first.
//
// Mail and deadlines both have the board's time, so the answer does not depend on when a worker asks.
//
// Thread safety: none; owned by one OrderedRun.
#pragma once

#include <map>

#include "core/modules/jobs/board/flow_rows.h"
#include "core/modules/jobs/types.h"

namespace aspen::jobs {

class OpenWaits {
 public:
  struct Due {
    uint64_t command = 0;
    WallNs time = 0;
    std::string mailbox = {};  // empty: its deadline has passed
  };

  // In any order.
  void add_mail(const std::string& mailbox, uint64_t number, board::Mail mail, bool is_request = false);
  // For board::Entry::turn; 0 unless that mail is a request.
  uint32_t take_request(uint64_t number) {
    return requests_.erase(number) > 0 ? static_cast<uint32_t>(number) : 0;
  }
  bool has_mail(const std::string& mailbox) const { return mail_.contains(mailbox); }
  // These require has_mail().
  board::Mail& first_mail(const std::string& mailbox) { return mail_.at(mailbox).begin()->second; }
  std::pair<board::TakeMail, board::Mail> take(const std::string& mailbox);
  // The oldest outcomes of children beyond what a new run keeps, except those that `payload` names.
  std::vector<std::string> surplus(BytesView payload) const;

  // Replaces the command's wait. An empty mailbox and a deadline of 0 mean none.
  void open(uint64_t command, std::string mailbox, WallNs deadline);
  void close(uint64_t command);

  // Requires: all mail up to `horizon` was added.
  std::optional<Due> due(WallNs horizon) const;
  // 0 if there is none.
  WallNs first_deadline() const { return deadlines_.empty() ? 0 : deadlines_.begin()->first; }
  bool awaits_mail() const { return !receivers_.empty(); }
  // Without its descriptions.
  board::Parked parking(uint64_t seen_mail) const;

 private:
  struct Wait {
    std::string mailbox;
    WallNs deadline;
  };

  // Around every change of a mailbox or its receivers.
  void unlist(const std::string& mailbox);
  void list(const std::string& mailbox);

  std::map<std::string, std::map<uint64_t, board::Mail>> mail_;  // by mailbox and number
  std::set<uint64_t> requests_;
  std::map<uint64_t, Wait> waits_;
  std::map<std::string, std::set<uint64_t>> receivers_;
  std::set<std::pair<WallNs, uint64_t>> deadlines_;
  std::map<uint64_t, std::string> receivable_;  // the first mail of each mailbox that has a receiver
};

}  // namespace aspen::jobs
