// Tells whether a replay can match commands to their records.
//
// A command's key is its name and how many of that name came before it. So commands that come in no fixed
// order keep their keys only if each name is used once, or by one branch. Timers have no name and no value,
// so those of equal length may take each other's keys.
//
// Thread safety: none; owned by one Turns.
#pragma once

#include <map>

#include "core/modules/jobs/runs/open_commands.h"

namespace aspen::jobs {

// Why a command has no fixed place among the others.
enum class Disorder : uint8_t {
  none,
  raced,  // it followed a wait for something else, beside another branch
  moved,  // it came at another place or from another branch than in the recorded run
};

class NameUses {
 public:
  // Counts a command. Unless the result is `none`, it or an earlier one may have taken another's key.
  // `recurs` says that the log has several of that name. Requires: `one` outlives this.
  Disorder add(const std::string& name, const Issued& one, Disorder disorder, bool recurs);

 private:
  struct Uses {
    const Issued* last = nullptr;
    Disorder disorder = Disorder::none;  // the worst; of timers, that of the last one
    bool shared = false;                 // by branches that differ or are unknown
  };

  std::map<std::string, Uses> by_name_;
};

}  // namespace aspen::jobs
