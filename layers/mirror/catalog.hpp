// The layer's rows in the store, under its prefix:
//
//   config/id                 the cluster's id
//   config/mirrors/NAME       a Definition
//   config/clusters/ID        `trusted` or `blocked`
//   status/NAME               a Status, which the mirror's runner rewrites every second
//   promoted/LOG              the `log`'s id, and the `cursors` that it had at its promotion
//   secret/key                the seed of the cluster's key
//   secret/mirrors/NAME/      `ticket` of the source, and the `peers` that were last known there
//   state/NAME/               `origin` and `position`; the `former` position after a resync; `replace` until
//                             local data is replaced; and the rows of the mirror's kind
//
// Invariant: a runner's writes are fenced by the lock PREFIX NAME, and compare the Definition's revision.
// Thread safety: full.
#pragma once

#include "layers/mirror/seal.hpp"
#include "layers/support/store_names.hpp"

namespace mirror {

inline constexpr size_t kMirrorsMax = 64;

// What a source is asked for. `name` is a prefix, a channel pattern, or the name of a log or service.
struct Subject {
  string kind;  // keys, blobs, bundle, log, docs, channel or service
  string name;

  bool has_keys() const { return kind == "keys" || kind == "bundle"; }
  bool has_pins() const { return kind == "blobs" || kind == "bundle"; }
  // Otherwise it is the node's, and has the same name in every store.
  bool in_store() const { return has_keys() || kind == "docs"; }
  // Whether a mirror of it has one writer, and so can pass on its origin's seal.
  bool relayable() const { return has_keys() || has_pins() || kind == "log"; }
  bool operator==(const Subject&) const = default;
};

struct Definition {
  string name;
  string kind;  // also `repo` and `ci`, which are bundles
  string source;
  string into;
  string origin;  // empty: the source itself
  string origin_name;
  Strings dht_bootstrap;
  int64_t added_ms = 0;
  bool protects = false;   // whether it has asked the store to refuse others' writes of its keys
  bool promoting = false;  // no runner may write it any more
  uint64_t revision = 0;   // of its row

  Subject subject(const string& of) const { return {kind == "repo" || kind == "ci" ? "bundle" : kind, of}; }
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(Definition, name, kind, source, into, origin, origin_name,
                                                dht_bootstrap, added_ms, protects, promoting)

// Times are Unix milliseconds by the runner's clock; 0 is never.
struct Status {
  string state = "connecting";  // syncing, following, retrying or stopped
  string cause;
  string runner;
  Strings path;  // cluster ids, from the origin to the source
  int64_t written_ms = 0;
  int64_t contact_ms = 0;
  int64_t synced_ms = 0;  // the mirror has all that its origin had then
  int64_t ticket_expires_ms = 0;
  uint64_t position = 0;
  uint64_t behind = 0;  // records, blobs or documents that are known to be missing
  uint64_t shift = 0;   // of a log: the origin's offset of the local offset 0
  uint64_t received_bytes = 0;
  uint64_t comparisons = 0;
  uint64_t repairs = 0;
  uint64_t dropped = 0;
  bool operator==(const Status&) const = default;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(Status, state, cause, runner, path, written_ms, contact_ms,
                                                synced_ms, position, behind, shift, received_bytes,
                                                comparisons, repairs, dropped, ticket_expires_ms)

// A permission on a prefix, in a store or with an empty `store` on the node's names.
struct Permission {
  string name, prefix, store;
  // The one log, service or channel pattern that is meant, if `prefix` also covers others.
  string only{};

  // The least that a ticket needs. Names have no spaces, so no other name starts with this prefix.
  Permission exact() const { return {name, only.empty() ? prefix : only + " ", store}; }
  // For ticket_prefixes and Call::allows.
  string in_store() const { return layers::StoredName{name, store}.marked(); }
  // As in a ticket.
  string entry() const { return layers::StoredName{name + ":" + prefix, store}.marked(); }
};
using Permissions = std::vector<Permission>;

struct Catalog {
  aspen::Node node;
  string prefix;
  string docs_prefix;
  std::stop_token stop{};

  string definition_key(const string& name) const { return prefix + "config/mirrors/" + name; }
  string cluster_key(const string& id) const { return prefix + "config/clusters/" + id; }
  string promoted_key(const string& log) const { return prefix + "promoted/" + log; }
  string status_key(const string& name) const { return prefix + "status/" + name; }
  string secret_key(const string& name, const string& row) const {
    return prefix + "secret/mirrors/" + name + "/" + row;
  }
  string state_key(const string& name, const string& row) const {
    return prefix + "state/" + name + "/" + row;
  }
  string service() const { return node.name_in_store(prefix + "source"); }
  Permission permission(string name, string on) const {
    return {std::move(name), std::move(on), node.store_name()};
  }
  // The store that has a subject's pins.
  string store_of(const Subject& subject) const { return subject.in_store() ? node.store_name() : ""; }

  Catalog until(std::stop_token token) const { return {node, prefix, docs_prefix, std::move(token)}; }
  template <class T>
  T wait(const aspen::Op<T>& op) const {
    return op.get(stop);
  }
  std::optional<aspen::Entry> get(const string& key) const { return wait(node.kv_get(key)); }

  std::vector<Definition> definitions() const;
  // Throws kNotFound.
  Definition definition(const string& name) const;
  Status status(const string& name) const;
  // A JSON row under state/NAME/, or an empty object.
  Json state(const string& name, const string& row) const;
  // The position that describes the local data, also while a resync has not replaced that.
  Json position_of_copy(const string& name) const;
  uint64_t cluster_version() const;
  // `trusted`, `blocked` or empty.
  string standing(const string& id) const;
  string network() const;
  // Makes one if there is none, or with `renew`.
  Identity identity(bool renew = false) const;

  // What a ticket needs to read a subject, and to write a mirror of it.
  Permissions to_read(const Subject& subject) const { return to_read(subject, node.store_name()); }
  Permissions to_read(const Subject& subject, const string& store) const;
  Permissions to_write(const Subject& subject) const;
  bool allows(const Permission& needed) const;
  // Throws kPermissionDenied unless this node's ticket has them.
  void require(const Permissions& permissions) const;
  // Throws kInvalidArgument for an unknown kind, a bad name, or keys that include the layer's own.
  void check(const Subject& subject) const;
};

// The store whose runners a ticket of `aspen mirror ticket` calls. For any other ticket, the default store.
string store_of_ticket(const Json& facts);
// 0 is never.
inline int64_t expiry_of_ticket_ms(const Json& facts) {
  return layers::field<int64_t>(facts, "not_after_unix_ns", 0) / 1'000'000;
}

}  // namespace mirror
