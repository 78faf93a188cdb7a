// What a server and its callers take from each other: rows, and the text of queries.
#include <cstdlib>

#include "layers/sql/joins.hpp"
#include "layers/sql/split.hpp"
#include "layers/sql/value.hpp"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  std::string_view in(reinterpret_cast<const char*>(data), size);
  sql::split(in, {"a", "n"});
  sql::hint_joins(in);
  sql::materialize_subqueries(in);
  try {
    while (!in.empty()) {
      const sql::Cell cell = sql::decode(in);
      std::string bytes, json;
      sql::encode(bytes, cell);
      std::string_view again = bytes;
      if (sql::compare(sql::decode(again), cell) != 0 || !again.empty()) std::abort();
      sql::append_json(json, cell);
      const sql::Value parsed = sql::value_of(sql::Json::parse(json));
      if (parsed.cell().bytes != cell.bytes || parsed.cell().number() != cell.number()) std::abort();
    }
  } catch (const aspen::Error& error) {
    if (error.code != aspen::Code::kProtocol) std::abort();
  }
  return 0;
}
