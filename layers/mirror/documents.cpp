#include "layers/mirror/documents.hpp"

namespace mirror {

void load_docs(const Catalog& catalog, const string& where) {
  try {
    catalog.wait(catalog.node.plugin_load("docs", {.settings = {{"prefix", catalog.docs_prefix}}}));
  } catch (const Error& error) {
    if (error.code != Code::kUnsupported) throw;
    throw Halt(where + " cannot load the documents layer: " + error.what());
  }
}

Json call_docs(const Catalog& catalog, const string& method, const Json& request) {
  try {
    return Json::parse(
        catalog.wait(catalog.node.plugin_call("docs." + method, request.dump(), true, {.timeout = 2min}))
            .data);
  } catch (const Error& error) {
    if (error.code != Code::kNotFound && error.code != Code::kFenced) throw;
    return nullptr;
  }
}

aspen::PluginStream watch_docs(const Catalog& catalog, const string& prefix) {
  return catalog.wait(
      catalog.node.plugin_call_stream("docs.watch_all", Json{{"prefix", prefix}}.dump(), true));
}

}  // namespace mirror
