// Answers programs' queries of the catalog.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/peer_table.h"
#include "core/modules/mesh/mesh.h"
#include "core/modules/mesh/peer_index.h"

namespace aspen::mesh {

class Finder {
 public:
  // Both outlive the finder.
  Finder(Mesh& mesh, module::PeerTable& table) : mesh_(mesh), table_(table) {}

  void changed(const Peer& peer);

  // As those of Mesh.
  rt::Task<Result<std::vector<PeerInfo>>> peers(rt::Cx& cx);
  rt::Task<Result<std::vector<PeerInfo>>> select(rt::Cx& cx, std::vector<std::string> tags,
                                                 FindOptions options);
  rt::Task<Result<std::vector<Verdict>>> explain(rt::Cx& cx, std::vector<std::string> tags,
                                                 FindOptions options);

 private:
  const PeerIndex& index();
  std::optional<DurationNs> round_trip(const NodeId& node);
  rt::Task<Result<>> measure(rt::Cx& cx, std::vector<const Peer*> peers);
  std::vector<PeerInfo> describe_all(const std::vector<const Peer*>& peers);

  Mesh& mesh_;
  module::PeerTable& table_;
  std::optional<PeerIndex> index_;  // from the first query on
};

}  // namespace aspen::mesh
