#include "tools/support/named_stores.h"

namespace aspen::tools {

Result<std::vector<std::string>> named_stores(MeshClient& client) {
  TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_store_list, client.options(aspen_store_options_init)));
  std::vector<std::string> names;
  for (const aspen_store_info_t* store : records(aspen_op_store_info_list, op))
    names.emplace_back(store->name);
  return names;
}

std::string some_names(const std::vector<std::string>& names) {
  constexpr size_t kNamedMax = 5;
  std::string text;
  for (size_t i = 0; i < std::min(names.size(), kNamedMax); ++i)
    text += (i > 0 ? ", " : "") + display(names[i], 0);
  return names.size() > kNamedMax ? fmt::format("{} and {} more", text, names.size() - kNamedMax) : text;
}

void mention_named_stores(const Common& common, MeshClient& client) {
  constexpr int64_t kMentionTimeNs = 1'000'000'000;
  if (!common.store.empty()) return;
  client.restart_deadline(kMentionTimeNs);
  const Result<std::vector<std::string>> names = named_stores(client);
  if (!names || names->empty()) return;
  std::fflush(stdout);
  fmt::print(stderr, "aspen: note: this is the default store; --store NAME shows a named one: {}\n",
             some_names(*names));
}

}  // namespace aspen::tools
