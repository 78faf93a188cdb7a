// Tells the holders of a blob that a reader has it open, so that a shortage of space does not collect it.
//
// The notice is a read of no bytes, which members of all releases answer.
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/blob/reader.h"

namespace aspen::blob {

class OpenReaders {
 public:
  explicit OpenReaders(Parts& parts) : parts_(parts) {}

  // As Reader::open. The notices end with the reader.
  rt::Task<Result<std::shared_ptr<Reader>>> open(rt::Cx& cx, std::string digest);
  // Until it is cancelled.
  rt::Task<Result<>> run(rt::Cx& cx);

 private:
  using Notices = std::map<NodeId, std::set<std::string>>;
  rt::Task<Result<>> send(rt::Cx& cx, Notices notices);

  Parts& parts_;
  std::multimap<TimeNs, std::weak_ptr<Reader>> due_;
  rt::Notify opened_;
};

}  // namespace aspen::blob
