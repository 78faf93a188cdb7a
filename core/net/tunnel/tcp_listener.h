// A listening TCP socket on the event loop. Connections that its owner does not take wait in the kernel.
//
// Thread safety: none; the loop's thread.
#pragma once

#include "core/net/tunnel/tcp_stream.h"
#include "core/rt/loop.h"

namespace aspen::net {

class TcpListener {
 public:
  // `waiting` runs while a connection waits, and calls accept() or pause().
  // A name is resolved, blocking. Errors: INVALID_ARGUMENT, IN_USE, IO.
  static Result<std::unique_ptr<TcpListener>> open(rt::Loop& loop, std::string_view address,
                                                   std::function<void()> waiting);
  ~TcpListener();
  TcpListener(const TcpListener&) = delete;
  TcpListener& operator=(const TcpListener&) = delete;

  Address address() const;
  // Null if there is none, or no descriptor for it.
  std::unique_ptr<TcpStream> accept();
  // For a moment.
  void pause();

 private:
  TcpListener(rt::Loop& loop, int fd) : loop_(loop), fd_(fd) {}

  rt::Loop& loop_;
  int fd_;
  std::unique_ptr<rt::FdWatch> watch_;
  std::unique_ptr<rt::Timer> resume_;
};

}  // namespace aspen::net
