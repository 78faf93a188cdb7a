// The streams of one named store on one node. Each is a stream of kInStore that begins with a Header, and
// looks like one of the inner subprotocol to its owner. Unlike the node's endpoint, a store can end while the
// node runs, so all of its streams can be closed at once.
//
// Thread safety: none; the engine thread.
#pragma once

#include <map>
#include <memory>

#include "core/net/connection.h"

namespace aspen::stores {

class Streams {
 public:
  explicit Streams(uint64_t store) : store_(store) {}
  ~Streams() { close(); }
  Streams(const Streams&) = delete;
  Streams& operator=(const Streams&) = delete;

  // Errors: as Connection::open_stream; SHUTDOWN after close().
  Result<net::Stream*> open(net::Connection& connection, uint64_t subprotocol);
  // Of a stream whose header has just arrived. Errors: the same.
  Result<net::Stream*> adopt(net::Stream& stream, uint64_t subprotocol);
  // Resets all, and runs their on_close inside the call.
  void close();

 private:
  class Inner;

  const uint64_t store_;
  std::map<uint64_t, Inner*> open_;  // in the order of opening
  uint64_t last_ = 0;
  bool closed_ = false;
};

}  // namespace aspen::stores
