// Asks a member for retained messages, for a late joiner or for a member that has started.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/channel/protocol.h"
#include "core/modules/mesh/mesh.h"

namespace aspen::channel {

struct FetchedHistory {
  Page all = {};
  NodeId keeper = {};
  bool capped = false;  // the member sends no pages, and so at most kHistoryBytesMax
};

enum class Keepers : uint8_t { all, others };

bool is_keeper(const mesh::Peer& peer);

// Asks the longest-running member, or `only` that one, until one has answered. Empty if none is live.
rt::Task<Result<std::optional<FetchedHistory>>> fetch_history(rt::Cx& cx, const module::Context& context,
                                                              const mesh::Mesh& mesh, PagesRequest request,
                                                              Keepers among, std::optional<NodeId> only = {});

}  // namespace aspen::channel
