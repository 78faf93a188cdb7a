// Automerge documents, through the methods of the plug-in `docs`. Both clusters may edit, so each signs what
// it sends, and a mirror merges it.
//
// The row docs/NAME has the source's {id, heads} that were last pulled, and the id of the `local` document
// that they went into. The request lists those rows. Merging is idempotent, so the row is written after it.
//
// A row whose local document is gone is a tombstone. What it means depends on the source's upstream: the
// clusters whose documents reach the source, as a list of [cluster, prefix, hops].
//
//   the source takes this cluster's documents     the tombstone
//   not at all                                    is dropped, and the document is copied again
//   directly                                      stays until the source deletes or edits the document
//   through others, or it does not say            likewise, but for a minute at most
//
// So that mutual mirrors can tell an edit from the echo of their own, a statement also has the source's rows
// about the mirror's document: those that it has `merged`, and those that it has `buried`.
// The rows are read after the changes. If a merge came in between, they do not account for the statement's
// heads. Such a statement is `overtaken`: it revives no document, and a newer one follows.
//
// Invariant: a mirror deletes a document only if the source had all of its changes in one that it deleted.
#pragma once

#include "layers/mirror/catalog.hpp"

namespace mirror {

using Versions = std::map<string, Json>;
using Upstream = std::vector<std::tuple<string, string, uint64_t>>;

inline constexpr size_t kUpstreamMax = 1024;

void load_docs(const Catalog& catalog, const string& where);
// Null if there is no such document, or it has another id than the request.
Json call_docs(const Catalog& catalog, const string& method, const Json& request);
aspen::PluginStream watch_docs(const Catalog& catalog, const string& prefix);

inline Json version_of(const Json& info) {
  return {{"id", info.at("id")}, {"heads", info.at("heads")}};
}
// `local` is the document's info, or null. Rows of earlier releases name no local document.
inline bool is_tombstone(const Json& row, const Json& local) {
  return local.is_null() || row.value("local", local.at("id")) != local.at("id");
}

}  // namespace mirror
