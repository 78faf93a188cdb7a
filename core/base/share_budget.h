// Divides bytes of memory among tickets by the rule of share.h, without a lookup for each use.
//
//   ShareHold ticket = budget.open(share);                          // once for each connection
//   ASPEN_TRY(ShareHold hold, ticket.take(size, "request bytes"));  // counted until `hold` is destroyed
//
// Members' tickets are not counted: their holds are empty, like a default one, and always have space.
//
// Lifetime: a hold may outlive its budget.
// Thread safety: none.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "core/base/share.h"

namespace aspen {

class ShareHold {
 public:
  ShareHold() = default;
  ShareHold(ShareHold&& other) noexcept
      : account_(std::move(other.account_)), bytes_(std::exchange(other.bytes_, 0)) {}
  ShareHold& operator=(ShareHold&& other) noexcept {
    std::swap(account_, other.account_);
    std::swap(bytes_, other.bytes_);
    other.set(0);
    return *this;
  }
  ~ShareHold() { set(0); }

  explicit operator bool() const { return account_ != nullptr; }
  bool same_ticket(const ShareHold& other) const { return account_ == other.account_; }
  size_t bytes() const { return bytes_; }
  // Also beyond the share.
  void set(size_t bytes) {
    if (!account_) return;
    account_->held += bytes - bytes_;
    *account_->used += bytes - bytes_;
    bytes_ = bytes;
  }
  // Whether all holds of the ticket together are within its share, divided by `divisor`.
  bool has_space(size_t divisor = 1) const {
    return !account_ || account_->held * divisor <= account_->limit();
  }

  // A further hold of the same ticket, also beyond the share.
  ShareHold another(size_t bytes = 0) const {
    ShareHold hold;
    hold.account_ = account_;
    hold.set(bytes);
    return hold;
  }
  // The same, if the ticket has space. Errors: OVERLOADED.
  Result<ShareHold> take(size_t bytes, const char* what) const {
    if (has_space()) return another(bytes);
    return std::unexpected(refusal(what));
  }
  // Requires: the hold is not empty.
  Error refusal(const char* what) const;

 private:
  friend class ShareBudget;
  struct Account {
    std::shared_ptr<size_t> used;  // by all tickets
    size_t usable = 0;             // the capacity without the part that is reserved for others
    size_t held = 0;

    size_t limit() const { return (usable - std::min(usable, *used - held)) / 2; }
  };

  std::shared_ptr<Account> account_;
  size_t bytes_ = 0;
};

class ShareBudget {
 public:
  explicit ShareBudget(size_t capacity) : capacity_(capacity) {}

  // A hold of no bytes.
  ShareHold open(Share share);

 private:
  size_t capacity_;
  std::shared_ptr<size_t> used_ = std::make_shared<size_t>();
  std::map<Share, std::weak_ptr<ShareHold::Account>> accounts_;
};

}  // namespace aspen
