// Finds a plug-in's file, opens it and checks its manifest. A file stays open until the process ends, because
// threads and exit handlers may still use its code.
//
// Thread safety: any thread but the engine's; opening runs the plug-in's static initializers.
#pragma once

#include "capi/include/aspen_plugin.h"
#include "core/base/error.h"

namespace aspen::capi {

struct PluginFile {
  std::string path;
  const aspen_plugin_manifest_t* manifest;
};

// Searches for it if `path` is empty. Errors: INVALID_ARGUMENT for the name; UNSUPPORTED.
Result<PluginFile> open_plugin_file(const std::string& name, const std::string& path);

}  // namespace aspen::capi
