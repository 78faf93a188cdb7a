// The nodes that requests run on. A request that carries a ticket gets a node that joined with that ticket,
// so the cluster enforces its permissions, quotas and revocation, and the console checks none of them itself.
//
// Thread safety: full.
#pragma once

#include <aspen/node.hpp>

namespace console {

inline constexpr size_t kTicketsMax = 32;
inline constexpr auto kTicketIdleTime = std::chrono::minutes(1);

class Client {
 public:
  explicit Client(aspen::Node opened)
      : node(std::move(opened)), revoked_(node.wait_revoked({aspen::kForever})) {}

  // Throws the reason once the ticket is revoked or has expired.
  void check_access() const {
    if (revoked_.done()) revoked_.get();
  }

  const aspen::Node node;  // of the default store, which cannot be deleted

 private:
  const aspen::Op<> revoked_;
};

class Clients {
 public:
  Clients(const aspen::Node& own, std::string network_id)
      : own_(std::make_shared<Client>(own)), network_id_(std::move(network_id)) {}

  std::shared_ptr<const Client> own() const { return own_; }
  // Errors: kTicketInvalid, also for a ticket of another network; kOverloaded; those of connecting.
  std::shared_ptr<const Client> of_ticket(const std::string& ticket);
  void close_idle();

 private:
  struct Slot {
    std::mutex opening;
    std::optional<Client> client;
    std::chrono::steady_clock::time_point used;
  };

  std::shared_ptr<Slot> slot_of(const std::string& ticket);

  const std::shared_ptr<const Client> own_;
  const std::string network_id_;
  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<Slot>> slots_;  // a slot is in use while a request shares it
};

}  // namespace console
