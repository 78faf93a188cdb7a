#include "capi/process/plugin_file.h"

#include <dlfcn.h>
#include <fmt/ranges.h>
#include <link.h>

#include <filesystem>
#include <fstream>
#include <ranges>
#include <set>

#include "capi/op.h"
#include "core/base/paths.h"
#include "core/modules/plugin/library.h"

namespace aspen::capi {
namespace {

constexpr std::string_view kPluginFilePrefix = "aspen-";

std::vector<std::string> plugin_directories() {
  std::vector<std::string> directories;
  const char* listed = ::secure_getenv("ASPEN_PLUGIN_PATH");
  for (const auto part : std::views::split(std::string_view(listed != nullptr ? listed : ""), ':')) {
    if (part.empty()) continue;
    const std::string given = directories.emplace_back(part.begin(), part.end());
    // A plug-in is loaded at its first use, perhaps from another working directory.
    if (!given.starts_with('/')) directories.push_back(resolve_path(given, initial_directory()));
  }
  if (!library_directory().empty()) directories.push_back(library_directory());
  return directories;
}

Result<std::string> find_plugin_file(const std::string& name, const std::string& path) {
  std::error_code ignored;
  if (!path.empty()) {
    if (std::filesystem::is_regular_file(path, ignored)) return std::filesystem::absolute(path, ignored);
    return fail(Code::UNSUPPORTED, "there is no file {}; correct the path", path);
  }
  const std::string file = fmt::format("{}{}.so", kPluginFilePrefix, name);
  const std::vector<std::string> directories = plugin_directories();
  for (const std::string& directory : directories) {
    const auto candidate = std::filesystem::absolute(directory, ignored) / file;
    if (std::filesystem::is_regular_file(candidate, ignored)) return candidate.string();
  }
  return fail(Code::UNSUPPORTED,
              "there is no {} in {}; install it, or add its directory to ASPEN_PLUGIN_PATH", file,
              fmt::join(directories, " or "));
}

// Empty if there is none.
std::string manifest_problem(const aspen_plugin_manifest_t& manifest) {
  if (manifest.name == nullptr || manifest.version == nullptr || manifest.summary == nullptr ||
      (manifest.items == nullptr && manifest.items_count > 0)) {
    return "lacks its name, version, summary or items";
  }
  if (manifest.items_count > plugin::kItemsMax)
    return fmt::format("has {} items; at most {}", manifest.items_count, plugin::kItemsMax);
  std::set<std::pair<int32_t, std::string_view>> seen;
  for (const aspen_plugin_item_t& item : std::span(manifest.items, manifest.items_count)) {
    if (item.name == nullptr || item.summary == nullptr) return "has an item without a name or summary";
    const int32_t kind = item.kind == ASPEN_PLUGIN_STREAM ? ASPEN_PLUGIN_METHOD : item.kind;
    if (!plugin::check_name(item.name) || !seen.emplace(kind, item.name).second) {
      return fmt::format("has the item `{}`, whose name must be unique and 1 to {} of a-z, 0-9 and _",
                         item.name, plugin::kNameBytesMax);
    }
    if ((kind == ASPEN_PLUGIN_METHOD && manifest.call == nullptr) ||
        (kind == ASPEN_PLUGIN_COMMAND && manifest.run == nullptr)) {
      return fmt::format("has no function for `{}`", item.name);
    }
  }
  return {};
}

// dlopen() maps segments without looking at the file's size, and touching a missing one raises SIGBUS.
bool is_truncated(const std::string& path) {
  std::ifstream file(path, std::ios::binary | std::ios::ate);
  const auto size = static_cast<uint64_t>(file.tellg());
  const auto read = [&file](uint64_t offset, auto& into) {
    return file.seekg(static_cast<std::streamoff>(offset))
        .read(reinterpret_cast<char*>(&into), sizeof into)
        .good();
  };
  ElfW(Ehdr) header;
  if (!read(0, header) || std::memcmp(header.e_ident, ELFMAG, SELFMAG) != 0) return false;
  for (size_t i = 0; i < header.e_phnum; ++i) {
    ElfW(Phdr) segment;
    if (!read(header.e_phoff + (i * sizeof segment), segment) || segment.p_offset + segment.p_filesz > size)
      return true;
  }
  return false;
}

Result<const aspen_plugin_manifest_t*> read_manifest(const std::string& path) {
  if (is_truncated(path)) return fail(Code::UNSUPPORTED, "{} is truncated; install it again", path);
  // The dynamic linker resolves the plug-in's libaspen.so.0 by that soname, so to this library, wherever it
  // was loaded from and even with RTLD_LOCAL.
  void* library = ::dlopen(path.c_str(), RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);
  if (library == nullptr) {
    return fail(Code::UNSUPPORTED,
                "{}; install the libraries that it needs, or rebuild it with -laspen for aspen {}",
                ::dlerror(), aspen_version());
  }
  const auto entry = reinterpret_cast<decltype(&aspen_plugin_entry)>(::dlsym(library, "aspen_plugin_entry"));
  if (entry == nullptr)
    return fail(Code::UNSUPPORTED, "{} is not a plug-in; one exports aspen_plugin_entry, by ASPEN_PLUGIN",
                path);
  const auto version = reinterpret_cast<decltype(&aspen_version)>(::dlsym(library, "aspen_version"));
  if (version != nullptr && version() != aspen_version())
    return fail(Code::UNSUPPORTED, "{} uses another copy of libaspen; link it with -laspen", path);
  try {
    if (const aspen_plugin_manifest_t* manifest = entry()) return manifest;
  } catch (...) {
    return fail(Code::UNSUPPORTED, "{} gave no manifest: {}; tell its author", path,
                rt::current_panic_text());
  }
  return fail(Code::UNSUPPORTED, "{} gave no manifest; tell its author", path);
}

}  // namespace

Result<PluginFile> open_plugin_file(const std::string& name, const std::string& path) {
  ASPEN_CHECK(plugin::check_name(name));
  ASPEN_TRY(const std::string found, find_plugin_file(name, path));
  ASPEN_TRY(const aspen_plugin_manifest_t* manifest, read_manifest(found));
  if (manifest->interface_version != ASPEN_PLUGIN_INTERFACE_VERSION) {
    return fail(Code::UNSUPPORTED, "{} was built for plug-in interface {}, not {}; rebuild it for aspen {}",
                found, manifest->interface_version, int{ASPEN_PLUGIN_INTERFACE_VERSION}, aspen_version());
  }
  if (manifest->abi_version > aspen_abi_version()) {
    return fail(Code::UNSUPPORTED,
                "{} was built for ABI {}, and this aspen has {}; upgrade aspen, or rebuild it", found,
                manifest->abi_version, aspen_abi_version());
  }
  if (const std::string problem = manifest_problem(*manifest); !problem.empty())
    return fail(Code::UNSUPPORTED, "the manifest of {} {}; tell its author", found, problem);
  if (manifest->name != name)
    return fail(Code::UNSUPPORTED, "{} is the plug-in {}; use that name for it and its file", found,
                manifest->name);
  return PluginFile{found, manifest};
}

}  // namespace aspen::capi

int32_t aspen_plugin_search(aspen_op_t** op) {
  if (op == nullptr) return ASPEN_INVALID_ARGUMENT;
  std::set<std::string> lines;
  for (const std::string& directory : aspen::capi::plugin_directories()) {
    std::error_code unreadable;
    for (std::filesystem::directory_iterator at(directory, unreadable), end; at != end;
         at.increment(unreadable)) {
      std::string name = at->path().stem();
      if (at->path().extension() != ".so" || !name.starts_with(aspen::capi::kPluginFilePrefix)) continue;
      name.erase(0, aspen::capi::kPluginFilePrefix.size());
      if (aspen::plugin::check_name(name)) lines.insert(name + "\n");
    }
  }
  aspen::capi::make_op(nullptr, 0, op)->complete({.text = fmt::format("{}", fmt::join(lines, ""))});
  return ASPEN_OK;
}

int32_t aspen_plugin_inspect(const char* name, const aspen_plugin_manifest_t** manifest, aspen_op_t** op) {
  if (op != nullptr) *op = nullptr;
  if (name == nullptr || manifest == nullptr || op == nullptr) return ASPEN_INVALID_ARGUMENT;
  const auto file = aspen::capi::open_plugin_file(name, "");
  aspen::capi::OpResult result;
  *manifest = file ? file->manifest : nullptr;
  if (file) {
    result.text = file->path;
  } else {
    result.error.emplace(file.error().code,
                         fmt::format("cannot load plug-in {}: {}", name, file.error().message));
  }
  aspen::capi::make_op(nullptr, 0, op)->complete(std::move(result));
  return ASPEN_OK;
}
