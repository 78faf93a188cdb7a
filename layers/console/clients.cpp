#include "layers/console/clients.hpp"

#include "layers/support/json.hpp"

namespace console {

std::shared_ptr<const Client> Clients::of_ticket(const std::string& ticket) {
  // Before any packet is sent, so that a stranger's ticket cannot make the console dial its addresses.
  if (layers::parse_json(aspen::ticket_inspect(ticket).get())["network_id"] != network_id_)
    throw aspen::Error(aspen::Code::kTicketInvalid, "the ticket belongs to another network");
  // By the whole ticket, because its id is no secret.
  const std::shared_ptr<Slot> slot = slot_of(ticket);
  const std::lock_guard lock(slot->opening);
  if (!slot->client)
    slot->client.emplace(aspen::connect(ticket, {.open_timeout = std::chrono::seconds(10)}).get());
  return {slot, &*slot->client};
}

std::shared_ptr<Clients::Slot> Clients::slot_of(const std::string& ticket) {
  std::shared_ptr<Slot> evicted;  // its node closes after the lock is released
  const std::lock_guard lock(mutex_);
  if (!slots_.contains(ticket) && slots_.size() == kTicketsMax) {
    const auto oldest = std::ranges::min_element(
        slots_, {}, [](const auto& one) { return std::pair(one.second.use_count() > 1, one.second->used); });
    if (oldest->second.use_count() > 1) {
      throw aspen::Error(aspen::Code::kOverloaded,
                         std::to_string(kTicketsMax) + " other tickets have requests in progress; try again");
    }
    evicted = std::move(slots_.extract(oldest).mapped());
  }
  std::shared_ptr<Slot>& slot = slots_[ticket];
  if (!slot) slot = std::make_shared<Slot>();
  slot->used = std::chrono::steady_clock::now();
  return slot;
}

void Clients::close_idle() {
  std::vector<std::shared_ptr<Slot>> idle;  // their nodes close after the lock is released
  const std::lock_guard lock(mutex_);
  std::erase_if(slots_, [&](const auto& one) {
    if (one.second.use_count() > 1 || std::chrono::steady_clock::now() - one.second->used < kTicketIdleTime)
      return false;
    idle.push_back(one.second);
    return true;
  });
}

}  // namespace console
