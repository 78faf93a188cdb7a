#include "tools/support/node_ids.h"

#include <fmt/ranges.h>

#include "tools/support/bytes_text.h"

namespace aspen::tools {

bool is_id_prefix(std::string_view given) {
  constexpr size_t kPrefixSizeMin = 4, kIdSize = 52;
  return trimmed(given).size() >= kPrefixSizeMin && trimmed(given).size() < kIdSize;
}

Result<std::string> expand_id(std::string_view prefix, const std::vector<std::string>& ids,
                              std::string_view what) {
  const std::string wanted = lowercase(trimmed(prefix));
  std::vector<std::string> matches = ids;
  std::erase_if(matches, [&](const std::string& id) { return !id.starts_with(wanted); });
  if (matches.size() == 1) return matches.front();
  if (matches.empty()) {
    return fail_hint(ASPEN_INVALID_ARGUMENT,
                     fmt::format("no {} has an id that starts with `{}`", what, wanted),
                     "`aspen member list` and `aspen peers` show the ids");
  }
  return fail_hint(ASPEN_INVALID_ARGUMENT,
                   fmt::format("`{}` matches several {}s: {}", wanted, what, fmt::join(matches, ", ")),
                   "give more characters of the id");
}

Result<Json> cluster_status(const Node& node, const Deadline& deadline) {
  TOOLS_TRY(const Op op, call(Kind::READ, [&](aspen_op_t** out) {
              return aspen_node_status(node.get(), deadline.left_ns(), nullptr, 0, out);
            }));
  Json document = Json::parse(aspen_op_text(op.get()), nullptr, false);
  if (!document.is_object()) return fail(ASPEN_INTERNAL, "the library's answer is not JSON");
  return document;
}

Result<std::string> member_id(const Node& node, const std::string& given, const Deadline& deadline) {
  if (!is_id_prefix(given)) return lowercase(given);
  TOOLS_TRY(const Json status, cluster_status(node, deadline));
  std::vector<std::string> ids;
  for (const Json& member : status.value("members", Json::array()))
    ids.push_back(member.value("node_id", ""));
  return expand_id(given, ids, "member");
}

Result<std::string> peer_id(MeshClient& client, const std::string& given) {
  if (!is_id_prefix(given)) return lowercase(given);
  TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_mesh_peers, client.options(aspen_mesh_options_init)));
  std::vector<std::string> ids;
  for (const aspen_peer_t* peer : records(aspen_op_peer_list, op)) ids.emplace_back(peer->id);
  return expand_id(given, ids, "peer");
}

}  // namespace aspen::tools
