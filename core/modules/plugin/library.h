// A plug-in's code, as the engine sees it. capi/process/plugin_library.cc implements it with dlopen, so the
// engine and the simulator know neither shared libraries nor aspen.h.
#pragma once

#include "core/base/paths.h"
#include "core/module/headers.h"
#include "core/module/module.h"
#include "core/modules/plugin/call.h"

namespace aspen::plugin {

struct LoadOptions {
  module::Headers settings = {};
  std::string version = {};
  std::string path = {};
  std::string alias = {};
  std::string base = working_directory();  // of relative paths; read on the caller's thread
};

struct Info {
  std::string name;
  std::string version;
  std::string summary;
  std::string path;
  std::vector<std::string> methods;
  std::vector<bool> streams;  // of each method
};

// Thread safety: start, run and stop block a worker thread; the rest is for the engine thread, after start.
class Library {
 public:
  virtual ~Library() = default;
  virtual Result<> start(Call& call) = 0;
  // `method` is an index of info().methods.
  virtual Result<> run(size_t method, Call& call) = 0;
  virtual Result<> stop(Call& call) = 0;
  virtual const Info& info() const = 0;
  // Runs no code of the plug-in.
  virtual void add_metrics(module::Counters& counters) const = 0;
};

// On the engine thread, so it leaves the search to Library::start.
using Loader = std::function<Result<std::unique_ptr<Library>>(const std::string& name, const LoadOptions&)>;

// A name is part of a file name and of metrics' names, so it has only a to z, 0 to 9 and _.
Result<> check_name(std::string_view name);
Result<> check_version(const Info& info, const std::string& wanted);

}  // namespace aspen::plugin
