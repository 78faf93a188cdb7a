// An upload's id, and its hold on the packs that it may reuse. See rules 1 to 3 in repository.hpp.
#pragma once

#include "layers/offsite/repository.hpp"

namespace offsite {

class Claim {
 public:
  // With `full`, it holds no packs.
  Claim(Repository& repository, bool full);
  Claim(const Claim&) = delete;
  ~Claim() { repository_.discard(kClaims + id_); }

  const string& id() const { return id_; }
  // Named without the suffix.
  const std::vector<Listed>& packs() const { return packs_; }

  // Shows pruning that the upload is alive. Call it often, from any thread.
  void renew();
  // Makes the backup visible. Requires: its packs are stored.
  void commit(const Recipe& recipe);

 private:
  Repository& repository_;
  string id_;
  std::vector<Listed> packs_;
  std::mutex mutex_;
  Clock::time_point renewed_ = Clock::now();
};

}  // namespace offsite
