// Reports the rows of a range and then their changes, in revision order. An unchanged range causes no reads.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/placement/edit.h"

namespace aspen::daemon {

class Mirror {
 public:
  // `rest` is the key without its area. `row` is null when it was erased.
  using Changed = std::function<void(const Bytes& rest, const kv::Record* row)>;

  Mirror(module::SystemStore& store, Span span, Changed changed)
      : store_(store), span_(std::move(span)), changed_(std::move(changed)) {}

  // Follows the range until cancelled.
  rt::Task<Result<>> run(rt::Cx& cx);
  // Reads the range and reports what the watch has not.
  rt::Task<Result<>> refresh(rt::Cx& cx);

 private:
  rt::Task<Result<>> follow(rt::Cx& cx);
  void apply(const Bytes& key, const kv::Record* row);

  module::SystemStore& store_;
  Span span_;
  Changed changed_;
  uint64_t revision_ = 0;
  std::set<Bytes> keys_;
};

}  // namespace aspen::daemon
