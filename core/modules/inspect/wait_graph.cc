#include "core/modules/inspect/wait_graph.h"

#include <algorithm>

#include "core/base/mutant.h"

namespace aspen::inspect {

WaitGraph::Vertex WaitGraph::add() {
  vertices_.emplace_back();
  return vertices_.size() - 1;
}

void WaitGraph::set_threshold(Vertex vertex, uint64_t weight) {
  if (!ASPEN_MUTANT("inspect-any-cycle-is-a-deadlock"))
    vertices_[vertex].threshold = std::max<uint64_t>(weight, 1);
}

void WaitGraph::connect(Vertex from, Vertex to, uint64_t weight) {
  vertices_[from].out.push_back({to, weight});
  vertices_[to].in.push_back({from, weight});
}

// Supposes that all are stuck, and frees those that can go on until none is left.
std::vector<bool> WaitGraph::stuck() const {
  std::vector<bool> is_stuck(vertices_.size(), true);
  std::vector<uint64_t> weights(vertices_.size());
  std::vector<Vertex> freed;
  const auto check = [&](Vertex vertex) {
    if (!is_stuck[vertex] || weights[vertex] >= vertices_[vertex].threshold) return;
    is_stuck[vertex] = false;
    freed.push_back(vertex);
  };
  for (Vertex vertex = 0; vertex < vertices_.size(); ++vertex) {
    for (const Edge& edge : vertices_[vertex].out) weights[vertex] += edge.weight;
    check(vertex);
  }
  while (!freed.empty()) {
    const Vertex vertex = freed.back();
    freed.pop_back();
    for (const Edge& edge : vertices_[vertex].in) {
      weights[edge.other] -= edge.weight;
      check(edge.other);
    }
  }
  return is_stuck;
}

std::vector<WaitGraph::Cycle> WaitGraph::cycles() const {
  const std::vector<bool> is_stuck = stuck();
  std::vector<bool> seen(vertices_.size());
  std::vector<Cycle> found;
  for (Vertex first = 0; first < vertices_.size(); ++first) {
    Cycle path;
    Vertex at = first;
    while (is_stuck[at] && !seen[at]) {
      seen[at] = true;
      path.push_back(at);
      at = std::ranges::find_if(vertices_[at].out, [&](const Edge& edge) {
             return is_stuck[edge.other];
           })->other;
    }
    if (const auto closed = std::ranges::find(path, at); closed != path.end())
      found.emplace_back(closed, path.end());
  }
  return found;
}

}  // namespace aspen::inspect
