// aspen import etcd. README.md is the guide.
#include <sys/stat.h>
#include <unistd.h>

#include <iostream>

#include "layers/import/writer.hpp"
#include "layers/support/cli.hpp"
#include "layers/support/json.hpp"
#include "layers/support/text.hpp"

namespace layers::etcd {
namespace {

using File = std::unique_ptr<std::FILE, int (*)(std::FILE*)>;

constexpr const char* kHelp =
    R"(The whole dump is checked before anything is written. After an interruption, run the same command again.
It exits with 3 if it skipped a key for any reason but a lease.

Examples:
  etcdctl get "" --from-key -w json > dump.json
  aspen import etcd dump.json --lease-ttl 10m)";

struct Arguments {
  aspen::Strings files;
  WriteOptions write;
  uint64_t revision = 0;
};

[[noreturn]] void fail_with_errno(const std::string& what) {
  throw aspen::Error(aspen::Code::kIo, what + ": " + std::generic_category().message(errno));
}

// The dump is read twice, so a pipe is first copied to an unlinked file.
File copy_of(std::FILE* pipe) {
  const char* folder = std::getenv("TMPDIR");
  std::string path = std::string(folder != nullptr ? folder : "/tmp") + "/aspen-import-XXXXXX";
  File copy(fdopen(mkstemp(path.data()), "w+b"), std::fclose);
  const std::string failure = "cannot copy the input to TMPDIR; save the dump as a file instead";
  if (!copy || unlink(path.c_str()) != 0) fail_with_errno(failure);
  std::string buffer(1 << 16, '\0');
  while (const size_t size = std::fread(buffer.data(), 1, buffer.size(), pipe)) {
    if (std::fwrite(buffer.data(), 1, size, copy.get()) != size) fail_with_errno(failure);
  }
  if (std::ferror(pipe) != 0) fail_with_errno("cannot read the dump");
  if (std::fflush(copy.get()) != 0) fail_with_errno(failure);
  return copy;
}

class Files {
 public:
  explicit Files(aspen::Strings names) : names_(std::move(names)) {}

  // Returns the source's revision.
  uint64_t read(uint64_t revision, const std::function<void(Record)>& take) {
    Dump dump(revision);
    for (const std::string& name : names_) {
      File file(nullptr, std::fclose);
      if (!copies_.contains(name)) {
        file.reset(name == "-" ? fdopen(dup(STDIN_FILENO), "rb") : std::fopen(name.c_str(), "rb"));
        struct stat kind = {};
        if (!file || fstat(fileno(file.get()), &kind) != 0) fail_with_errno("cannot open " + name);
        if (!S_ISREG(kind.st_mode)) copies_.emplace(name, copy_of(file.get()));
      }
      std::FILE* source = copies_.contains(name) ? copies_.at(name).get() : file.get();
      std::rewind(source);
      dump.read(source, name == "-" ? "standard input" : name, take);
    }
    dump.finish();
    return dump.revision();
  }

 private:
  const aspen::Strings names_;
  std::map<std::string, File> copies_;
};

// On standard error: one line that is rewritten on a terminal, else a line every five seconds.
class Progress {
 public:
  Progress(std::string verb, uint64_t total) : verb_(std::move(verb)), total_(total) {}
  Progress(const Progress&) = delete;
  ~Progress() { clear(); }

  void step() {
    const auto now = std::chrono::steady_clock::now();
    ++done_;
    if (now - shown_ < std::chrono::milliseconds(terminal_ ? 200 : 5000)) return;
    shown_ = now;
    clear();
    std::cerr << verb_ << ' ' << done_ << (total_ != 0 ? " of " + std::to_string(total_) : "") << " keys"
              << (terminal_ ? "" : "\n");
  }
  void clear() const { std::cerr << (terminal_ ? "\r\033[K" : ""); }
  uint64_t done() const { return done_; }

 private:
  const std::string verb_;
  const uint64_t total_;
  const bool terminal_ = isatty(STDERR_FILENO) != 0;
  uint64_t done_ = 0;
  std::chrono::steady_clock::time_point shown_ = std::chrono::steady_clock::now();
};

void report(bool json, uint64_t revision, uint64_t keys, const Counts& counts) {
  if (json) {
    return print_json({{"source_revision", revision},
                       {"revisions_kept", false},
                       {"keys", keys},
                       {"imported", counts.imported},
                       {"with_ttl", counts.with_ttl},
                       {"unchanged", counts.unchanged},
                       {"skipped", counts.skipped}});
  }
  const std::map<std::string, std::string> advice{
      {"differs", "exist with other values; --overwrite replaces them"},
      {"leased", "have a lease; --lease-ttl imports them"},
      {"reserved", "begin with the byte 0xfe; --prefix imports them"},
      {"too_large", "exceed 4 KiB, or their values 4 MiB"}};
  std::cout << "imported " << counts.imported << " of " << keys << " keys from etcd's revision " << revision
            << '\n';
  if (counts.with_ttl != 0) std::cout << counts.with_ttl << " of them expire after the TTL\n";
  if (counts.unchanged != 0) std::cout << counts.unchanged << " were there already\n";
  for (const auto& [reason, count] : counts.skipped) {
    if (count != 0) std::cout << "skipped " << count << " that " << advice.at(reason) << '\n';
  }
  std::cout << "revisions are not kept: discard etcd's revisions and fencing tokens\n";
}

int import_dump(const aspen::PluginCommand& command, const Arguments& given, bool json) {
  if (given.write.lease_ttl != aspen::Duration::zero() && given.write.lease_ttl < std::chrono::seconds(1))
    throw aspen::UsageError("--lease-ttl must be at least 1s");
  Files files(given.files);
  uint64_t keys = 0;
  {
    Progress checking("checked", 0);
    bool has_values = false;
    files.read(given.revision, [&](const Record& record) {
      has_values |= !record.value.empty();
      checking.step();
    });
    keys = checking.done();
    checking.clear();
    if (keys > 0 && !has_values)
      std::cerr << "warning: all values are empty, as in a dump made with --keys-only\n";
  }
  Progress writing("imported", keys);
  Writer writer(command.connect(), given.write, [&](const std::string& key, const std::string& reason) {
    writing.clear();
    std::cerr << "skipped (" << reason << "): " << display(key, 200) << '\n';
  });
  const uint64_t revision = files.read(given.revision, [&](Record record) {
    writer.add(std::move(record));
    writing.step();
  });
  writer.flush();
  writing.clear();
  const Counts& counts = writer.counts();
  report(json, revision, keys, counts);
  return counts.imported + counts.unchanged + counts.skipped.at("leased") == keys ? 0 : kExitNo;
}

int run_import(aspen::PluginCommand& command) {
  Cli cli(command, "import data from another system");
  Arguments given;
  given.write.timeout = command.timeout;
  cli.command("etcd", "import the keys of a JSON dump",
              [&] { return import_dump(command, given, cli.json()); })
      .footer(kHelp)
      .rest("FILE", given.files, "the dump, its pages in order, or - for standard input")
      .required()
      .option("--prefix", "P", given.write.prefix, "put this before every key")
      .duration("--lease-ttl", given.write.lease_ttl,
                "import keys that have a lease, and let them expire after this")
      .flag("--overwrite", given.write.overwrite, "replace keys that exist with another value")
      .count("--revision", given.revision, "the --rev with which the pages were read");
  return cli.run();
}

struct Stateless {};

}  // namespace
}  // namespace layers::etcd

ASPEN_PLUGIN(aspen::Plugin<layers::etcd::Stateless>("import", "1.0.0", "import data from etcd")
                 .command("import", layers::etcd::run_import, "import data from etcd"))
