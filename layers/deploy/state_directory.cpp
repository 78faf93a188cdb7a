#include "layers/deploy/state_directory.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "layers/deploy/program.hpp"
#include "layers/support/basics.hpp"
#include "layers/support/text.hpp"

namespace deploy {
namespace {

void download(const aspen::Node& node, const Release& release, const fs::path& path,
              const std::function<void()>& between_parts) {
  const aspen::BlobReader blob = node.blob_open(release.blob).get();
  const layers::Fd file = open_file(path, O_WRONLY | O_CREAT | O_TRUNC);
  const bool same_size = blob.info().get().size == release.size;
  Sha256 hash;
  for (uint64_t offset = 0; same_size && offset < release.size; offset += kArchivePartBytes) {
    between_parts();
    const std::string part = blob.read(offset, kArchivePartBytes).get();
    hash.add(part);
    if (!layers::write_all(file.get(), part)) throw_io("write", path);
  }
  if (!same_size || hash.finish() != release.digest)
    throw aspen::Error(aspen::Code::kCorrupt, "the stored archive is not the one that was signed");
}

// Not syncfs, which would also wait for everything that other programs have written.
void sync_tree(const fs::path& folder) {
  for (const fs::directory_entry& each : fs::recursive_directory_iterator(folder)) {
    if (each.is_symlink() || !(each.is_regular_file() || each.is_directory())) continue;
    if (fsync(open_file(each, O_RDONLY).get()) != 0) throw_io("sync", each);
  }
  sync_directory(folder);
}

// Nix and Go make read-only folders, which only root could empty.
void remove_tree(const fs::path& folder) {
  std::error_code error, ignored;
  for (fs::recursive_directory_iterator each(folder, error); !error && each != end(each);
       each.increment(error)) {
    if (fs::is_directory(each->symlink_status(ignored)))
      fs::permissions(*each, fs::perms::owner_all, fs::perm_options::add, ignored);
  }
  fs::remove_all(folder, error);
  if (error) log_line("cannot delete " + folder.string() + ": " + error.message());
}

// Moving a folder changes its entry `..`, so it must be writable.
void move_folder(const fs::path& from, const fs::path& to) {
  std::error_code ignored;
  fs::permissions(from, fs::perms::owner_all, fs::perm_options::add, ignored);
  fs::rename(from, to);
}

}  // namespace

StateDirectory::StateDirectory(const fs::path& path, const std::string& target, const std::string& store) {
  if (mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) throw_io("create", path);
  path_ = fs::canonical(path);
  const fs::path file = path_ / "memory.json";
  if (!fs::exists(file) && fs::exists(path_ / "releases")) {
    throw aspen::Error(aspen::Code::kWrongKind,
                       path.string() + " has other releases; give --state a directory of its own");
  }
  lock_ = open_file(path_ / "lock", O_RDWR | O_CREAT);
  if (flock(lock_.get(), LOCK_EX | LOCK_NB) != 0)
    throw aspen::Error(aspen::Code::kInUse, "another launcher uses " + path.string());
  if (!fs::exists(file)) {
    remember([&](Memory& memory) {
      memory = {.target = target,
                .store = store,
                .instance = layers::random_hex(8),
                .running = target == kMembers ? kInstalled : ""};
    });
  }
  try {
    memory_ = layers::parse_json(layers::read_file(file)).get<Memory>();
  } catch (const std::exception& error) {
    throw aspen::Error(aspen::Code::kCorrupt, "cannot read " + file.string() + ": " + error.what());
  }
  if (memory_.target != target) {
    throw aspen::Error(aspen::Code::kWrongKind, path.string() + " belongs to the target `" + memory_.target +
                                                    "`; give --state a directory of its own");
  }
  if (memory_.store != store && !memory_.running.empty()) {
    throw aspen::Error(
        aspen::Code::kWrongKind,
        path.string() + " has the releases of " +
            (memory_.store.empty() ? "the default store" : "the store `" + memory_.store + "`") +
            "; give --state a directory of its own");
  }
  if (memory_.store != store) remember([&](Memory& memory) { memory.store = store; });
  fs::create_directories(path_ / "releases");
}

void StateDirectory::remember(const std::function<void(Memory&)>& change) {
  Memory next = memory_;
  change(next);
  replace_file(path_ / "memory.json", layers::json_text(next) + "\n");
  memory_ = next;
  std::error_code ignored;  // the link is only for people
  fs::remove(path_ / "current", ignored);
  if (!memory_.running.empty() && memory_.running != kInstalled)
    fs::create_directory_symlink("releases/" + memory_.running, path_ / "current", ignored);
}

void StateDirectory::fetch(const aspen::Node& node, const Release& release,
                           const std::function<void()>& between_parts,
                           const layers::RunOptions& unpacking) const {
  // A folder loses its name first, so that half of a release is never taken for a whole one.
  const fs::path scratch = path_ / "releases/scratch";
  fs::create_directories(scratch);
  for (const fs::path& each : std::vector<fs::path>(fs::directory_iterator(path_ / "releases"), {})) {
    const std::string name = each.filename();
    if (each != scratch && name != release.digest && name != memory_.running && name != memory_.previous)
      move_folder(each, scratch / layers::random_hex(8));
  }
  remove_tree(scratch);
  if (fs::exists(folder_of(release.digest))) return;

  const fs::path unpacked = scratch / layers::random_hex(8), archive = scratch / "archive";
  try {
    fs::create_directories(unpacked);
    download(node, release, archive, between_parts);
    const layers::Finished done = layers::run({.arguments = {"tar", "--no-same-owner", "-xf", "../archive"},
                                               .directory = unpacked,
                                               .package = "tar"},
                                              unpacking);
    if (done.status != 0)
      throw aspen::Error(aspen::Code::kInvalidArgument,
                         "cannot unpack the release" + last_words(done.errors));
    fs::remove(archive);
    sync_tree(unpacked);
    move_folder(unpacked, folder_of(release.digest));
    sync_directory(path_ / "releases");
  } catch (...) {
    remove_tree(scratch);
    throw;
  }
}

}  // namespace deploy
