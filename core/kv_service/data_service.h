// A data member's side of a request: it answers about its groups and its status, and sends callers of the
// default store on to the members that hold it.
//
// Limits: as Service's, by a caller's streams and its ticket's share of request bytes.
// Thread safety: none; the engine thread.
#pragma once

#include "core/group/group_requests.h"
#include "core/kv_service/data_member.h"
#include "core/kv_service/request_streams.h"

namespace aspen::node {

class DataService {
 public:
  // `status` makes the status document. All outlive it, and it outlives the streams that it accepts.
  DataService(rt::Executor& executor, const module::Schema& schema, DataMember& member, Groups& groups,
              std::function<std::string()> status)
      : schema_(schema),
        member_(member),
        groups_(groups),
        status_(std::move(status)),
        streams_(
            executor,
            [this](const Caller& caller, const Request& request, RequestStreams::Respond respond,
                   const RequestSource&) { handle(caller, request, std::move(respond)); },
            [] { return false; }) {}

  void handle(const Caller& caller, const Request& request, GroupResponder respond);
  // A kStore stream that a peer opened.
  void accept(net::Stream& stream) { streams_.accept(stream); }

 private:
  Response send_on();
  Result<> check_caller(const Caller& caller, const Request& request) const;

  const module::Schema& schema_;
  DataMember& member_;
  Groups& groups_;
  const std::function<std::string()> status_;
  RequestStreams streams_;
  size_t sent_on_ = 0;
};

}  // namespace aspen::node
