// Shows that a mirror has taken a vault back to a state that lacks some of its key versions.
//
// A transaction that makes a version also writes two keys: `vault.stamp` with random text, and
// `vault.stamp.of` with the revision that created the vault. A mirror writes only the keys that differ, so it
// leaves the two with different revisions. If it writes the whole vault, the second key no longer fits.
//
// Invariant: a vault that has a version floor is never stamped, so a broken stamp stays broken.
#pragma once

#include "layers/secrets/keyring.hpp"

namespace secrets {

void add_stamp(aspen::Batch& batch, const Place& place, uint64_t create_revision);
// As Keyring::version_floor_at, but a broken stamp also counts as a restore.
uint64_t read_version_floor(const aspen::Node& node, const Place& place, const Keyring& keyring,
                            aspen::Duration timeout);

}  // namespace secrets
