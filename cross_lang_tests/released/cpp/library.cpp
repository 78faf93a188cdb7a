// A library and a plug-in that compile with the aspen.hpp of every release. RUN names the library's function.
#include <aspen.hpp>
#include <aspen/plugin.hpp>

// What programs add to aspen's namespace, or specialise for its types.
struct Price {};
template <>
struct aspen::Result<Price> {};
template <>
struct std::hash<aspen::Entry> {
  size_t operator()(const aspen::Entry& entry) const { return entry.key.size(); }
};
namespace aspen {
inline int found_by_argument(const Entry& /*entry*/) {
  return 0;
}
inline namespace v1 {
inline int also_found_by_argument(const aspen::v1::Entry& /*entry*/) {
  return 0;
}
}  // namespace v1
}  // namespace aspen

namespace {

aspen::Task<std::string> echo(const aspen::Node& node, std::string service) {
  auto call = node.rpc_call(service + ".echo", "text");
  const auto reply = co_await call;
  co_return reply.data;
}

bool works(const aspen::Node& node, const std::string& name) {
  node.kv_put(name, "value").get();
  const aspen::Entry entry = node.kv_get(name).get().value();
  if (found_by_argument(entry) + also_found_by_argument(entry) != 0 || entry.value != "value") return false;
  const aspen::Server server = node.serve(name, {{"echo", [](const std::string& text) { return text; }}});
  if (echo(node, name).get() != "text") return false;
  try {
    node.kv_put("", "value").get();
  } catch (const aspen::Error& error) {
    return error.code == aspen::Code::kInvalidArgument;
  }
  return false;
}

struct Probe {
  explicit Probe(aspen::PluginCall& start) {
    if (!works(start.node, "plugin")) throw std::runtime_error("the plug-in does not work");
  }
};

}  // namespace

// Loads the plug-in too, unless that is null.
extern "C" int RUN(const char* dir, const char* plugin) {
  const aspen::Node node = aspen::open(dir).get();
  if (plugin != nullptr) node.plugin_load("probe", {.path = plugin}).get();
  return works(node, "library") ? 0 : 1;
}

ASPEN_PLUGIN(aspen::Plugin<Probe>("probe", "1.0.0", "uses its node"))
