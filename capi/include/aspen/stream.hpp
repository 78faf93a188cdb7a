// What arrives in batches, as a range of single items.
#pragma once

#include <atomic>
#include <functional>
#include <iterator>

#include "op.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

namespace detail {

// Waits for a read. True if the loop over its stream is over.
inline bool has_ended(const Pending& read) {
  return read.wait_for(kForever) && aspen_op_ended(read.handle()) != 0;
}

}  // namespace detail

// An input range that waits for each item. A loop that is left early loses nothing: the next one continues
// after the last item that was looked at. Coroutines await the source's next() instead, which gives a batch
// and bypasses the items buffered here.
//
// `Source` has fetch(timeout) or next(options); an empty batch is the end.
// Thread safety: one reader at a time. Another thread may close the source, which ends the range.
template <class Source, class Item>
class Stream {
 public:
  // The next item, or nothing at the end. Throws kDeadlineExceeded after `timeout`. As in all options, 0 is
  // none; 1 ns gives only what has arrived.
  std::optional<Item> read(Duration timeout = {}) {
    Source& source = static_cast<Source&>(*this);
    if (discards_ && *discards_) position_ = batch_.size();
    if constexpr (requires { source.next({.timeout = timeout}); }) {
      // The library knows whether the node's defaults take a negative timeout for one that has passed.
      if (timeout < Duration::zero() && position_ < batch_.size()) {
        const auto refused = source.next({.timeout = timeout}).result();
        if (refused.error().code == Code::kDeadlineExceeded) throw refused.error();
      }
    }
    if (position_ == batch_.size()) {
      if constexpr (requires { source.fetch(timeout); }) {
        batch_ = source.fetch(timeout);
      } else {
        const Op<std::vector<Item>> op = source.next({.timeout = timeout});
        batch_ = detail::has_ended(op) ? std::vector<Item>() : op.get();
      }
      position_ = 0;
    }
    if (batch_.empty()) return std::nullopt;
    return std::move(batch_[position_++]);
  }
  template <class Rep, class Period>
  std::optional<Item> read(std::chrono::duration<Rep, Period> timeout) {
    return read(detail::saturated(timeout));
  }

  // Reads when it is looked at, not when it is advanced, so std::views::take(n) does not wait for item n + 1.
  class Iterator {
   public:
    using value_type = Item;
    using difference_type = std::ptrdiff_t;

    explicit Iterator(Stream& stream) : stream_(&stream) {}
    Item& operator*() const { return *current(); }
    Item* operator->() const { return &*current(); }
    Iterator& operator++() {
      current();
      loaded_ = false;
      return *this;
    }
    void operator++(int) { ++*this; }
    bool operator==(std::default_sentinel_t) const { return !current(); }

   private:
    std::optional<Item>& current() const {
      if (!loaded_) item_ = stream_->read();
      loaded_ = true;
      return item_;
    }

    Stream* stream_;
    mutable std::optional<Item> item_;
    mutable bool loaded_ = false;
  };

  Iterator begin() { return Iterator(*this); }
  std::default_sentinel_t end() const { return {}; }

 protected:
  // At a close, from any thread.
  void discard_unread() const {
    if (discards_) *discards_ = true;
  }

 private:
  std::vector<Item> batch_;
  size_t position_ = 0;
  std::shared_ptr<std::atomic<bool>> discards_ = std::make_shared<std::atomic<bool>>(false);
};

// The items of all pages of a list such as Node::blob_list, which goes on after the last item's name:
//
//   Listing<BlobInfo> blobs(&BlobInfo::digest, [&](const std::string& after) { return
//   node.blob_list(after).get(); });
template <class Item>
class Listing : public Stream<Listing<Item>, Item> {
 public:
  using NextPage = std::function<std::vector<Item>(const std::string& after)>;
  Listing(std::string Item::* name, NextPage next_page) : name_(name), next_page_(std::move(next_page)) {}

 private:
  friend Stream<Listing, Item>;

  std::vector<Item> fetch(Duration) {
    std::vector<Item> page = next_page_(after_);
    if (!page.empty()) after_ = page.back().*name_;
    return page;
  }

  std::string Item::* name_;
  NextPage next_page_;
  std::string after_;
};

}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
