#include "layers/mirror/owner.hpp"

namespace mirror {
namespace {

constexpr size_t kMarkBytesMax = 100;

bool holds_only_mirrors(const Catalog& catalog, const string& prefix) {
  const std::vector<Definition> mirrors = catalog.definitions();
  aspen::RangeOptions range{
      .start = prefix, .end = layers::prefix_end(prefix), .limit = 1, .keys_only = true};
  while (range.start < range.end) {
    const aspen::Page page = catalog.wait(catalog.node.kv_range(range));
    if (page.entries.empty()) break;
    const auto writer = std::ranges::find_if(mirrors, [&](const Definition& each) {
      return each.subject("").has_keys() && page.entries[0].key.starts_with(each.into);
    });
    if (writer == mirrors.end()) return false;
    range.start = layers::prefix_end(writer->into);
  }
  return true;
}

}  // namespace

Json find_owner(const Catalog& catalog, const Subject& subject) {
  for (size_t size = subject.has_keys() ? subject.name.size() - 1 : 0; size > 0; --size) {
    const string prefix = subject.name.substr(0, size), key = prefix + ".plugin";
    if (!prefix.ends_with('/') || !catalog.allows(catalog.permission("kv-read", key))) continue;
    if (const std::optional<aspen::Entry> mark = catalog.get(key);
        mark && mark->value.size() <= kMarkBytesMax)
      return {{"prefix", prefix}, {"mark", mark->value}};
  }
  return nullptr;
}

string claim_for_owner(const Term& term, const Json& owner) {
  const Catalog& catalog = term.catalog;
  const string prefix = text(owner, "prefix"), mark = text(owner, "mark"), key = prefix + ".plugin";
  const string& into = term.definition.into;
  if (!term.definition.subject("").has_keys() || !prefix.ends_with('/') || !into.starts_with(prefix) ||
      key.starts_with(into) || mark.size() > kMarkBytesMax ||
      !catalog.allows(catalog.permission("kv-read", key)))
    return "";
  const string unusable = "the layer cannot use the copy, which is of " + ticked(mark) + ": ";
  try {
    if (!catalog.get(key) && holds_only_mirrors(catalog, prefix))
      catalog.wait(catalog.node.kv_cas(key, aspen::If::absent(), mark));
  } catch (const Error& error) {
    if (error.code != Code::kPermissionDenied) throw;
    return unusable + "let the runner read " + ticked(prefix) + " and write " + ticked(key);
  }
  const std::optional<aspen::Entry> found = catalog.get(key);
  if (found && found->value == mark) return "";
  return unusable + ticked(prefix) + " holds " +
         (found ? "the keys of " + ticked(found->value) : "other keys");
}

}  // namespace mirror
