// The commands `aspen mount` and `aspen volume`. README.md is their guide.
#include <iostream>

#include "layers/fuse/key_view.hpp"
#include "layers/fuse/session.hpp"
#include "layers/fuse/volume.hpp"
#include "layers/fuse/volumes.hpp"
#include "layers/support/cli.hpp"
#include "layers/support/json.hpp"
#include "layers/support/text.hpp"

namespace layers::fuse {
namespace {

constexpr const char* kDefaultPrefix = "fuse/";

struct PrefixClaim {
  explicit PrefixClaim(aspen::PluginCall& start) { start.claim_prefix(start.setting("prefix")); }
};

std::string volumes_prefix(const aspen::PluginCommand& command) {
  const auto found = command.settings.find("prefix");
  return found == command.settings.end() ? kDefaultPrefix : found->second;
}

aspen::Duration call_timeout(const aspen::PluginCommand& command) {
  return command.timeout == aspen::Duration::zero() ? 10s : command.timeout;
}

Layout existing_volume(Store& store, const std::string& home, const std::string& name) {
  if (const std::optional<Layout> layout = find_volume(store, home)) return *layout;
  throw aspen::Error(aspen::Code::kNotFound, "there is no volume `" + name + "`; see `aspen volume list`");
}

int run_mount(aspen::PluginCommand& command) {
  Cli cli(command, "mount keys or a volume as a directory",
          "It runs until it is unmounted or signalled. --timeout limits each call to the cluster (10s).\n\n"
          "Examples:\n  aspen mount config --prefix app/\n  aspen mount shared --volume builds");
  constexpr std::string_view kNotGiven("\0", 1);
  MountOptions options;
  std::string prefix(kNotGiven), volume(kNotGiven);
  cli.root()
      .argument("DIR", options.directory, "an empty directory")
      .option("--prefix", "PREFIX", prefix, "show the keys under this prefix as files (default: all keys)")
      .option("--volume", "NAME", volume, "mount this POSIX volume, and create it if it is missing")
      .flag("--read-only", options.read_only, "refuse changes")
      .flag("--allow-other", options.allow_other, "let other users in, as the files' permissions allow");
  cli.root().action([&] {
    const bool is_volume = volume != kNotGiven;
    if (is_volume && prefix != kNotGiven) throw aspen::UsageError("give --prefix or --volume, not both");
    if (prefix == kNotGiven) prefix.clear();
    if (!prefix.empty() && std::isalnum(static_cast<unsigned char>(prefix.back())) != 0) prefix += '/';
    options.prefix = is_volume ? volume_home(volumes_prefix(command), volume) : prefix;
    check_mount_point(options.directory);

    Store store(is_volume ? command.load() : command.connect(), call_timeout(command));
    const bool created = is_volume && !options.read_only && !find_volume(store, options.prefix);
    if (created) create_volume(store, options.prefix);
    const std::unique_ptr<FileSystem> files =
        is_volume ? make_volume(store, existing_volume(store, options.prefix, volume), options.read_only)
                  : make_key_view(store, prefix);
    const auto announce = [&] {
      if (cli.json()) {
        print_json({{"directory", options.directory}, {"prefix", options.prefix}, {"created", created}});
        return;
      }
      const std::string what = is_volume        ? (created ? "the new volume " : "the volume ") + volume
                               : prefix.empty() ? "all keys"
                                                : "the keys under " + display(prefix);
      std::cout << "mounted " << what << " on " << display(options.directory) << '\n' << std::flush;
    };
    return serve(*files, store, options, announce) ? 0 : 1;
  });
  return cli.run();
}

int run_volume(aspen::PluginCommand& command) {
  Cli cli(command, "manage the volumes of `aspen mount`",
          "Examples:\n  aspen volume list\n  aspen volume delete builds");
  const std::string prefix = volumes_prefix(command);
  std::string name;
  const auto list = [&] {
    Store store(command.load(), call_timeout(command));
    for (const std::string& each : list_volumes(store, prefix))
      std::cout << (cli.json() ? json_text({{"name", each}}) : display(each)) << '\n';
    return 0;
  };
  const auto erase = [&] {
    const std::string home = volume_home(prefix, name);
    Store store(command.load(), call_timeout(command));
    if (!delete_volume(store, home))
      throw aspen::Error(aspen::Code::kNotFound,
                         "there is no volume `" + name + "`; see `aspen volume list`");
    if (cli.json()) print_json({{"deleted", name}});
    return 0;
  };
  const auto sweep = [&] {
    const std::string home = volume_home(prefix, name);
    Store store(command.load(), call_timeout(command));
    const Swept swept = sweep_volume(store, existing_volume(store, home, name));
    if (cli.json()) {
      print_json({{"files", swept.files}, {"blobs", swept.blobs}});
    } else {
      std::cout << "freed " << swept.files << " removed files and " << swept.blobs << " unused blobs\n";
    }
    return 0;
  };
  cli.command("list", "list the volumes", list).alias("ls");
  cli.command("delete", "delete a volume with all its files", erase)
      .alias("rm")
      .argument("NAME", name, "the volume");
  cli.command("sweep", "free what killed mounts have left", sweep).argument("NAME", name, "the volume");
  return cli.run();
}

}  // namespace
}  // namespace layers::fuse

ASPEN_PLUGIN(aspen::Plugin<layers::fuse::PrefixClaim>("fuse", "1.0.0", "keys and volumes as file systems")
                 .setting("prefix", layers::fuse::kDefaultPrefix, "where the volumes' keys and pins are")
                 .command("mount", layers::fuse::run_mount, "mount keys or a volume as a directory")
                 .command("volume", layers::fuse::run_volume, "list, sweep and delete volumes"))
