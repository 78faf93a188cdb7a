// Nodes create, append to, read, follow and trim event logs of every durability while members fail, all lose
// power at once, and one member's log files rot.
//
// Oracles:
//   "no wrong bytes"  every record that is read is one that was appended, unchanged
//   "no record lost"  in a synced log, an acknowledged record stays at its offset, a refused one never
//   appears,
//                     none appears twice, and order follows real time; cursors stay; an interval log keeps
//                     what is older than its interval
//   "logs recover"    after the faults end every log serves, with three replicas and no damage left
#pragma once

#include "core/lab/workloads/load.h"
#include "core/lab/workloads/visit.h"
#include "core/modules/eventlog/event_logs.h"

namespace aspen::lab {

// Now and then cuts the power of all members, or flips a bit in the log files of Cluster::expendable.
void strike_logs(World& world, Cluster& cluster, Random& random);

class EventLogLoad final : public Load {
 public:
  EventLogLoad(World& world, Cluster& cluster);
  void visit(Random& random) override;
  void stop() override { stopped_ = true; }
  void finish() override;

 private:
  struct Log {
    std::string name;
    eventlog::LogOptions options;
    bool created = false;
    uint64_t end = 0;                                            // the highest that anybody was told
    uint64_t trimmed = 0;                                        // the highest that anybody asked for
    std::map<uint64_t, std::pair<size_t, size_t>> records = {};  // the append and its record, by offset
    std::map<std::string, uint64_t> cursors = {};                // whose save was acknowledged

    bool is_synced() const { return options.durability == eventlog::Durability::synced; }
  };
  struct Append {
    Log* log;
    size_t count;
    eventlog::AppendOptions options;
    uint64_t floor;  // the log's end before it began
    bool refused = false;
    std::optional<uint64_t> offset = {};
  };

  rt::Task<Result<>> act(rt::Cx& cx, Visit at, Log& log);
  rt::Task<Result<>> append(rt::Cx& cx, Visit at, Log& log);
  rt::Task<Result<>> send(rt::Cx& cx, Visit at, size_t number);
  rt::Task<Result<>> read(rt::Cx& cx, Visit at, Log& log, eventlog::ReadOptions options);
  rt::Task<Result<>> audit(rt::Cx& cx, Visit at, Log& log);
  void on_record(Log& log, const eventlog::Record& record);
  void place(size_t number, uint64_t offset);
  // Whether so many other producers may have written between two copies of an append that the log forgot its
  // own.
  bool may_be_forgotten(const Append& sent, uint64_t one, uint64_t other) const;
  void lost(const Log& log, const std::string& what);
  // Empty if every member has a sound replica of every log.
  std::string find_weakness();
  bool audit_all();

  World& world_;
  Cluster& cluster_;
  std::vector<Log> logs_;
  std::deque<Append> appends_;
  bool stopped_ = false;
  bool settled_ = false;
};

}  // namespace aspen::lab
