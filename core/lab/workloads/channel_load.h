// Nodes publish to fast, slow and freezing readers of each class while members and storeless nodes fail.
// Oracles:
//
// - "channel order": a reader gets only matching messages of successful publishes, in order, each once.
// - "channel loss is reported": `missed` is exact, and after the faults every reader has read or been told of
//   all that running publishers owe it, without a further publish.
// - "channel readers lose nothing": after the faults, a new slow reader gets all that every node publishes
//   right after it subscribed, while its connections are reset.
//   A reliable reader loses nothing at any time, although it freezes.
#pragma once

#include <deque>

#include "core/lab/workloads/channel_join_load.h"
#include "core/lab/workloads/load.h"
#include "core/lab/workloads/visit.h"

namespace aspen::lab {

class ChannelLoad final : public Load {
 public:
  ChannelLoad(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}
  void visit(Random& random) override;
  void stop() override { stopped_ = true; }
  void finish() override;

 private:
  using Process = ChannelProcess;
  struct Writer {
    Process process;
    std::vector<std::pair<std::string, Bytes>> log = {};  // includes the call in progress
    size_t queued = 0;                                    // of the log, by completed calls
    bool busy = false;
  };
  // Where in a writer's log a reader continues. The two are equal after its first message.
  struct Cursor {
    size_t earliest = 0;
    size_t latest = SIZE_MAX;  // until the writer is known to have the subscription
  };
  struct Reader {
    std::string pattern;
    DurationNs pace = 0;  // for each message
    bool freezes = false;
    bool lossless = false;
    channel::DeliveryClass delivery = channel::DeliveryClass::ordered;
    Process process = {};
    uint64_t version = 0;  // of a record with the subscription; 0 unless it is open
    std::map<uint64_t, Cursor> cursors = {};
  };

  rt::Task<Result<>> write(rt::Cx& cx, Visit at);
  rt::Task<Result<>> publish(rt::Cx& cx, Visit& at, Writer& writer);
  Reader& start_reader(Machine& machine, Random& random, Reader reader);
  rt::Task<Result<>> read(rt::Cx& cx, Visit at, Reader& reader);
  void check(Reader& reader, const channel::Message& message);
  static size_t count_matches(const Reader& reader, const Writer& writer, size_t begin, size_t end);
  // Empty when nothing is owed to any reader.
  std::string outstanding() const;
  void await_delivery(const char* oracle);

  World& world_;
  Cluster& cluster_;
  ChannelJoinLoad joiners_{world_, cluster_};
  std::map<uint64_t, Writer> writers_;  // by session
  std::deque<Reader> readers_;
  uint64_t messages_ = 0;
  bool stopped_ = false;
};

// Cuts one machine off for long enough that the mesh declares it failed.
void isolate_machine(World& world, Cluster& cluster, Random& random);

}  // namespace aspen::lab
