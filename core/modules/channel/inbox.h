// The unread messages of one subscription, in order of arrival, and its position in each publisher's feed.
// Discards duplicates, counts gaps and computes credit. Sans-I/O.
//
// Thread safety: none.
#pragma once

#include <deque>
#include <functional>
#include <list>

#include "core/modules/channel/payload.h"
#include "core/modules/channel/stamps.h"

namespace aspen::channel {

// One session of a publisher.
struct Origin {
  NodeId node;
  uint64_t session = 0;

  auto operator<=>(const Origin&) const = default;
};

class Inbox {
 public:
  explicit Inbox(Terms terms) : terms_(std::move(terms)) {}

  // A null `payload` is a message that was refused: it is acknowledged, and neither delivered nor missed.
  // One without an owner is copied. Requires: it has no extras.
  Outcome receive(const Origin& origin, const Target& target, SharedPayload payload, TimeNs now,
                  Overflow overflow = Overflow::automatic);
  // Puts retained messages first. Live ones that are not newer are discarded. Requires: nothing was read.
  // `cut` more were not retained, which the next message reports.
  void prepend(std::vector<Message> retained, uint64_t cut = 0);
  // The reader has finished its last batch and asks for the next; that sizes the default batch.
  void begin_read(TimeNs now);
  // `count_max` 0: the default.
  std::vector<MessageView> read(size_t count_max, TimeNs now);
  // The reader still works through its last batch, so it is not frozen.
  void note_progress(TimeNs now);
  // In a reliable group, marks all that was read as handled. Returns the publishers that need a receipt.
  std::vector<Origin> acknowledge();
  // In a reliable group, the last batch until it is acknowledged, and how often it was read.
  const std::vector<MessageView>& held() const { return held_; }
  uint32_t attempts() const { return attempts_; }
  // The next read returns held() again, and should wait until retry_at(). Nothing is acknowledged meanwhile.
  void retry(TimeNs now);
  std::optional<TimeNs> retry_at() const { return retry_at_; }
  // Sets a batch that waits for its retry aside, unacknowledged, so that later messages can be read.
  void postpone();
  // Unless a batch is held, takes back the postponed one that is due first.
  void resume();
  // Marks held() as failed. given_up() is the position of the last such batch, or 0.
  void give_up();
  uint64_t given_up(const Origin& origin) const { return knows(origin) ? sources_.at(origin).given_up : 0; }
  // Later receipts say so. Returns all publishers.
  std::vector<Origin> close();

  // Requires: knows(origin).
  Receipt receipt(const Origin& origin, TimeNs now);
  // The publishers whose last receipt was for less than a whole window. They get another after a read.
  std::set<Origin> take_short_of_credit();
  // Whether those should get it now instead of after kProgressInterval.
  bool report_is_urgent() const;

  bool knows(const Origin& origin) const { return sources_.contains(origin); }
  uint64_t position(const Origin& origin) const { return knows(origin) ? sources_.at(origin).position : 0; }
  // Drops the position. Unread messages stay.
  void forget(const Origin& origin);

  // These count the messages of some publishers. The unacknowledged ones include the unread.
  size_t unread(const std::function<bool(const Origin&)>& counts) const;
  size_t unacknowledged(const std::function<bool(const Origin&)>& counts) const;
  // The unacknowledged outputs that another host of their daemon has sent too.
  size_t copies() const;
  uint64_t arrivals() const { return arrivals_; }
  // Whether the first so many arrivals were read or dropped.
  bool has_read(uint64_t arrivals) const { return heads_.empty() || heads_.begin()->first > arrivals; }
  bool empty() const { return heads_.empty() && retained_.empty() && !retry_at_; }
  size_t bytes() const { return bytes_; }
  bool disconnected() const { return state_ == ReaderState::disconnected; }
  uint64_t missed() const { return totals_.missed; }
  Statistics statistics() const;
  const Terms& terms() const { return terms_; }

 private:
  struct Item {
    SharedPayload payload;
    uint64_t arrival = 0;
    uint64_t missed = 0;
    uint64_t position = 0;
    MessageKind kind = MessageKind::live;
  };
  struct Source {
    Origin origin;
    uint64_t position = 0;
    std::deque<Item> items = {};
    size_t bytes = 0;
    bool forgotten = false;
    uint64_t missed = 0;  // since the last item
    PayloadArena arena = {};
    uint64_t given_up = 0;
    // In a reliable group, the position of each dropped copy of an output, and the arrival of its original.
    // The copy counts as handled when the original is.
    std::list<std::pair<uint64_t, uint64_t>> copies = {};
  };
  struct Postponed {
    std::vector<MessageView> batch;
    std::map<Origin, uint64_t> unhandled;
    uint32_t attempts = 0;
  };

  bool frozen(TimeNs now) const { return !heads_.empty() && now - unread_since_ >= kFreezeTime; }
  bool exceeds(size_t count, size_t bytes) const;
  bool was_retained(const Origin& origin, const Payload& payload) const;
  // The kind with which the program gets a daemon's output; none if it is dropped.
  std::optional<MessageKind> judge_output(Source& source, const Target& target, const Payload& output);
  // Of the oldest message that is unread or unacknowledged.
  uint64_t first_open_arrival() const;
  void bound(Overflow overflow, TimeNs now);
  void trim(Source& source);
  Source& choose_victim();
  void drop_oldest(Source& source);
  // Destroys a forgotten source with its last item.
  Item pop(Source& source);
  // The two halves of pop(). One mend_head() may follow several take_front(); `arrival` is that of the first.
  Item take_front(Source& source);
  void mend_head(Source& source, uint64_t arrival);

  Terms terms_;
  std::map<Origin, Source> sources_;
  std::map<uint64_t, Source*> heads_;  // by the arrival of their first item
  std::set<Origin> short_of_credit_;
  std::map<Origin, uint64_t> unhandled_;  // the first position that was read and not acknowledged
  std::vector<MessageView> held_;
  uint32_t attempts_ = 0;
  std::optional<TimeNs> retry_at_;
  std::multimap<TimeNs, Postponed> postponed_;  // by the time of the retry
  // For each postponed message, the position at which its batch begins.
  std::map<Origin, std::multiset<uint64_t>> postponed_positions_;
  uint64_t cut_ = 0;  // that no message has reported yet
  std::list<Message> retained_;
  std::map<std::pair<Origin, std::string>, uint64_t> retained_through_;  // sequences, by channel
  std::map<std::tuple<std::string, uint64_t, std::string>, uint64_t>
      retained_outputs_;  // by daemon and life too
  Stamps stamps_{terms_};
  std::set<Origin> with_copies_;
  uint64_t held_arrival_ = UINT64_MAX;  // of the oldest message that is held or postponed
  uint64_t missed_outputs_ = 0;  // for the next message of any publisher, because their daemon may move
  ReaderState state_ = ReaderState::reading;  // or closed, or disconnected
  Statistics totals_;
  size_t count_ = 0;
  size_t unreported_count_ = 0;
  uint64_t arrivals_ = 0;
  size_t bytes_ = 0;
  size_t unreported_bytes_ = 0;
  bool thawed_ = false;
  TimeNs unread_since_ = 0;
  TimeNs read_at_ = 0;
  size_t read_count_ = 0;  // of the batch that the reader works on
  size_t default_count_ = 1;
};

}  // namespace aspen::channel
