// Which requests and uploads a member takes: each ticket has a share of them, and an upload stays within the
// quotas of its pin while it arrives. The store checks those again when the pin is added.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/blob/blobs.h"
#include "core/modules/blob/parts.h"

namespace aspen::blob {

class Admission {
 public:
  Admission(Parts& parts, QuotasOver quotas_over) : parts_(parts), quotas_over_(std::move(quotas_over)) {}

  // A request counts until both its stream and its task have ended. Errors: OVERLOADED.
  Result<std::shared_ptr<Pipe>> accept(net::Stream& stream);

  struct Upload {
    Share share;
    std::string pin;
    uint64_t bytes = 0;  // received so far
  };
  // It counts while the result lives. Errors: OVERLOADED, LIMIT_EXCEEDED.
  Result<std::shared_ptr<Upload>> begin_upload(const crypto::Membership& who, std::string pin);
  // Whether the uploads under each quota of the pin fit into it. Errors: QUOTA_EXCEEDED.
  Result<> check_quotas(const std::string& pin);
  // Whether they would without this one.
  bool is_only_excess(Upload& upload);

 private:
  struct Request {
    NodeId peer;
    Share share;
    std::weak_ptr<Pipe> pipe;
  };

  Parts& parts_;
  QuotasOver quotas_over_;
  std::vector<Request> requests_;
  std::vector<std::weak_ptr<Upload>> uploads_;
};

}  // namespace aspen::blob
