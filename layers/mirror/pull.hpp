// A mirror's side of one stream from its source (feed.hpp): it checks who is speaking, and fences the writes.
#pragma once

#include "layers/mirror/catalog.hpp"
#include "layers/mirror/message.hpp"
#include "layers/support/basics.hpp"

namespace mirror {

// A mirror's status while its runner holds the lock.
//
// Thread safety: full.
class Progress {
 public:
  explicit Progress(Status last) : status_(std::move(last)) {}

  template <class Edit>
  void update(Edit edit) {
    const std::lock_guard lock(mutex_);
    edit(status_);
  }
  Status get() {
    const std::lock_guard lock(mutex_);
    return status_;
  }
  void received(size_t bytes) {
    update([&](Status& status) { status.contact_ms = layers::unix_ms(), status.received_bytes += bytes; });
  }

 private:
  std::mutex mutex_;
  Status status_;
};

// One runner's time as a mirror's writer.
struct Term {
  const Catalog catalog;
  const Definition definition;
  const aspen::KvOptions fence;
  Progress progress;

  string key(const string& row) const { return catalog.state_key(definition.name, row); }
  // A batch that applies only while the definition is unchanged.
  aspen::Batch batch() const;
  // Returns the revision. Throws kFenced if the lock is lost or a condition does not hold.
  uint64_t commit(const aspen::Batch& batch) const;
};

class Pull {
 public:
  // With `compare`, a set must not resume from its position.
  Pull(Term& of, aspen::Node source, bool compare);

  // Sends the request, and returns the hello. Throws Halt if the source or its path is not acceptable.
  Json open(Json request, string body = {});
  void send(const Message& message);
  // Also returns beats, having recorded them: so commit what came before. Throws Reset if the source asks.
  Message receive();
  Message receive_data();
  // Waits for the next message. True if that is the beat after which the mirror counts as caught up.
  bool catches_up();
  // The next message, if it has arrived.
  const Message* peek();
  // Returns the seal's statement. Throws Halt unless the expected origin has signed it for this subject.
  Json accept(const Json& seal);
  // Whether the source is the origin.
  bool direct() const { return path_.size() == 1; }
  const string& source_id() const { return path_.back(); }

  // A batch that also requires the position to be unchanged, so a late write of an earlier attempt fails.
  aspen::Batch batch() const;
  // Writes `position` with the batch.
  uint64_t commit(aspen::Batch& batch);
  uint64_t position_revision() const { return position_revision_; }
  void syncing();

  Term& term;
  const Catalog& catalog;
  const Definition& definition;
  const aspen::Node remote;  // in the source's store
  const bool must_compare;
  const string own_id;
  string source_network;
  Json position = Json::object();
  string problem;  // shown while the mirror is following

 private:
  // Returns the hello. Without a `runner`, any of the source's answers.
  Json greet(const Message& request, const string& runner = {});
  string runner_of_default_store(Json request);
  bool fill(Duration patience);
  void check_path();
  void check_origin(const Json& statement);
  void record(const Json& beat);

  std::optional<aspen::RpcStream> stream_;
  std::optional<aspen::Op<std::vector<aspen::RpcBody>>> next_;
  Inbox inbox_;
  Clock::time_point heard_at_;
  Strings path_;
  string origin_;  // its id and network, once checked
  string upstream_;
  bool owner_claimed_ = false;
  uint64_t position_revision_ = 0;
};

// These return only by an exception.
void pull_set(Pull& pull);
void pull_log(Pull& pull);
void pull_docs(Pull& pull);
void pull_channel(Pull& pull);
void pull_service(Pull& pull);

}  // namespace mirror
