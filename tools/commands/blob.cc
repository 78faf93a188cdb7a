// aspen blob: put, get, list, pin, unpin, convert, gc, link, serve.
#include <sys/stat.h>
#include <unistd.h>

#include <cstring>

#include "tools/support/mesh_client.h"
#include "tools/support/progress.h"
#include "tools/support/streams.h"

namespace aspen::tools {
namespace {

constexpr size_t kBlobPartBytes = 1u << 20;
constexpr uint64_t kConversionNsPerByte = 250;  // 4 MB/s, which is slow for any disk and network

struct BlobArguments {
  std::string digest;
  std::string path = "-";
  std::string store;
  std::string pin;
  std::string channel;
  std::string code;
  uint32_t replicas = 0;
  int64_t ttl_ns = 0;
  int64_t grace_ns = 0;
  uint64_t offset = 0;
  uint64_t length = UINT64_MAX;
  std::optional<bool> progress;

  bool shows_progress() const { return progress.value_or(is_terminal(stderr)); }
};

using BlobFile = std::unique_ptr<std::FILE, int (*)(std::FILE*)>;

std::unexpected<Failure> blob_file_failure(const char* what, const std::string& path) {
  return fail_hint(ASPEN_IO, fmt::format("cannot {} {}: {}", what, display(path, 0), std::strerror(errno)),
                   "check the path, its permissions and the free space");
}

template <typename Function, typename... Arguments>
Result<Op> blob_call(MeshClient& client, Kind kind, Function function, Arguments... arguments) {
  return client.run(kind, function, client.options(aspen_blob_options_init), arguments...);
}

// A call on a handle, with the whole --timeout.
template <typename Function, typename Handle, typename... Arguments>
Result<Op> blob_step(MeshClient& client, Kind kind, Function function, Handle* handle,
                     Arguments... arguments) {
  if (client.interrupted()) return fail(ASPEN_CANCELLED, "interrupted");
  client.restart_deadline();
  return blob_call(
      client, kind, [&](aspen_node_t*, auto... rest) { return function(handle, rest...); }, arguments...);
}

aspen_blob_put_options_t blob_put_options(const MeshClient& client, const BlobArguments& arguments) {
  aspen_blob_put_options_t options = client.options(aspen_blob_put_options_init);
  options.replicas = arguments.replicas;
  options.pin = arguments.pin.c_str();
  options.ttl_ns = arguments.ttl_ns;
  options.channel = arguments.channel.c_str();
  options.code = arguments.code.c_str();
  return options;
}

Json blob_json(const aspen_blob_info_t& info) {
  return {{"digest", info.digest},
          {"size", info.size},
          {"replicas", info.replicas},
          {"holders", texts(info.holders, info.holders_count)},
          {"pins", texts(info.pins, info.pins_count)},
          {"location", *info.location != '\0' ? Json(info.location) : Json()},
          {"code", *info.code != '\0' ? Json(info.code) : Json()},
          {"shard_holders", texts(info.shard_holders, info.shard_holders_count)}};
}

// A conversion is one step that reads the whole blob.
void allow_conversion(MeshClient& client, const Common& common, uint64_t size) {
  const auto more = static_cast<int64_t>(size * kConversionNsPerByte);
  client.restart_deadline(std::min(common.timeout_ns, INT64_MAX / 2) + more);
}

void print_blob_rows(Format format, Json rows) {
  for (Json& row : rows) {
    if (format == Format::JSON) break;
    row["size"] = human_bytes(row["size"].get<uint64_t>());
    row["copies"] =
        row["holders"].empty() && row["location"].is_string() ? row["location"] : Json(row["holders"].size());
    if (!row["code"].is_string()) continue;
    const size_t whole = row["holders"].size();  // while the cluster is too small for the code
    row["copies"] = fmt::format("{}{} shards of {}", whole > 0 ? fmt::format("{}, and ", whole) : "",
                                row["shard_holders"].size(), row["code"].get<std::string>());
  }
  print_rows(format, "blobs", rows, {"digest", "size", "copies", "pins"});
}

int print_blob_digest(Format format, const Op& op) {
  const aspen_blob_info_t& info = *aspen_op_blob_info(op.get());
  format == Format::JSON ? print_json(blob_json(info)) : fmt::print("{}\n", info.digest);
  return kExitOk;
}

Result<int> blob_put(const Common& common, const BlobArguments& arguments) {
  const BlobFile file(arguments.path == "-" ? nullptr : std::fopen(arguments.path.c_str(), "rbe"),
                      std::fclose);
  if (arguments.path != "-" && !file) return blob_file_failure("open", arguments.path);
  const int input = file ? fileno(file.get()) : STDIN_FILENO;
  struct stat about{};
  std::optional<uint64_t> size;
  if (fstat(input, &about) == 0 && S_ISREG(about.st_mode)) size = about.st_size;
  if (const size_t limit = aspen_limit_get(ASPEN_LIMIT_BLOB_BYTES); size.value_or(0) > limit)
    return fail(ASPEN_LIMIT_EXCEEDED, "the file is {} bytes; a blob is at most {}: split it", *size, limit);
  MeshClient client(common);
  TOOLS_TRY(const Op created,
            client.run(Kind::WRITE, aspen_blob_create, blob_put_options(client, arguments)));
  const auto writer = owned(aspen_op_take_blob_writer(created.get()), aspen_blob_writer_free);
  uint64_t written = 0;
  for (Progress progress(arguments.shows_progress(), size);;) {
    TOOLS_TRY(const std::string part, client.read_input(input, file ? arguments.path : "", kBlobPartBytes));
    if (part.empty()) break;
    TOOLS_CHECK(
        blob_step(client, Kind::WRITE, aspen_blob_writer_write, writer.get(), part.data(), part.size()));
    progress.add(part.size());
    written += part.size();
  }
  if (client.interrupted()) return fail(ASPEN_CANCELLED, "interrupted");
  allow_conversion(client, common, arguments.code.empty() ? 0 : written);
  const auto finish = [&](aspen_node_t*, auto... rest) {
    return aspen_blob_writer_finish(writer.get(), rest...);
  };
  TOOLS_TRY(const Op finished, blob_call(client, Kind::WRITE, finish));
  return print_blob_digest(common.format, finished);
}

Result<> copy_blob(MeshClient& client, aspen_blob_reader_t* reader, const BlobArguments& arguments,
                   uint64_t size, std::FILE* out) {
  const uint64_t start = std::min(arguments.offset, size);
  const uint64_t end = start + std::min(arguments.length, size - start);
  Progress progress(arguments.shows_progress() && !is_terminal(out), end - start);
  for (uint64_t at = start; at < end;) {
    const uint64_t length = std::min(kBlobPartBytes - at % kBlobPartBytes, end - at);
    TOOLS_TRY(const Op op, blob_step(client, Kind::READ, aspen_blob_reader_read, reader, at, length));
    size_t got = 0;
    const auto* data = reinterpret_cast<const char*>(aspen_op_reply(op.get(), &got));
    if (out == stdout && is_terminal(out)) {
      print_reply({data, got}, false);
    } else if (std::fwrite(data, 1, got, out) != got) {
      return out == stdout ? flush_answer() : blob_file_failure("write", arguments.path);
    }
    at += got;
    progress.add(got);
  }
  if (out == stdout) return flush_answer();
  return std::fflush(out) == 0 ? Result<>() : blob_file_failure("write", arguments.path);
}

Result<int> blob_get(const Common& common, const BlobArguments& arguments) {
  MeshClient client(common);
  Result<Op> opened = blob_call(client, Kind::READ, aspen_blob_open, arguments.digest.c_str());
  if (!opened) opened.error().needed = false;
  if (!opened) return std::unexpected(opened.error());
  const auto reader = owned(aspen_op_take_blob_reader(opened->get()), aspen_blob_reader_free);
  TOOLS_TRY(const Op described, blob_step(client, Kind::READ, aspen_blob_reader_info, reader.get()));
  const aspen_blob_info_t& info = *aspen_op_blob_info(described.get());
  if (arguments.path == "-") {
    TOOLS_CHECK(copy_blob(client, reader.get(), arguments, info.size, stdout));
    return kExitOk;
  }
  // A failure must not leave a short file under the name. A device, a pipe or a link is written in place.
  struct stat about{};
  const bool in_place = lstat(arguments.path.c_str(), &about) == 0 && !S_ISREG(about.st_mode);
  const std::string target = in_place ? arguments.path : fmt::format("{}.{}.part", arguments.path, getpid());
  const BlobFile file(std::fopen(target.c_str(), in_place ? "wbe" : "wbxe"), std::fclose);
  if (!file) return blob_file_failure("create", arguments.path);
  if (S_ISREG(about.st_mode)) fchmod(fileno(file.get()), about.st_mode & 0777);
  Result<> copied = copy_blob(client, reader.get(), arguments, info.size, file.get());
  if (copied && !in_place && std::rename(target.c_str(), arguments.path.c_str()) != 0)
    copied = blob_file_failure("replace", arguments.path);
  if (!copied && !in_place) std::remove(target.c_str());
  TOOLS_CHECK(copied);
  if (common.format == Format::JSON) print_json(blob_json(info));
  return kExitOk;
}

Result<int> blob_list(const Common& common, const BlobArguments& arguments) {
  MeshClient client(common);
  Json rows = Json::array();
  if (!arguments.digest.empty()) {
    TOOLS_TRY(const Op op, blob_call(client, Kind::READ, aspen_blob_stat, arguments.digest.c_str()));
    rows.push_back(blob_json(*aspen_op_blob_info(op.get())));
  }
  for (std::string after; arguments.digest.empty(); client.restart_deadline()) {
    TOOLS_TRY(const Op op, blob_call(client, Kind::READ, aspen_blob_list, after.c_str()));
    const auto page = records(aspen_op_blob_info_list, op);
    if (page.empty()) break;
    for (const aspen_blob_info_t* info : page) rows.push_back(blob_json(*info));
    after = page.back()->digest;
  }
  print_blob_rows(common.format, std::move(rows));
  return kExitOk;
}

Result<int> blob_convert(const Common& common, const BlobArguments& arguments) {
  if (arguments.code.empty() && arguments.replicas == 0 && arguments.store.empty())
    return fail_hint(kUsage, "the new form is missing", "give --code K+M, --replicas N or --outside STORE");
  MeshClient client(common);
  const char* digest = arguments.digest.c_str();
  TOOLS_TRY(const Op before, blob_call(client, Kind::READ, aspen_blob_stat, digest));
  allow_conversion(client, common, aspen_op_blob_info(before.get())->size);
  aspen_blob_convert_options_t options = client.options(aspen_blob_convert_options_init);
  options.outside = arguments.store.c_str();
  options.code = arguments.code.c_str();
  options.replicas = arguments.replicas;
  TOOLS_TRY(const Op op, client.run(Kind::WRITE, aspen_blob_convert, options, digest));
  const Json row = blob_json(*aspen_op_blob_info(op.get()));
  common.format == Format::JSON ? print_json(row) : print_blob_rows(common.format, Json::array({row}));
  return kExitOk;
}

template <bool kRemove>
Result<int> blob_pin(const Common& common, const BlobArguments& arguments) {
  MeshClient client(common);
  aspen_blob_pin_options_t options = client.options(aspen_blob_pin_options_init);
  options.ttl_ns = arguments.ttl_ns;
  const char* digest = arguments.digest.c_str();
  TOOLS_TRY(const Op op,
            kRemove ? blob_call(client, Kind::WRITE, aspen_blob_unpin, digest, arguments.pin.c_str())
                    : client.run(Kind::WRITE, aspen_blob_pin, options, digest, arguments.pin.c_str()));
  const Json row = blob_json(*aspen_op_blob_info(op.get()));
  common.format == Format::JSON ? print_json(row)
                                : print_rows(common.format, "", Json::array({row}), {"digest", "pins"});
  return kExitOk;
}

Result<int> blob_gc(const Common& common, const BlobArguments& arguments) {
  MeshClient client(common);
  aspen_blob_collect_options_t options = client.options(aspen_blob_collect_options_init);
  options.grace_ns = arguments.grace_ns;
  TOOLS_TRY(const Op op, client.run(Kind::WRITE, aspen_blob_collect, options));
  const aspen_blobs_collected_t& freed = *aspen_op_blobs_collected(op.get());
  common.format == Format::JSON ? print_json({{"blobs", freed.blobs}, {"bytes", freed.bytes}})
                                : fmt::print("{} deleted, {}\n", freed.blobs, human_bytes(freed.bytes));
  return kExitOk;
}

Result<int> blob_link(const Common& common, const BlobArguments& arguments) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, client.run(Kind::WRITE, aspen_blob_link, blob_put_options(client, arguments),
                                    arguments.store.c_str()));
  return print_blob_digest(common.format, op);
}

Result<int> blob_serve(const Common& common, const BlobArguments& arguments) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, blob_call(client, Kind::READ, aspen_blob_serve_files, arguments.store.c_str(),
                                   arguments.path.c_str()));
  const auto files = owned(aspen_op_take_blob_files(op.get()), aspen_blob_files_free);
  common.format == Format::JSON ? print_json({{"store", arguments.store}})
                                : print_reply("serving " + arguments.store, true);
  TOOLS_CHECK(client.wait_for_signal());
  return kExitOk;
}

// The usual advice for these codes is about the store.
Result<int> with_blob_hint(Result<int> result) {
  if (result) return result;
  Failure& failure = result.error();
  if (failure.code == ASPEN_CORRUPT)
    failure.hint = "`aspen blob list -o json` shows each blob's holders and pins; see docs/guides/blobs.md";
  if (failure.is_only(ASPEN_DEADLINE_EXCEEDED))
    failure.hint = "see `aspen status`; --timeout allows more time";
  return result;
}

}  // namespace

void add_blob(Program& program) {
  CLI::App* group = program.group(
      "blob", "store and fetch large files",
      "A blob is named by its BLAKE3 digest, and is kept while it has a pin (docs/guides/blobs.md).");
  auto arguments = std::make_shared<BlobArguments>();
  const auto add = [&](const char* name, const char* description, decltype(&blob_put) run,
                       const char* examples) {
    CLI::App* command = program.command(
        group, name, description, fmt::format("Examples:\n  {}", examples),
        [&program, arguments, run] { return with_blob_hint(run(program.common(), *arguments)); });
    program.add_network(command, "for each step");
    return command;
  };
  const auto word = [](CLI::App* command, const char* name, std::string& value, const char* description) {
    return command->add_option(name, value, description)->option_text(" ");
  };
  CLI::App* put = add("put", "store a file and print its digest", blob_put,
                      "aspen blob put model.bin\n  tar -c logs | aspen blob put --pin logs/monday --ttl 7d");
  word(put, "FILE", arguments->path, "default: standard input");

  CLI::App* get =
      add("get", "write a blob's verified bytes", blob_get,
          "aspen blob get DIGEST model.bin\n  aspen blob get DIGEST --offset 1GiB --length 4KiB | xxd");
  CLI::App* list = add("list", "show all blobs, or one", blob_list, "aspen blob list");
  CLI::App* pin = add("pin", "keep a blob", blob_pin<false>, "aspen blob pin DIGEST release/1.2");
  CLI::App* unpin = add("unpin", "remove a pin", blob_pin<true>, "aspen blob unpin DIGEST");
  CLI::App* convert =
      add("convert", "change a blob to an erasure code, full copies or outside storage", blob_convert,
          "aspen blob convert DIGEST --code 4+2\n  aspen blob convert DIGEST --replicas 3");
  for (CLI::App* command : {put, convert}) {
    command
        ->add_option(
            "--replicas", arguments->replicas,
            command == put ? "copies; default: 3, or all members of a smaller cluster" : "full copies")
        ->option_text("N")
        ->transform(Program::whole_number());
    command->add_option("--code", arguments->code, "an erasure code such as 4+2, instead of copies")
        ->option_text("K+M")
        ->excludes("--replicas");
  }
  convert->add_option("--outside", arguments->store, "the outside storage that replaces all copies")
      ->option_text("STORE")
      ->excludes("--replicas", "--code");
  for (CLI::App* command : {get, list, pin, unpin, convert})
    word(command, "DIGEST", arguments->digest, "64 hex digits")->required(command != list);
  for (CLI::App* command : {pin, unpin})
    word(command, "NAME", arguments->pin, "of the pin; default: default");
  word(get, "FILE", arguments->path, "replaced once the blob is complete; default: standard output");
  for (CLI::Option* size : {get->add_option("--offset", arguments->offset, "the first byte; default: 0"),
                            get->add_option("--length", arguments->length, "default: all the rest")}) {
    size->option_text("SIZE")->transform(Program::byte_size());
  }
  for (CLI::App* command : {put, get}) {
    command->add_flag_callback(
        "--progress", [arguments] { arguments->progress = true; },
        "show a progress bar; default: if standard error is a terminal");
    command->add_flag_callback(
        "--no-progress", [arguments] { arguments->progress = false; }, "never show it");
  }

  CLI::App* gc = add("gc", "delete the blobs that have no pin", blob_gc, "aspen blob gc --grace 1h");
  Program::add_time(gc, "--grace", arguments->grace_ns, "spare blobs that had a pin within this time");

  CLI::App* link = add("link", "add a blob that stays in outside storage", blob_link,
                       "aspen blob link archive:2025/scan.tif");
  word(link, "LOCATION", arguments->store, "STORE:PATH")->required();
  for (CLI::App* command : {put, link}) {
    command->add_option("--pin", arguments->pin, "the pin that keeps it; default: default")
        ->option_text("NAME");
    command->add_option("--channel", arguments->channel, "publish the digest here")->option_text("NAME");
  }
  for (CLI::App* command : {put, link, pin})
    Program::add_time(command, "--ttl", arguments->ttl_ns, "of the pin; default: until it is removed");

  CLI::App* serve = add("serve", "provide a directory as outside storage", blob_serve,
                        "aspen blob serve archive /mnt/archive");
  word(serve, "STORE", arguments->store, "the store's name")->required();
  word(serve, "DIR", arguments->path, "its directory, or an s3:// URL")->required();
}

}  // namespace aspen::tools
