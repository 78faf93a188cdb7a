// The source's side of one mirror's stream.
//
//   mirror: request     the subject, and its position
//   source: hello       who the source is, its store, and the clusters that the data came through
//   source: ...         the messages of the subject's kind, and a `beat` every second
//
// The source stores nothing about its mirrors, so any runner of the cluster can serve any of them.
#pragma once

#include "layers/mirror/catalog.hpp"
#include "layers/mirror/message.hpp"

namespace mirror {

// How long a feed's loop waits for data before it looks at its other duties.
inline constexpr Duration kFeedPatience = 250ms;

class Feed {
 public:
  // A moment, and what must have been sent for the mirror to have all that the origin had then.
  struct Mark {
    uint64_t target;
    int64_t time_ms;
  };

  // Reads the request. Throws Halt unless the caller's ticket allows it.
  Feed(const Catalog& of, aspen::Call& call, aspen::Parts& parts);

  // Sends the hello with these further fields, and starts the beats. `target` makes a linearizable read on
  // another thread, so a beat confirms that the source works. It must own what it uses.
  void start(Json hello, std::function<uint64_t()> target);
  void send(const Message& message);
  Message receive(Duration timeout = 10min);
  // The oldest that was not reached.
  std::optional<Mark> mark();
  // Tells the mirror its lag, if everything up to the mark's target was sent.
  void reached(const std::optional<Mark>& mark, uint64_t sent);
  // Throws if the call has ended or a beat has failed.
  void check();
  // Adds the subject, and signs.
  Json seal(Json statement) const;
  // The statement of the request's seal, if this cluster has made it for this subject.
  std::optional<Json> own_statement() const;

 private:
  void beat(const std::function<uint64_t()>& target);

  aspen::Call& call_;
  aspen::Parts& parts_;
  Inbox inbox_;
  ChildStop stop_;
  std::stop_callback<std::function<void()>> on_cancel_;

 public:
  const Catalog catalog;
  const Message request;
  const Subject subject;
  const Identity identity;
  std::optional<Definition> relayed;  // the local mirror that the subject is

 private:
  Json owner_;  // of the beats' thread
  std::mutex sending_;
  std::mutex mutex_;  // for the next two
  std::optional<Mark> mark_;
  std::exception_ptr failure_;
  std::jthread beats_;
};

// These return only by an exception.
void feed_set(Feed& feed);
void feed_log(Feed& feed);
void feed_docs(Feed& feed);
void feed_channel(Feed& feed);

// Provides the service that other clusters' mirrors call.
aspen::Server serve_feeds(const Catalog& catalog, aspen::PluginMetric open_feeds);

}  // namespace mirror
