// Conditions on a node's tags and capabilities (docs/guides/capabilities.md, "Predicates").
//
//   ASPEN_TRY(Predicate wanted, Predicate::parse(R"(gpu and memory_gib >= 16 and region == "eu")"));
//   if (!wanted.matches(peer.record)) return fail(Code::NOT_FOUND, "{}", wanted.explain(peer.record));
//
// A predicate is immutable and cheap to copy. The empty one matches every node.
#pragma once

#include <memory>

#include "core/modules/mesh/types.h"

namespace aspen::mesh {

struct Term;

class Predicate {
 public:
  // Errors: INVALID_ARGUMENT and LIMIT_EXCEEDED, with the position in `text`.
  static Result<Predicate> parse(std::string_view text);
  // What Mesh::select looks for.
  static Result<Predicate> of(const std::vector<std::string>& tags, const FindOptions& options);

  bool matches(const std::set<std::string>& tags, const Capabilities& capabilities) const;
  bool matches(const Record& record) const { return matches(record.tags, record.capabilities); }
  // False if a node with these tags fails whatever its capabilities are.
  bool could_match(const std::set<std::string>& tags) const;
  // The tests that a node fails, with its values. Empty if it matches.
  std::string explain(const std::set<std::string>& tags, const Capabilities& capabilities) const;
  std::string explain(const Record& record) const { return explain(record.tags, record.capabilities); }

  // Null if it is empty.
  const Term* root() const { return root_.get(); }

 private:
  std::shared_ptr<const Term> root_;
};

}  // namespace aspen::mesh
