// The only way in which refs change: check a pack and some updates, then commit them in one batch.
//
// A ticket that may write a repository's rows does this itself. Any other sends its push to the *gate*, a
// service that does it for them. Such a ticket's rights are its kv-write prefixes below PREFIX/NAME/write/,
// where the forge keeps nothing: write/refs/heads/dev/ allows the branches dev and dev/*, and write/ allows
// all.
#pragma once

#include "layers/forge/view.hpp"

namespace forge {

inline constexpr size_t kRefsMax = 100'000;
inline constexpr size_t kUpdatesMax = 5000;
inline constexpr char kMoved[] = "the ref has moved; fetch first";
inline constexpr char kOtherRefused[] = "another ref of the atomic push was refused";

// kNoObject stands for a missing ref. With equal ids, it only compares.
struct Update {
  string ref, old_id, new_id;
  string refusal{};  // empty once it is applied
};

struct Push {
  std::vector<Update> updates;
  bool atomic = false;
  int pack = -1;  // a descriptor; -1: there are no objects
  // Options of `git push -o`, for maintainers.
  bool discard = false;    // it may delete or rewind issues and patches, and delete the maintainers
  bool unchecked = false;  // it may bring objects that `git fsck` refuses
};

// Sets the refusal of each update that is not applied. Throws if the pack is bad or the cluster fails.
void submit(const Repository& repository, Snapshot snapshot, Push& push);

// The same in this process. `writable` has the pusher's kv-write prefixes.
void receive(const Repository& repository, Snapshot snapshot, Push& push, const Strings& writable);

// The refusal for an update whose push has failed.
string explain(const Error& error);

string gate_name(const Forge& forge);
aspen::Server serve_gate(const Forge& forge);

}  // namespace forge
