#include "layers/secrets/bundle.hpp"

#include "layers/secrets/crypto.hpp"

namespace secrets {
namespace {

constexpr size_t kLengthBytes = 4;
constexpr size_t kSendersMax = 2;

}  // namespace

void append_frame(string& frames, string_view content) {
  frames.append(number_bytes(content.size(), kLengthBytes)).append(content);
}

std::vector<string_view> split_frames(string_view frames) {
  std::vector<string_view> contents;
  while (!frames.empty()) {
    const uint64_t size = number_of(frames.substr(0, kLengthBytes));
    if (kLengthBytes + size > frames.size() || contents.size() == kBundledMax) return {};
    contents.push_back(frames.substr(kLengthBytes, size));
    frames.remove_prefix(kLengthBytes + size);
  }
  return contents;
}

struct Bundler::Waiter {
  void wake(std::optional<aspen::Result<string>> result = {}) {
    {
      const std::lock_guard lock(mutex);
      if (!woken) reply = std::move(result);
      woken = true;
    }
    changed.notify_one();
  }

  string request;
  bool sends = false;  // guarded by the bundler's mutex
  std::mutex mutex;
  std::condition_variable changed;
  bool woken = false;
  std::optional<aspen::Result<string>> reply;  // final once it is woken
};

std::optional<aspen::Result<string>> Bundler::call(string request, const std::stop_token& stop,
                                                   const Deadline& deadline, const Send& send) {
  const auto own = std::make_shared<Waiter>();
  own->request = std::move(request);
  if (!gets_to_send(own, stop, deadline)) return std::move(own->reply);

  std::vector<std::shared_ptr<Waiter>> others;
  std::vector<string_view> requests{own->request};
  for (const std::lock_guard lock(mutex_); !waiting_.empty() && requests.size() < kBundledMax;
       waiting_.pop_front()) {
    others.push_back(waiting_.front());
    requests.emplace_back(others.back()->request);
  }
  std::vector<aspen::Result<string>> replies;
  try {
    replies = send(requests);
  } catch (...) {
    pass_on();
    for (const auto& other : others) other->wake();
    throw;
  }
  pass_on();
  for (size_t i = 0; i < others.size(); ++i) others[i]->wake(std::move(replies[i + 1]));
  return std::move(replies[0]);
}

bool Bundler::gets_to_send(const std::shared_ptr<Waiter>& own, const std::stop_token& stop,
                           const Deadline& deadline) {
  {
    const std::lock_guard lock(mutex_);
    if (senders_ < kSendersMax) return ++senders_, true;
    waiting_.push_back(own);
  }
  {
    const std::stop_callback cancel(stop, [&own] { own->wake(); });
    std::unique_lock lock(own->mutex);
    own->changed.wait_until(lock, deadline.at(), [&own] { return own->woken; });
    own->woken = true;
  }
  if (own->reply) return false;
  const std::lock_guard lock(mutex_);
  std::erase(waiting_, own);
  return own->sends;
}

void Bundler::pass_on() {
  const std::lock_guard lock(mutex_);
  if (waiting_.empty()) {
    --senders_;
    return;
  }
  waiting_.front()->sends = true;
  waiting_.front()->wake();
  waiting_.pop_front();
}

}  // namespace secrets
