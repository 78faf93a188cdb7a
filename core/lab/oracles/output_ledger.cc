#include "core/lab/oracles/output_ledger.h"

namespace aspen::lab {
namespace {

bool is_reliable(const OutputLedger::Account& account) {
  return account.options.delivery == channel::DeliveryClass::reliable;
}

// A best-effort queue group loses what its members had when they ended.
bool is_audited(const OutputLedger::Account& account) {
  return account.options.group.empty() ? account.is_open() : is_reliable(account);
}

}  // namespace

OutputLedger::Account& OutputLedger::open(Account account) {
  for (Account& other : accounts_) {
    if (!account.options.group.empty() && other.options.group == account.options.group) return other;
  }
  return accounts_.emplace_back(std::move(account));
}

void OutputLedger::record(Account& account, const channel::Message& output) {
  const uint64_t number = std::stoull(output.data);
  const bool is_live = output.kind == channel::MessageKind::live;
  std::map<uint64_t, bool>& got = account.got[output.stamp->daemon];
  const std::string what = fmt::format("{} got output {} of {}", account.name, number, output.stamp->daemon);
  world_.note(0, "output", "{}, live {}, missed {}", what, is_live, output.missed);
  if (account.options.group.empty() && !got.empty() && number <= got.rbegin()->first)
    world_.violate("outputs arrive in order", what + " after a later one, or again");
  if (got.contains(number) && !allows_repeats) world_.violate("hand-overs repeat nothing", what + " again");
  if (is_live && got[number]) world_.violate("repeats are marked", what + " again");
  got[number] |= is_live;
  account.missed += output.missed;
}

std::string OutputLedger::behind(const Counts& last) const {
  for (const Account& account : accounts_) {
    for (const auto& [daemon, number] : last) {
      const auto got = account.got.find(daemon);
      if (daemon == exited && (got == account.got.end() || !is_reliable(account))) continue;
      if (is_audited(account) &&
          (got == account.got.end() || !got->second.contains(number - (number % account.stride))))
        return fmt::format("{} lacks output {} of {}", account.name, number, daemon);
    }
  }
  return {};
}

void OutputLedger::check(const Counts& last) {
  for (const Account& account : accounts_) {
    if (!is_audited(account)) continue;
    uint64_t lost = 0;
    uint64_t unaudited = exited.empty() || account.got.contains(exited) ? 0 : last.at(exited);
    std::string examples;
    for (const auto& [daemon, got] : account.got) {
      unaudited += (got.begin()->first / account.stride) - 1;
      const uint64_t end = daemon == exited ? got.rbegin()->first : last.at(daemon);
      unaudited += last.at(daemon) - end;
      for (uint64_t number = got.begin()->first; number <= end; number += account.stride) {
        if (!got.contains(number) && ++lost <= 8) examples += fmt::format(" {}:{}", daemon, number);
      }
    }
    const std::string what = fmt::format("{} lacks {} outputs, and missed says {}:{}", account.name, lost,
                                         account.missed, examples);
    if (is_reliable(account) && lost + account.missed > 0) world_.violate("reliable means all", what);
    // Two hosts can count one loss only if the first has dropped it, or sent it as a datagram.
    const bool is_exact = account.options.delivery == channel::DeliveryClass::ordered &&
                          account.options.queue_bytes == 0 && account.stride == 1;
    if (lost > account.missed || (is_exact && account.missed > lost + unaudited))
      world_.violate("every gap is counted", what);
  }
}

}  // namespace aspen::lab
