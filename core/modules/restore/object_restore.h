// The restore of one named store or log into a running cluster.
//
//   check the names -> reserve -> folds -> logs -> the store's data -> blobs -> the store comes into use
//
// A reserved object has an awaited row with a new id, so handles of an earlier one are refused, and nobody
// uses it before all that it refers to is there. A restore that fails deletes the row, and so does the next
// restore after a crash. Deleting a store also removes its pins and logs.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/restore/blob_sender.h"
#include "core/modules/restore/restores.h"
#include "core/modules/restore/transfer.h"

namespace aspen::restore {

class ObjectRestore {
 public:
  // `kind` is "store" or "log".
  ObjectRestore(const module::Context& context, module::Host& node, rt::Lane& lane, std::string kind,
                std::string name, std::string new_name);

  rt::Task<Result<Restored>> run(rt::Cx& cx, std::string backup);
  // Whether run() failed because the backup was made without the object's data.
  bool was_omitted() const { return was_omitted_; }

 private:
  bool is_store() const { return kind_ == "store"; }
  // The new name of a log or pin of the backup, if it belongs to the object.
  std::optional<std::string> renamed(std::string_view name) const;
  void take_row(BytesView key, BytesView value);
  // Errors: ALREADY_EXISTS, unless the name is free or reserved.
  rt::Task<Result<std::optional<replicas::Entry>>> find_reserved(rt::Cx& cx);
  // Deletes the reserved object, if it has that group or `group` is 0.
  rt::Task<Result<>> release(rt::Cx& cx, raft::GroupId group);
  rt::Task<Result<>> check_names(rt::Cx& cx);
  // Of logs that are gone.
  rt::Task<Result<>> forget_gaps(rt::Cx& cx, const std::vector<replicas::Entry>& logs);
  std::unexpected<Error> refuse_omitted();
  rt::Task<Result<>> reserve_store(rt::Cx& cx);
  rt::Task<Result<>> reserve_log(rt::Cx& cx, eventlog::Entry entry);
  rt::Task<Result<WantedBlobs>> wanted_blobs(rt::Cx& cx);
  rt::Task<Result<>> put_blobs(rt::Cx& cx);
  rt::Task<Result<>> fill(rt::Cx& cx);

  const module::Context& context_;
  module::Host& node_;
  const std::string kind_, name_, new_name_;
  replicas::Catalog stores_{context_, module::Area::store, stores::decode_store};
  replicas::Catalog logs_{context_, module::Area::event_log, eventlog::decode_log};
  Source source_;
  Mentions mentions_{source_};
  std::map<Bytes, Bytes> fold_rows_;  // by their new keys
  uint64_t forwarded_ = 0;            // as stores::PinCursor
  Targets log_targets_;
  raft::GroupId reserved_ = 0;
  bool was_omitted_ = false;
  Restored outcome_;
};

}  // namespace aspen::restore
