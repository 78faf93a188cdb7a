// The syntax tree of a predicate.
#pragma once

#include "core/modules/mesh/capabilities.h"

namespace aspen::mesh {

struct Term {
  enum class Kind : uint8_t {
    all,
    any,
    negation,
    tag,    // the node has the tag `name`
    truth,  // `name`, or a name under it, has a value other than false, 0 and ""
    equal,  // to one of `values`
    unequal,
    less,
    at_most,
    greater,
    at_least,
    pattern,
  };

  Kind kind = Kind::all;
  std::string name = {};
  std::vector<Scalar> values = {};
  std::string text = {};  // of a test, as it was written
  std::vector<Term> children = {};
};

// Errors: as Predicate::parse.
Result<Term> parse_term(std::string_view text);

}  // namespace aspen::mesh
