// Fills appends of a journal with records of groups: as many as fit into one, and those that fit into none in
// parts. An append is at most an eighth of a segment, so that little is left unused at a segment's end.
//
// Lifetime: the journal outlives it. Thread safety: none.
#pragma once

#include <deque>

#include "core/journal/journal.h"
#include "core/raft/log_record.h"

namespace aspen::raft {

class LogAppender {
 public:
  explicit LogAppender(journal::Journal& journal) : journal_(journal) {}

  // Makes room for records of so many bytes in all. Errors: as of Journal::secure.
  static Result<> secure(journal::Journal& journal, uint64_t record_bytes);

  struct Place {
    uint64_t sequence = 0;  // of its first part
    size_t size = 0;        // of all of them
  };
  // Behind what was added before; it is in the journal after flush(), at the latest. `rest` continues the
  // record, and is borrowed until then.
  Result<Place> add(GroupId group, Bytes record, BytesView rest = {});
  Result<> flush();

 private:
  Result<> add_part(GroupId group, Bytes part, BytesView rest);

  journal::Journal& journal_;
  std::deque<Bytes> parts_;  // what records_ refer to
  std::vector<journal::Record> records_;
  size_t frame_bytes_ = 0;
};

}  // namespace aspen::raft
