// Sends standard input as the parts of a streamed request: JSON lines, or raw chunks. It runs on a thread, so
// that the command can print replies meanwhile.
#pragma once

#include <aspen.h>

#include <thread>

#include "tools/support/failure.h"

namespace aspen::tools {

class RequestSender {
 public:
  // Bad input cancels the call. `stream` outlives this object.
  RequestSender(aspen_rpc_stream_t* stream, bool raw);
  // Closes the call and returns what was wrong with the input.
  Result<> stop();

 private:
  Result<> run(const std::stop_token& stop);
  // Both return false once the call has ended. send_lines() leaves an incomplete line in `text`.
  bool send(std::string_view part);
  Result<bool> send_lines(std::string& text);

  aspen_rpc_stream_t* stream_;
  bool raw_;
  size_t line_ = 0;
  Result<> result_;
  std::jthread thread_;
};

}  // namespace aspen::tools
