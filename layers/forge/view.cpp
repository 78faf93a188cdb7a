#include "layers/forge/view.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <set>

#include "layers/support/basics.hpp"

namespace forge {
namespace {

constexpr uint64_t kPackBytesMax = uint64_t{4} << 30U;
constexpr size_t kBlobPartBytes = 4 << 20;
constexpr std::chrono::hours kUploadPinTime{1};
constexpr std::chrono::hours kCacheTime{24 * 30};
constexpr uintmax_t kEmptyPackBytes = 32;

constexpr const char* kViewConfig =
    "[core]\nrepositoryformatversion = 0\nbare = true\nfsync = none\nquotePath = false\nattributesFile = "
    "/dev/null\n"
    "[uploadpack]\nallowFilter = true\nallowAnySHA1InWant = true\n";
// Old histories have these flaws, and they harm no clone.
constexpr const char* kStrictChecks =
    "--strict=zeroPaddedFilemode=ignore,badTimezone=ignore,missingSpaceBeforeDate=ignore,"
    "badDate=ignore,badDateOverflow=ignore,zeroPaddedDate=ignore,badEmail=ignore,badName=ignore,"
    "missingEmail=ignore,missingNameBeforeEmail=ignore,missingSpaceBeforeEmail=ignore,missingAuthor=ignore,"
    "missingCommitter=ignore,multipleAuthors=ignore,nulInCommit=ignore,badFilemode=ignore,badTagName=ignore,"
    "missingTaggerEntry=ignore";
// It follows all links too. git then exits with 1 if some lead to other packs.
constexpr const char* kLinkChecks = "--check-self-contained-and-connected";

[[noreturn]] void cache_failed(const fs::path& path, int number) {
  throw Error(Code::kIo, "cannot use " + path.string() + ": " + std::generic_category().message(number) +
                             "; XDG_CACHE_HOME moves the forge's cache");
}

layers::Fd open_in_cache(const fs::path& path, int flags) {
  layers::Fd file(open(path.c_str(), flags | O_CLOEXEC, 0600));
  if (!file) cache_failed(path, errno);
  return file;
}

void write_in_cache(const fs::path& path, std::string_view text) {
  if (!layers::write_all(open_in_cache(path, O_WRONLY | O_CREAT | O_TRUNC).get(), text))
    cache_failed(path, errno);
}

void make_private(const fs::path& directory) {
  std::error_code ignored;
  fs::create_directories(directory.parent_path(), ignored);
  if (mkdir(directory.c_str(), 0700) != 0 && errno != EEXIST) cache_failed(directory, errno);
}

std::vector<fs::path> entries_of(const fs::path& directory) {
  std::vector<fs::path> all;
  std::error_code error;
  for (fs::directory_iterator each(directory, error); !error && each != fs::directory_iterator();
       each.increment(error))
    all.push_back(each->path());
  return all;
}

bool unchanged_for(const fs::path& path, std::chrono::seconds age) {
  struct stat file = {};
  return stat(path.c_str(), &file) == 0 && layers::unix_seconds() - file.st_mtime > age.count();
}

fs::path with_ending(fs::path stem, const char* ending) {
  return stem += ending;
}

std::optional<NewPack> unless_empty(const fs::path& stem) {
  if (fs::file_size(with_ending(stem, ".pack")) <= kEmptyPackBytes) return std::nullopt;
  return NewPack{stem};
}

}  // namespace

Scratch::Scratch(const fs::path& parent) {
  make_private(parent);
  for (const fs::path& other : entries_of(parent)) {
    if (!unchanged_for(other, std::chrono::minutes(10))) continue;
    const layers::Fd held(open(other.c_str(), O_RDONLY | O_CLOEXEC));
    std::error_code ignored;
    if (held && flock(held.get(), LOCK_EX | LOCK_NB) == 0) fs::remove_all(other, ignored);
  }
  path = parent / layers::random_hex(8);
  make_private(path);
  lock_ = open_in_cache(path, O_RDONLY);
  flock(lock_.get(), LOCK_EX);
}

Scratch::~Scratch() {
  std::error_code ignored;
  fs::remove_all(path, ignored);
}

View::View(const Repository& of, Snapshot first)
    : repository(of),
      scratch_(of.forge.cache / "views"),
      cached_(of.forge.cache / "packs" / first.meta.id),
      git(Git::bare(scratch_.path, of.forge.stop)) {
  for (const fs::path& directory : {cached_, path() / "refs", path() / "objects/pack"})
    make_private(directory);
  write_in_cache(path() / "config", kViewConfig);
  advance(std::move(first));
}

void View::advance(Snapshot next) {
  for (auto each = next.packs.begin(); each != next.packs.end();) {
    try {
      fetch(each->second);
      ++each;
    } catch (const Error& error) {
      Snapshot later = repository.read_again(next, 0);
      if (later.packs.contains(each->first))
        throw Error(error.code == Code::kNotFound ? Code::kCorrupt : error.code,
                    "cannot read the pack " + each->first + " of " + repository.name + ": " + error.what());
      next = std::move(later);
      each = next.packs.begin();
    }
  }
  snapshot = std::move(next);
  string packed = "# pack-refs with: sorted \n";
  for (const auto& [name, id] : snapshot.refs) packed.append(id).append(" ").append(name).append("\n");
  write_in_cache(path() / "packed-refs", packed);
  write_in_cache(path() / "HEAD", "ref: refs/heads/" + snapshot.meta.default_branch + "\n");
  evict();
}

void View::fetch(const Pack& pack) const {
  std::optional<aspen::BlobReader> blob;
  for (const bool index : {false, true}) {
    const string file = pack.digest + (index ? ".idx" : ".pack");
    const fs::path own = path() / "objects/pack" / ("pack-" + file), shared = cached_ / file;
    const uint64_t start = index ? pack.pack_bytes : 0, size = index ? pack.index_bytes : pack.pack_bytes;
    std::error_code ignored;
    fs::create_hard_link(shared, own, ignored);
    if (fs::file_size(own, ignored) == size) continue;
    // It is missing, or a power failure cut it short.
    fs::remove(own, ignored), fs::remove(shared, ignored);
    const aspen::Options options{repository.forge.timeout};
    if (!blob) blob = repository.forge.node.blob_open(pack.digest, options).get();
    const layers::Fd output = open_in_cache(own, O_WRONLY | O_CREAT | O_EXCL);
    for (uint64_t done = 0; done < size;) {
      if (repository.forge.stop.stop_requested()) throw Error(Code::kCancelled, "the download was cancelled");
      const string part =
          blob->read(start + done, std::min<uint64_t>(kBlobPartBytes, size - done), options).get();
      if (part.empty()) throw Error(Code::kCorrupt, "the blob is shorter than its row says");
      if (!layers::write_all(output.get(), part)) cache_failed(own, errno);
      done += part.size();
    }
    fs::create_hard_link(own, shared, ignored);
  }
}

void View::evict() const {
  std::error_code ignored;
  fs::last_write_time(cached_, fs::file_time_type::clock::now(), ignored);
  // A young file may belong to a later snapshot than this one.
  for (const fs::path& file : entries_of(cached_)) {
    if (!snapshot.packs.contains(file.stem()) && unchanged_for(file, std::chrono::minutes(1)))
      fs::remove(file, ignored);
  }
  for (const fs::path& other : entries_of(cached_.parent_path())) {
    if (unchanged_for(other, kCacheTime)) fs::remove_all(other, ignored);
  }
}

string View::resolve(const string& revision) const {
  const string name = revision.empty() || revision == "HEAD" ? snapshot.meta.default_branch : revision;
  // A ref cannot pose as a full id, nor a branch as a full ref, nor a tag as a branch.
  string id = is_id(name) ? name : "";
  for (const char* under : {"", "refs/heads/", "refs/tags/"}) {
    if (id.empty() && snapshot.refs.contains(under + name)) id = snapshot.refs.at(under + name);
  }
  if (id.empty() && is_hex(name, name.size())) id = name;
  if (!id.empty()) id = git.find(id + "^{commit}");
  if (id.empty())
    throw Error(Code::kNotFound,
                "the repository " + repository.name + " has no branch, tag or commit " + in_quotes(name));
  return id;
}

std::optional<NewPack> View::receive_pack(int fd, bool unchecked) {
  const fs::path stem = path() / "objects/pack" / ("pack-" + layers::random_hex(8));
  layers::Spawn spawn =
      git.spawn({"index-pack", "--stdin", "--fix-thin", unchecked ? kLinkChecks : kStrictChecks,
                 "--max-input-size=" + std::to_string(kPackBytesMax), with_ending(stem, ".pack")});
  spawn.input = fd;
  const layers::Finished done = git.attempt(spawn);
  if (done.status == 0 || (unchecked && done.status == 1)) return unless_empty(stem);
  string cause = "the pack was refused: " + complaint(done);
  if (done.errors.find("did not receive expected object") != string::npos)
    cause += "; in a shallow clone, run `git fetch --unshallow` first";
  if (done.errors.find("fsck error") != string::npos)
    cause += "; `git push -o unchecked` imports it, with the rights of `aspen repo ticket --role maintain`";
  throw Error(Code::kCorrupt, cause);
}

std::optional<NewPack> View::pack_objects(const char* mode, const string& input) {
  const string base = path() / "objects/pack" / ("pack-" + layers::random_hex(8));
  return unless_empty(base + "-" +
                      git.line({"pack-objects", "--quiet", "--delta-base-offset", mode, base}, input));
}

std::optional<NewPack> View::pack_reachable(const Strings& wanted, const Strings& known) {
  string input;
  for (const string& id : wanted) input += id + "\n";
  for (const string& id : known) input += "^" + id + "\n";
  return pack_objects("--revs", input);
}

std::optional<NewPack> View::pack_together(const Strings& digests) {
  string input;
  for (const string& digest : digests) input += "pack-" + digest + ".pack\n";
  return pack_objects("--stdin-packs", input);
}

std::optional<NewPack> View::pack_listed(const Strings& ids) {
  string input;
  for (const string& id : ids) input += id + "\n";
  return pack_objects("--reuse-delta", input);
}

Strings View::objects_in(const string& digest) const {
  const layers::Fd index = open_in_cache(path() / "objects/pack" / ("pack-" + digest + ".idx"), O_RDONLY);
  layers::Spawn spawn = git.spawn({"show-index"});
  spawn.input = index.get();
  Strings ids = split(git.run(spawn), '\n');
  for (string& row : ids) row = row.substr(row.find(' ') + 1, 40);
  return ids;
}

void View::upload(NewPack& pack) const {
  const Forge& forge = repository.forge;
  const fs::path files[] = {with_ending(pack.stem, ".pack"), with_ending(pack.stem, ".idx")};
  const aspen::BlobPutOptions options{
      .timeout = forge.timeout, .pin = repository.pin(), .ttl = kUploadPinTime};
  pack.stored = {"", fs::file_size(files[0]), fs::file_size(files[1])};
  if (pack.stored.pack_bytes + pack.stored.index_bytes <= kBlobPartBytes) {
    const string whole =
        layers::read_file(files[0], kBlobPartBytes) + layers::read_file(files[1], kBlobPartBytes);
    pack.stored.digest = forge.node.blob_put(whole, options).get().digest;
  } else {
    const aspen::BlobWriter blob = forge.node.blob_create(options).get();
    for (const fs::path& file : files) {
      const layers::Fd input = open_in_cache(file, O_RDONLY);
      for (string part; !(part = read_some(input.get(), kBlobPartBytes)).empty();)
        blob.write(part, {forge.timeout}).get();
    }
    pack.stored.digest = blob.finish({forge.timeout}).get().digest;
  }
  std::error_code ignored;
  for (const fs::path& file : files)
    fs::create_hard_link(file, cached_ / (pack.stored.digest + file.extension().string()), ignored);
}

bool View::commit(const Snapshot& base, std::vector<NewPack>& packs,
                  const std::function<void(aspen::Batch&)>& fill) const {
  try {
    return repository.commit(base, [&](aspen::Batch& batch) {
      for (const NewPack& pack : packs) repository.add_pack(batch, pack.stored);
      fill(batch);
    });
  } catch (const Error& error) {
    // A repack has removed the pin of an equal pack.
    if (error.code != Code::kNotFound || packs.empty()) throw;
    for (NewPack& pack : packs) upload(pack);
    return false;
  }
}

Strings tips_of(const Refs& refs) {
  std::set<string> tips;
  for (const auto& ref : refs) tips.insert(ref.second);
  return {tips.begin(), tips.end()};
}

}  // namespace forge
