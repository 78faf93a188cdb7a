#include "core/lab/oracles/directory_check.h"

#include <set>

#include "core/kv/tuple.h"

namespace aspen::lab {
namespace {

struct Rows {
  struct Child {
    int64_t number;
    Bytes layer;
  };
  std::map<int64_t, std::map<std::string, Child>> children;  // by parent
  std::set<int64_t> numbers;
  std::map<int64_t, std::map<Bytes, Bytes>> contents;

  Result<> add(const kv::KeyRecord& row) {
    ASPEN_TRY(kv::Tuple name, kv::unpack(row.key, 1));
    if (const auto* number = name.empty() ? nullptr : name[0].get<int64_t>()) {
      ASPEN_TRY(Bytes prefix, kv::pack({*number}, row.key.substr(0, 1)));
      contents[*number][row.key.substr(prefix.size())] = row.record.value;
      return {};
    }
    const auto* first = name.size() < 2 ? nullptr : name[1].get<int64_t>();
    if (first == nullptr) return fail(Code::CORRUPT, "a row of no kind");
    if (name.size() == 2) {
      numbers.insert(*first);
      return {};
    }
    ASPEN_TRY(kv::Tuple value, kv::unpack(row.record.value));
    children[*first][name[2].get<kv::Text>()->utf8] = {*value[0].get<int64_t>(),
                                                       value[1].get<kv::Blob>()->bytes};
    return {};
  }
};

}  // namespace

Result<DirectoryTree> read_directories(const std::vector<kv::KeyRecord>& rows) {
  Rows read;
  for (const kv::KeyRecord& row : rows) ASPEN_CHECK(read.add(row));
  DirectoryTree tree;
  std::vector<std::pair<int64_t, node::DirectoryPath>> found = {{0, {}}};
  for (size_t i = 0; i < found.size(); ++i) {
    const auto [parent, path] = found[i];
    auto inside = read.children.extract(parent);
    if (!inside) continue;
    for (auto& [name, child] : inside.mapped()) {
      node::DirectoryPath place = path;
      place.push_back(name);
      if (read.numbers.erase(child.number) == 0) {
        return fail(Code::CORRUPT, "the number {} is that of another directory too, or not taken",
                    child.number);
      }
      ASPEN_TRY(Bytes prefix, kv::pack({child.number}, "\xfe"));
      Room room{.prefix = std::move(prefix), .layer = child.layer};
      if (auto contents = read.contents.extract(child.number)) room.rows = std::move(contents.mapped());
      tree.emplace(place, std::move(room));
      found.emplace_back(child.number, std::move(place));
    }
  }
  if (!read.children.empty()) {
    return fail(Code::CORRUPT, "{} has directories in it, but is not there, or is inside itself",
                read.children.begin()->first);
  }
  if (!read.numbers.empty()) {
    return fail(Code::CORRUPT, "the number {} is taken by no directory", *read.numbers.begin());
  }
  if (!read.contents.empty()) {
    return fail(Code::CORRUPT, "{} rows are left of the directory {}, which is not there",
                read.contents.begin()->second.size(), read.contents.begin()->first);
  }
  return tree;
}

}  // namespace aspen::lab
