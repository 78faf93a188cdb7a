// A graph of who waits for whom, in which a vertex may need any, all or some of those that it waits for.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace aspen::inspect {

class WaitGraph {
 public:
  using Vertex = size_t;
  using Cycle = std::vector<Vertex>;

  Vertex add();
  // It is stuck if its edges to stuck vertices weigh at least this much. The default, and the least, is 1.
  void set_threshold(Vertex vertex, uint64_t weight);
  void connect(Vertex from, Vertex to, uint64_t weight = 1);

  std::vector<bool> stuck() const;
  // Disjoint cycles of stuck vertices. Each stuck vertex waits for one of them, perhaps through others.
  std::vector<Cycle> cycles() const;

 private:
  struct Edge {
    Vertex other;
    uint64_t weight;
  };
  struct Edges {
    uint64_t threshold = 1;
    std::vector<Edge> out, in;
  };
  std::vector<Edges> vertices_;
};

}  // namespace aspen::inspect
