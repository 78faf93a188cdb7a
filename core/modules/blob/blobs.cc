#include "core/modules/blob/blobs.h"

#include "core/module/usage.h"
#include "core/modules/blob/archive.h"
#include "core/modules/blob/custody.h"
#include "core/modules/blob/file_store.h"
#include "core/modules/blob/open_readers.h"
#include "core/modules/blob/outside.h"
#include "core/modules/blob/reader.h"
#include "core/modules/blob/server.h"
#include "core/modules/blob/writer.h"
#include "core/modules/channel/channels.h"
#include "core/modules/channel/pattern.h"
#include "core/net/limits.h"

namespace aspen::blob {
namespace {

Info info_of(const Entry& entry) {
  Info info{entry.digest, entry.size, entry.replicas, {entry.holders.begin(), entry.holders.end()}};
  for (const Pin& pin : entry.pins) {
    info.pins.push_back(pin.name);
    info.pin_expiries.push_back(std::to_string((pin.expires + kMillisecond - 1) / kMillisecond));
    if (pin.expires == 0) info.permanent_pins.push_back(pin.name);
  }
  info.location = entry.location;
  if (is_object(entry.location)) info.holders.clear();  // they only read it
  if (!entry.coding || !entry.coding->wanted) return info;
  info.code = entry.coding->code.text();
  for (const std::optional<NodeId>& holder : entry.coding->holders) {
    if (holder) info.shard_holders.push_back(*holder);
  }
  return info;
}

Result<std::optional<ErasureCode>> code_of(const std::string& text, uint32_t replicas) {
  if (text.empty()) return std::nullopt;
  if (replicas != 0) return fail(Code::INVALID_ARGUMENT, "a blob has either a code or replicas; give one");
  return ErasureCode::parse(text);
}

std::unexpected<Error> closed_handle(const char* what) {
  return fail(Code::INVALID_ARGUMENT, "the blob {} is closed", what);
}

std::unexpected<Error> too_many_handles(const char* what, size_t limit) {
  return fail(Code::LIMIT_EXCEEDED, "this node has {} open blob {}s, which is the limit; close some", limit,
              what);
}

class BlobModule final : public Blobs {
 public:
  BlobModule(const module::Context& context, mesh::Mesh& mesh, channel::Channels& channels, rpc::Rpc& rpc,
             fitness::Fitness& fitness, size_t chunk_bytes, QuotasOver quotas_over)
      : parts_(context, rpc, fitness, chunk_bytes),
        channels_(channels),
        keeper_(parts_, mesh),
        server_(parts_, keeper_, collector_, std::move(quotas_over)),
        small_puts_(context.executor, "blob puts", {.count = kPutsMax}),
        large_puts_(context.executor, "blob puts", {.bytes = kPutBytesMax, .count = kPutsMax}),
        outside_lane_(context.disk->open_lane()) {}

  std::vector<net::Subprotocol> subprotocols() override {
    net::Subprotocol blob{.id = module::kBlob, .version_max = kDomainsVersion};
    blob.required_roles = crypto::kRoleClient;
    if (is_member()) blob.on_stream = [this](net::Stream& stream) { server_.accept(stream); };
    return {blob};
  }

  rt::Task<Result<>> start(rt::Cx& cx) override {
    tasks_.spawn("blob readers", [this](rt::Cx& task) { return open_readers_.run(task); });
    if (!is_member()) co_return Result<>();
    // A full disk must not keep the store from opening. Whoever needs the files tries again.
    (void)co_await parts_.files.load(cx);
    tasks_.spawn("blob keeper", [this](rt::Cx& task) { return keeper_.run(task); });
    tasks_.spawn("blob collector", [this](rt::Cx& task) { return collector_.run(task); });
    tasks_.spawn("blob objects", [this](rt::Cx& task) { return objects_.run(task); });
    tasks_.spawn("blob scrub", [this](rt::Cx& task) { return keeper_.scrub(task); });
    co_return Result<>();
  }

  rt::Task<Result<>> stop(rt::Cx& /*cx*/) override {
    tasks_.cancel();
    while (!writers_.empty()) close_writer(writers_.begin()->first);
    readers_.clear();
    co_return Result<>();
  }

  void on_liveness(net::Connection& connection) override {
    if (connection.liveness() == net::Liveness::answering) parts_.members.on_answering(connection.peer());
  }
  void on_connected(net::Connection& connection) override { parts_.members.on_connected(connection.peer()); }

  module::Counters status() const override {
    const Totals& totals = parts_.totals;
    module::Counters counters{{"puts_total", totals.puts},
                              {"written_bytes_total", totals.written_bytes},
                              {"read_bytes_total", totals.read_bytes},
                              {"cache_bytes", parts_.cache.bytes()},
                              {"cache_hits_total", totals.cache_hits},
                              {"damaged_chunks_total", totals.damaged_chunks}};
    if (!is_member()) return counters;
    counters.insert({{"files", parts_.files.all().size()},
                     {"used_bytes", parts_.files.used_bytes()},
                     {"capacity_bytes", parts_.files.capacity_bytes()},
                     {"served_bytes_total", totals.served_bytes},
                     {"repaired_chunks_total", totals.repaired_chunks},
                     {"fetched_chunks_total", totals.fetched_chunks},
                     {"dropped_copies_total", totals.dropped_copies},
                     {"collected_total", totals.collected},
                     {"maintenance_failing", keeper_.failing()}});
    module::note_use(counters, "blob_space", counters["used_bytes"], counters["capacity_bytes"]);
    counters.insert(keeper_.limit_use().begin(), keeper_.limit_use().end());
    return counters;
  }

  rt::Task<Result<Shortage>> await_shortage(rt::Cx& cx) override { return collector_.await_shortage(cx); }

  module::Custodian* custodian() override { return &custody_; }
  rt::Task<Result<>> back_up(rt::Cx& cx, module::Backup& backup) override {
    return save_blobs(cx, parts_, backup);
  }
  rt::Task<Result<>> restore(rt::Cx& cx, const module::BackupSource& source) override {
    return restore_blobs(cx, parts_, source);
  }

  rt::Task<Result<Info>> put(rt::Cx& cx, Bytes data, PutOptions options) override {
    if (data.size() > kCallBytesMax) {
      co_return fail(Code::LIMIT_EXCEEDED, "the blob is {} bytes; at most {} in one put: use a writer",
                     data.size(), kCallBytesMax);
    }
    ASPEN_CO_CHECK(check_channel(options.channel));
    ASPEN_CO_TRY(const std::optional<ErasureCode> code, co_await prepare_code(cx, options));
    rt::Window& puts = data.size() > limits::kSmallMessageBytes ? large_puts_ : small_puts_;
    ASPEN_CO_TRY(const auto permit,
                 co_await puts.enter(cx, std::min(data.size(), kWindowChunks * kChunkBytes)));
    const auto shared = std::make_shared<const Bytes>(std::move(data));
    Applied applied = Applied::NO;
    for (Retries retries(cx);;) {
      const size_t full = parts_.members.count_full();
      Result<Entry> entry = co_await upload(cx, shared, options);
      if (entry && ASPEN_BUGGIFY("blob-put-reply-lost"))
        entry = fail(Code::CONNECTION_LOST, "the reply was lost");
      if (entry) co_return co_await complete(cx, *entry, code, options.channel);
      applied = std::max(applied, entry.error().applied);
      // The failure domains may have led it to the only members that are full.
      if (lacks_space(entry.error()) && parts_.members.domains().any_shared() &&
          parts_.members.count_full() > full)
        continue;
      Result<> again = co_await retries.after(cx, entry.error());
      if (!again) co_return std::unexpected(Error(again.error().code, applied, again.error().message));
    }
  }

  rt::Task<Result<Bytes>> get(rt::Cx& cx, std::string digest, uint64_t offset, uint64_t length) override {
    ASPEN_CO_TRY(const auto reader, co_await open_readers_.open(cx, std::move(digest)));
    co_return co_await read_from(cx, reader, offset, length, false);
  }

  rt::Task<Result<uint64_t>> create(rt::Cx& cx, PutOptions options) override {
    ASPEN_CO_CHECK(check_channel(options.channel));
    ASPEN_CO_TRY(const std::optional<ErasureCode> code, co_await prepare_code(cx, options));
    for (Retries retries(cx); writers_.size() < kWritersMax;) {
      const auto writer = co_await Writer::open(cx, parts_, options);
      if (!writer) {
        ASPEN_CO_CHECK(co_await retries.after(cx, writer.error()));
      } else if (writers_.size() < kWritersMax) {
        writers_[++last_handle_] = {*writer, options.channel, code};
        co_return last_handle_;
      }
    }
    co_return too_many_handles("writer", kWritersMax);
  }

  module::Ordered<> write(uint64_t id, Bytes data) override {
    const auto found = writers_.find(id);
    if (found == writers_.end()) return module::ready<void>(closed_handle("writer"));
    const std::shared_ptr<Writer> writer = found->second.writer;
    const uint64_t size = writer->append(std::make_shared<const Bytes>(std::move(data)));
    // The data is queued already, so a write that is refused without running has to fail the blob.
    const auto refuse = [writer](Writer*) {
      writer->abort({Code::OVERLOADED, "an earlier write was refused"});
    };
    return [size, pending = std::unique_ptr<Writer, std::function<void(Writer*)>>(writer.get(), refuse)](
               rt::Cx& cx) mutable { return pending.release()->flush(cx, size); };
  }

  module::Ordered<Info> finish(uint64_t id) override {
    const auto found = writers_.find(id);
    if (found == writers_.end()) return module::ready<Info>(closed_handle("writer"));
    found->second.writer->seal();
    return [this, open = found->second](rt::Cx& cx) -> rt::Task<Result<Info>> {
      ASPEN_CO_TRY(const Entry entry, co_await open.writer->finish(cx));
      co_return co_await complete(cx, entry, open.code, open.channel);
    };
  }

  void close_writer(uint64_t id) override {
    if (const auto open = writers_.extract(id)) open.mapped().writer->abort(closed_handle("writer").error());
  }

  rt::Task<Result<uint64_t>> open(rt::Cx& cx, std::string digest) override {
    ASPEN_CO_TRY(auto reader, co_await open_readers_.open(cx, std::move(digest)));
    if (readers_.size() >= kReadersMax) co_return too_many_handles("reader", kReadersMax);
    readers_[++last_handle_] = std::move(reader);
    co_return last_handle_;
  }

  rt::Task<Result<Info>> describe(rt::Cx& /*cx*/, uint64_t id) override {
    if (!readers_.contains(id)) co_return closed_handle("reader");
    co_return info_of(readers_[id]->entry());
  }

  rt::Task<Result<Bytes>> read(rt::Cx& cx, uint64_t id, uint64_t offset, uint64_t length) override {
    if (!readers_.contains(id)) co_return closed_handle("reader");
    co_return co_await read_from(cx, readers_[id], offset, length, true);
  }

  void close_reader(uint64_t id) override { readers_.erase(id); }

  rt::Task<Result<Info>> stat(rt::Cx& cx, std::string digest) override {
    ASPEN_CO_TRY(digest, parse_digest(std::move(digest)));
    co_return co_await ask_info(cx, Lookup{digest});
  }

  rt::Task<Result<std::vector<Info>>> list(rt::Cx& cx, std::string after) override {
    if (!after.empty()) {
      ASPEN_CO_TRY(after, parse_digest(std::move(after)));
    }
    ASPEN_CO_TRY(Page page, co_await parts_.members.ask<Page>(cx, ListBlobs{after}));
    for (size_t i = 0; page.codings && i < std::min(page.codings->size(), page.entries.size()); ++i) {
      if (const std::optional<Coding>& coding = (*page.codings)[i]) page.entries[i].coding = *coding;
    }
    std::vector<Info> infos;
    for (const Entry& entry : page.entries) infos.push_back(info_of(entry));
    co_return infos;
  }

  rt::Task<Result<Info>> pin(rt::Cx& cx, std::string digest, std::string name, DurationNs ttl) override {
    return set_pin(cx, {std::move(digest), std::move(name), ttl});
  }
  rt::Task<Result<Info>> unpin(rt::Cx& cx, std::string digest, std::string name) override {
    return set_pin(cx, {std::move(digest), std::move(name), 0, true});
  }

  rt::Task<Result<Info>> convert(rt::Cx& cx, std::string digest, ConvertOptions options) override {
    ASPEN_CO_TRY(digest, parse_digest(std::move(digest)));
    ASPEN_CO_TRY(const std::optional<ErasureCode> code, code_of(options.code, options.replicas));
    if (options.replicas > kReplicasMax)
      co_return fail(Code::INVALID_ARGUMENT, "{} replicas were asked for; at most {}", options.replicas,
                     kReplicasMax);
    if (options.outside.empty()) co_return co_await ask_info(cx, Convert{digest, code, options.replicas});
    if (code || options.replicas != 0)
      co_return fail(Code::INVALID_ARGUMENT,
                     "a blob in outside storage has no replicas and no code; give one form");
    ASPEN_CO_CHECK(module::check_name("store name", options.outside));
    co_return co_await ask_info(cx, MoveOutside{digest, options.outside});
  }

  rt::Task<Result<Collected>> collect(rt::Cx& cx, DurationNs grace) override {
    ASPEN_CO_TRY(const Freed freed,
                 co_await parts_.members.ask<Freed>(cx, Collect{std::min(grace, kTtlMax)}));
    co_return Collected{freed.blobs, freed.bytes};
  }

  rt::Task<Result<Info>> link(rt::Cx& cx, std::string location, PutOptions options) override {
    if (options.replicas != 0 || !options.code.empty())
      co_return fail(Code::INVALID_ARGUMENT, "a linked blob has no replicas and no code; put it instead");
    ASPEN_CO_CHECK(store_of(location));
    ASPEN_CO_CHECK(check_channel(options.channel));
    ASPEN_CO_TRY(const std::string pin, authorize_pin(ticket(), options.pin, options.ttl));
    ASPEN_CO_TRY(const Found found,
                 co_await parts_.members.ask<Found>(cx, LinkOutside{location, pin, options.ttl}));
    co_return co_await announce(cx, found.entry, options.channel);
  }

  rt::Task<Result<uint64_t>> serve_files(rt::Cx& cx, std::string store, std::string directory) override {
    if (store.contains(':')) co_return fail(Code::INVALID_ARGUMENT, "a store's name cannot contain a colon");
    if (services_.size() >= kFileServicesMax) co_return too_many_handles("store", kFileServicesMax);
    ASPEN_CO_TRY(const std::shared_ptr<journal::Directory> folder,
                 parts_.context.disk->open_folder(directory));
    ASPEN_CO_TRY(const uint64_t service,
                 co_await parts_.rpc.serve(cx, store, {"read", "write", "stat", "delete"}, {}));
    services_.insert(service);
    parts_.context.background.spawn("blob store", [this, service, folder](rt::Cx& task) {
      return serve_directory(task, parts_, *outside_lane_, service, folder);
    });
    co_return service;
  }

  void close_files(uint64_t service) override {
    if (services_.erase(service) > 0) parts_.rpc.close_service(service);
  }

  rt::Task<Result<>> configure(rt::Cx& /*cx*/, Settings settings) override {
    if (settings.capacity_bytes > 0) parts_.files.set_capacity(settings.capacity_bytes);
    if (settings.cache_bytes > 0) parts_.cache.set_bytes_max(settings.cache_bytes);
    if (settings.repair_after > 0) keeper_.set_repair_after(std::min(settings.repair_after, kTtlMax));
    if (settings.upload_idle > 0) server_.set_upload_idle(settings.upload_idle);
    keeper_.wake();
    co_return Result<>();
  }

 private:
  struct OpenWriter {
    std::shared_ptr<Writer> writer;
    std::string channel;
    std::optional<ErasureCode> code;
  };

  bool is_member() const { return parts_.context.disk->has_home(); }
  const crypto::Membership& ticket() const { return parts_.context.identity.membership; }

  Result<> check_channel(const std::string& name) const {
    if (name.empty()) return {};
    ASPEN_CHECK(channel::check_channel(name));
    return module::authorize(ticket(), module::Action::publish, name);
  }

  rt::Task<Result<Entry>> upload(rt::Cx& cx, std::shared_ptr<const Bytes> data, const PutOptions& options) {
    ASPEN_CO_TRY(const auto writer, co_await Writer::open(cx, parts_, options));
    writer->append(std::move(data));
    co_return co_await writer->finish(cx);
  }

  // A coded blob is uploaded as full copies, which sets `options.replicas`, and is then converted.
  rt::Task<Result<std::optional<ErasureCode>>> prepare_code(rt::Cx& cx, PutOptions& options) {
    ASPEN_CO_TRY(const std::optional<ErasureCode> code, code_of(options.code, options.replicas));
    if (!code) co_return code;
    Result<Done> fits = co_await parts_.members.ask<Done>(cx, CheckCode{*code});
    if (!fits) co_return std::unexpected(Error(fits.error().code, Applied::NO, fits.error().message));
    options.replicas = code->replicas();
    co_return code;
  }

  rt::Task<Result<Info>> complete(rt::Cx& cx, Entry entry, std::optional<ErasureCode> code,
                                  std::string channel) {
    if (code) {
      Result<Found> found = co_await parts_.members.ask<Found>(cx, Convert{entry.digest, code, 0, true});
      if (!found) {
        co_return std::unexpected(
            Error(found.error().code, Applied::MAYBE,
                  fmt::format("blob {} is stored and pinned, but its shards are not complete: {}",
                              entry.digest, found.error().message)));
      }
      entry = std::move(found->entry);
    }
    co_return co_await announce(cx, entry, channel);
  }

  rt::Task<Result<Info>> announce(rt::Cx& cx, const Entry& entry, const std::string& name) {
    if (name.empty()) co_return info_of(entry);
    module::Ordered<> publish = channels_.publish(name, {entry.digest});
    const Result<> published = co_await publish(cx);
    if (published) co_return info_of(entry);
    co_return std::unexpected(Error(
        published.error().code, Applied::MAYBE,
        fmt::format("blob {} is stored, but not published: {}", entry.digest, published.error().message)));
  }

  rt::Task<Result<Bytes>> read_from(rt::Cx& cx, std::shared_ptr<Reader> reader, uint64_t offset,
                                    uint64_t length, bool fetch_beyond) {
    ASPEN_CO_TRY(Bytes bytes, co_await reader->read(cx, offset, length, fetch_beyond));
    if (is_member() && !bytes.empty())
      keeper_.on_read(reader->entry(),
                      static_cast<double>(bytes.size()) / static_cast<double>(reader->entry().size));
    co_return bytes;
  }

  rt::Task<Result<Info>> ask_info(rt::Cx& cx, Request request) {
    ASPEN_CO_TRY(const Found found, co_await parts_.members.ask<Found>(cx, std::move(request)));
    co_return info_of(found.entry);
  }

  rt::Task<Result<Info>> set_pin(rt::Cx& cx, SetPin request) {
    ASPEN_CO_TRY(request.digest, parse_digest(request.digest));
    ASPEN_CO_TRY(request.pin, request.remove ? authorize_unpin(ticket(), request.pin)
                                             : authorize_pin(ticket(), request.pin, request.ttl));
    co_return co_await ask_info(cx, std::move(request));
  }

  Parts parts_;
  channel::Channels& channels_;
  Keeper keeper_;
  Collector collector_{parts_, keeper_};
  OpenReaders open_readers_{parts_};
  Server server_;
  ObjectSweeper objects_{parts_, keeper_};
  Custody custody_{parts_, keeper_, objects_};
  rt::Window small_puts_;
  rt::Window large_puts_;
  std::unique_ptr<rt::Lane> outside_lane_;
  module::TaskSet tasks_{parts_.context.background, "the node is closing"};
  std::map<uint64_t, OpenWriter> writers_;
  std::map<uint64_t, std::shared_ptr<Reader>> readers_;
  std::set<uint64_t> services_;
  uint64_t last_handle_ = 0;
};

}  // namespace

std::unique_ptr<Blobs> Blobs::make(const module::Context& context, mesh::Mesh& mesh,
                                   channel::Channels& channels, rpc::Rpc& rpc, fitness::Fitness& fitness,
                                   size_t chunk_bytes, QuotasOver quotas_over) {
  return std::make_unique<BlobModule>(context, mesh, channels, rpc, fitness,
                                      chunk_bytes > 0 ? chunk_bytes : kChunkBytes, std::move(quotas_over));
}

}  // namespace aspen::blob
