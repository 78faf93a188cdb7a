// Makes the objects whose rows were damaged whole again, during a salvage.
//
// Such an object loses its claims. Its kind builds its state and its indexes again from the rows that have
// users' data. Other objects stay as they are, so that the rest of the log has the same effect on them.
#pragma once

#include "core/kv/damaged_rows.h"
#include "core/module/schema.h"
#include "core/module/steps/step.h"

namespace aspen::coord {

struct ObjectId {
  Kind kind;
  std::string name;
};

// Rules::mending.
struct Mending {
  // The key of an object's own row is one of these, its name as the user wrote it, a zero byte and a rest.
  std::vector<Bytes> (*areas)();
  // Whose row that is, in case the object's header is lost.
  ObjectId (*owner)(const std::string& name, BytesView rest);
  // Returns the new state. `state` may be empty, older or newer than the rows.
  Bytes (*mend)(kv::DamagedRows& rows, const ObjectId& object, BytesView state);
  // Runs first, if an area is hit. It adds holes for the objects that depend on others' rows.
  void (*prepare)(kv::DamagedRows& rows) = nullptr;
  // Whether a claim that does not wait is kept.
  bool (*keeps)(const Claim& claim) = nullptr;
};

// The names that have rows in one of those areas.
std::vector<std::string> names_in(kv::DamagedRows& rows, const Bytes& area);

template <typename Row>
Row decode_row(kv::DamagedRows& rows, BytesView value) {
  return rows.check(codec::decode<Row>(value, "row of an object"));
}

void mend_objects(const module::Schema& schema, kv::DamagedRows& rows);

}  // namespace aspen::coord
