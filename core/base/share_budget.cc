#include "core/base/share_budget.h"

namespace aspen {

Error ShareHold::refusal(const char* what) const {
  return {Code::OVERLOADED, Applied::NO,
          fmt::format("the ticket has its full share of {}: {} of {}; do less at once, or use another ticket",
                      what, account_->held, account_->limit())};
}

ShareHold ShareBudget::open(Share share) {
  ShareHold hold;
  if (share == kMembersShare) return hold;
  std::erase_if(accounts_, [](const auto& entry) { return entry.second.expired(); });
  std::weak_ptr<ShareHold::Account>& known = accounts_[share];
  hold.account_ = known.lock();
  if (!hold.account_) {
    hold.account_ = std::make_shared<ShareHold::Account>(used_, capacity_ - reserved_from(share, capacity_));
    known = hold.account_;
  }
  return hold;
}

}  // namespace aspen
