#include "core/modules/blob/server.h"

#include "core/crypto/store_name.h"
#include "core/module/peer_table.h"
#include "core/modules/blob/conversion.h"
#include "core/modules/blob/late_pin.h"
#include "core/modules/blob/objects.h"
#include "core/modules/blob/outside.h"
#include "core/modules/blob/reader.h"
#include "core/net/limits.h"

namespace aspen::blob {
namespace {

Result<> authorize_some_read(const crypto::Membership& who) {
  return reads_all_blobs(who) ? Result<>() : who.require_some(crypto::Permission::blob_read);
}

Result<> authorize_upkeep(const crypto::Membership& who) {
  if (who.is_member()) return {};
  return fail(Code::PERMISSION_DENIED, "only members move and delete copies of blobs");
}

// A restore's pin must not be live for an instant, which is long on a member whose clock is behind.
Result<> add_pin(Entry& entry, const std::string& name, DurationNs ttl, WallNs now,
                 const crypto::Membership& who) {
  const bool restores = ttl == kRestoreTtl && who.is_member();
  const bool was_live =
      std::ranges::any_of(entry.pins, [&](const Pin& one) { return one.name == name && one.live(now); });
  ASPEN_CHECK(entry.pin(name, ttl, now, Pinner::of(who)));
  if (restores && !was_live) entry.unpin(name, now);
  return {};
}

}  // namespace

void Server::accept(net::Stream& stream) {
  const net::Connection& connection = stream.connection();
  const Result<std::shared_ptr<Pipe>> pipe = admission_.accept(stream);
  if (!pipe) return stream.reset(pipe.error().code, pipe.error().message);
  const Call call{*pipe, connection.membership(), stream.version()};
  parts_.context.background.spawn("blob request", [this, call](rt::Cx& cx) { return serve(cx, call); });
}

rt::Task<Result<>> Server::serve(rt::Cx& cx, Call call) {
  const Result<> answered = co_await dispatch(cx, call);
  if (!answered) call.pipe->send(codec::encode(Failed{answered.error()}));
  call.pipe->end();
  co_return Result<>();
}

rt::Task<Result<>> Server::dispatch(rt::Cx& cx, const Call& call) {
  ASPEN_CO_TRY(const Bytes frame, co_await call.pipe->next(cx, kAnswerTime));
  ASPEN_CO_TRY(const Request request, codec::decode<Request>(frame, "blob request"));
  const auto well_named = [](const auto& one) {
    if constexpr (requires { one.shard; }) {
      if (!one.shard.valid()) return false;
    }
    if constexpr (requires { one.digest; }) return is_digest(one.digest);
    return true;
  };
  if (!std::visit(well_named, request))
    co_return fail(Code::PROTOCOL, "a blob request has an invalid digest or shard");
  co_return co_await std::visit([&](const auto& one) { return this->answer(cx, call, one); }, request);
}

Entry Server::shown(const Call& call, Entry entry) {
  entry.hide_pins(call.who, parts_.wall_now());
  if (call.version < kLinksVersion || (entry.links && entry.links->size() < 2)) entry.links.reset();
  if (call.version < kCodesVersion) entry.coding.reset();
  if (entry.coding) entry.spell_links();
  entry.keep_holders(parts_.members.all());
  return read_through_members(parts_, std::move(entry));
}

rt::Task<Result<Entry>> Server::readable(rt::Cx& cx, const Call& call, std::string digest) {
  ASPEN_CO_CHECK(authorize_some_read(call.who));
  ASPEN_CO_TRY(std::optional<Entry> entry, co_await parts_.catalog.find(cx, digest, Catalog::From::quorum));
  if (!entry) co_return no_such_blob(digest);
  ASPEN_CO_CHECK(entry->authorize_read(call.who, parts_.wall_now()));
  co_return *std::move(entry);
}

rt::Task<Result<>> Server::answer(rt::Cx& cx, const Call& call, const Lookup& request) {
  ASPEN_CO_TRY(const Entry entry, co_await readable(cx, call, request.digest));
  Layout layout;
  if (request.with_index) {
    ASPEN_CO_TRY(layout, co_await parts_.catalog.layout(cx, entry));
  }
  call.pipe->send(codec::encode(Found{shown(call, entry), std::move(layout.index)}));
  co_return Result<>();
}

rt::Task<Result<>> Server::answer(rt::Cx& cx, const Call& call, const Read& request) {
  return send_range(cx, call, request, request.digest);
}

rt::Task<Result<>> Server::answer(rt::Cx& cx, const Call& call, const ReadShard& request) {
  return send_range(cx, call, {request.digest, request.offset, request.length},
                    request.shard.file(request.digest));
}

rt::Task<Result<Bytes>> Server::read_coded(rt::Cx& cx, Read range) {
  ASPEN_CO_TRY(std::optional<Entry> entry,
               co_await parts_.catalog.find(cx, range.digest, Catalog::From::quorum));
  if (!entry || !entry->coding)
    co_return fail(Code::NOT_FOUND, "node {} has no copy", parts_.self().short_string());
  ASPEN_CO_TRY(const Layout layout, co_await parts_.catalog.layout(cx, *entry));
  if (range.length == 0) co_return Bytes();
  entry->keep_holders(parts_.members.all());
  entry->links.reset();  // the caller's ticket decides about those
  entry->location.clear();
  Reader reader(parts_, *std::move(entry), layout, true);
  const size_t number = range.offset / layout.chunk_bytes;
  if (range.offset >= layout.size) co_return Bytes();
  ASPEN_CO_TRY(const Chunk chunk, co_await reader.chunk(cx, number, number));
  co_return chunk->substr(range.offset - layout.offset(number), range.length);
}

rt::Task<Result<>> Server::send_range(rt::Cx& cx, const Call& call, Read request, std::string file) {
  if (!reads_all_blobs(call.who)) ASPEN_CO_CHECK(co_await readable(cx, call, request.digest));
  ASPEN_CO_CHECK(co_await parts_.files.load(cx));
  if (request.length == 0) parts_.files.note_reader(request.digest);
  rt::Window::Permit permit;
  if (request.length > limits::kSmallMessageBytes) {
    // Beyond its share of memory, the ticket would lose a connection.
    while (!permit || call.pipe->congested()) {
      permit.reset();
      if (call.pipe->congested()) ASPEN_CO_CHECK(co_await cx.sleep(kRetryPause));
      ASPEN_CO_TRY(permit, co_await reading_.enter(cx, request.length));
    }
    if (call.pipe->close_message()) co_return Result<>();  // the caller has given up
  }
  Result<Bytes> bytes = co_await parts_.files.read(cx, file, request.offset, request.length);
  permit.reset();
  if (!bytes && call.version < kCodesVersion && !parts_.files.shards_of(request.digest).empty())
    bytes = co_await read_coded(cx, request);
  if (!bytes && bytes.error().code == Code::IO) keeper_.review(request.digest, 0, true);
  if (!bytes && bytes.error().code == Code::NOT_FOUND && request.length > 0 && file == request.digest) {
    // A reader whose entry is newer than this member's asks the next one.
    const auto entry =
        (co_await parts_.catalog.find(cx, file, Catalog::From::replica)).value_or(std::nullopt);
    if (entry && !entry->object.empty())
      bytes = co_await read_object(cx, parts_.rpc, *entry, request.offset, request.length);
  }
  if (!bytes) co_return forward_error(std::move(bytes));
  parts_.files.touch(file);
  parts_.totals.served_bytes += bytes->size();
  call.pipe->send(codec::encode(Done{}));
  call.pipe->send(*std::move(bytes));
  co_return Result<>();
}

rt::Task<Result<>> Server::answer(rt::Cx& cx, const Call& call, const Upload& request) {
  ASPEN_CO_TRY(const std::string pin, authorize_pin(call.who, request.pin, request.ttl));
  ASPEN_CO_TRY(const auto upload, admission_.begin_upload(call.who, pin));
  if (request.majority <= std::min<size_t>(request.replicas, parts_.members.all().size()) / 2)
    co_return fail(Code::UNAVAILABLE, "the sender does not know all members yet");
  // With two members, a put needs both.
  if (request.majority < parts_.members.all().size()) ASPEN_CO_CHECK(keeper_.check_staying());
  parts_.fitness.note_disk_use();
  // Repair brings it its copy later.
  const auto answers = [this](const NodeId& node) {
    return node != parts_.self() && !parts_.context.peers.is_silent(node);
  };
  if (parts_.fitness.slow() &&
      std::cmp_less_equal(request.majority, std::ranges::count_if(parts_.members.all(), answers)))
    co_return fail(Code::UNAVAILABLE, "member {} has a slow disk", parts_.self().short_string());
  const size_t sole = request.majority == 1 ? 1 : 0;
  keeper_.sole_uploads += sole;
  call.pipe->make_patient();
  const Result<> received =
      co_await receive(cx, call, {request.replicas, request.majority, pin, request.ttl}, *upload);
  keeper_.sole_uploads -= sole;
  co_return received;
}

rt::Task<Result<>> Server::make_room(rt::Cx& cx, const Call& call, const std::string& pin) {
  if (admission_.check_quotas(pin)) co_return Result<>();
  ASPEN_CO_CHECK(co_await collect(cx, call, 0, true));
  // This member's replica may lack a deletion that the caller has just made.
  for (const TimeNs until = cx.after(kQuotaLagTime); !admission_.check_quotas(pin) && cx.now() < until;)
    ASPEN_CO_CHECK(co_await cx.sleep(kQuotaLagTime / 10));
  co_return admission_.check_quotas(pin);
}

rt::Task<Result<>> Server::receive(rt::Cx& cx, const Call& call, Upload request, Admission::Upload& upload) {
  Files& files = parts_.files;
  ASPEN_CO_CHECK(co_await files.load(cx));
  ASPEN_CO_CHECK(co_await collector_.make_room(cx, 1));
  Files::Draft draft(files, parts_.chunk_bytes);
  const bool restores = request.ttl == kRestoreTtl && call.who.is_member();
  LatePinGuard guard(parts_, *call.pipe, call.version);
  for (size_t excused_chunks = 0;;) {
    call.pipe->send(codec::encode(Done{}));
    const TimeNs until = cx.after(upload_idle_);
    Result<Bytes> frame = co_await call.pipe->next(cx, upload_idle_);
    if (!frame && cx.now() >= until) {
      co_return fail(Code::UNAVAILABLE,
                     "the upload was idle for {} s and was dropped; put the blob again, without such a pause",
                     upload_idle_ / kSecond);
    }
    ASPEN_CO_TRY(const Bytes chunk, std::move(frame));
    upload.bytes +=
        chunk.empty() ? kOverheadBytes + request.pin.size() + kv::kRowOverheadBytes : chunk.size();
    if (chunk.empty()) break;
    // The blob may be stored already, also by a holder that is up to a window ahead. Only its end tells.
    const bool excused = !admission_.check_quotas(request.pin) && ++excused_chunks <= kWindowChunksMax &&
                         admission_.is_only_excess(upload);
    if (!excused && !restores) ASPEN_CO_CHECK(co_await make_room(cx, call, request.pin));
    ASPEN_CO_CHECK(co_await collector_.make_room(cx, chunk.size(), draft.size()));
    ASPEN_CO_CHECK(co_await draft.append(cx, chunk));
  }
  const Layout layout = draft.finish();
  if (!restores && !admission_.check_quotas(request.pin)) {
    // Also when another holder of this put has added the pin.
    ASPEN_CO_TRY(const std::optional<Entry> known,
                 co_await parts_.catalog.find(cx, layout.digest, Catalog::From::quorum));
    if (!known || known->replicas == 0 || std::ranges::count(known->pins, request.pin, &Pin::name) == 0)
      ASPEN_CO_CHECK(co_await make_room(cx, call, request.pin));
  }
  guard.note_end();
  const auto add = [&](Entry& entry) -> Result<bool> {
    entry.replicas = std::max(entry.replicas, request.replicas);
    entry.object.clear();
    if (entry.coding && request.replicas > entry.coding->code.replicas()) entry.coding->wanted = false;
    ASPEN_CHECK(keeper_.enlist(entry));
    ASPEN_CHECK(add_pin(entry, request.pin, parts_.safe_ttl(request.ttl), parts_.wall_now(), call.who));
    return true;
  };
  ASPEN_CO_TRY(const auto lock, co_await files.lock(cx, layout.digest));
  if (request.majority > 1) keeper_.trust_others(layout.digest);
  ASPEN_CO_CHECK(co_await draft.install(cx, layout));
  upload.bytes = 0;  // the store counts them now
  auto listing = restores ? parts_.catalog.update(cx, layout.digest, add, &layout)
                          : guard.update(cx, layout, request.pin, add);
  Result<Entry> entry = co_await std::move(listing);
  if (!entry && entry.error().applied != Applied::NO) files.keep_unlisted(layout.digest);
  // By then the other holders are listed, or are missing. The file of a refused blob goes at once.
  keeper_.review(layout.digest, !entry && entry.error().code == Code::QUOTA_EXCEEDED ? 0 : kStragglerTime);
  if (!entry) co_return forward_error(std::move(entry));
  ASPEN_ASSERT(files.has(layout.digest) && entry->holders.contains(parts_.self()));
  ASPEN_TEST_ASSERT(restores || std::ranges::count(entry->pins, request.pin, &Pin::name) == 1);
  keeper_.prompt_move(*entry);
  call.pipe->send(codec::encode(Found{shown(call, *std::move(entry))}));
  co_return Result<>();
}

rt::Task<Result<>> Server::answer(rt::Cx& cx, const Call& call, const ListBlobs& request) {
  ASPEN_CO_CHECK(authorize_some_read(call.who));
  ASPEN_CO_TRY(Page page, co_await parts_.catalog.page(cx, request.after, Catalog::From::quorum));
  // The position of a page reveals a digest, so a page ends at one that the caller may see.
  for (;;) {
    std::erase_if(page.entries,
                  [&](const Entry& entry) { return !entry.authorize_read(call.who, parts_.wall_now()); });
    if (!page.entries.empty() || page.next.empty()) break;
    ASPEN_CO_TRY(page, co_await parts_.catalog.page(cx, page.next, Catalog::From::quorum));
  }
  if (!page.next.empty()) page.next = page.entries.back().digest;
  for (Entry& entry : page.entries) entry = shown(call, std::move(entry));
  if (std::ranges::any_of(page.entries, [](const Entry& entry) { return entry.coding.has_value(); })) {
    page.codings.emplace();
    for (const Entry& entry : page.entries)
      page.codings->push_back(entry.coding ? std::optional(*entry.coding) : std::nullopt);
  }
  call.pipe->send(codec::encode(page));
  co_return Result<>();
}

rt::Task<Result<>> Server::answer(rt::Cx& cx, const Call& call, const SetPin& request) {
  ASPEN_CO_TRY(const std::string pin, request.remove ? authorize_unpin(call.who, request.pin)
                                                     : authorize_pin(call.who, request.pin, request.ttl));
  bool visible = false;
  const auto change = [&](Entry& entry) -> Result<bool> {
    visible = entry.authorize_read(call.who, parts_.wall_now()) ||
              std::ranges::any_of(
                  entry.pins, [&](const Pin& one) { return one.name == pin && one.live(parts_.wall_now()); });
    if (request.remove) {
      entry.unpin(pin, parts_.wall_now());
      return true;
    }
    // Otherwise a pin would give access to any blob whose digest the caller knows.
    if (!visible) ASPEN_CHECK(entry.authorize_read(call.who, parts_.wall_now()));
    // Without a pin, it may have lost its copies in a restore or with a member.
    std::set<NodeId> members{parts_.self()};
    for (const crypto::TicketPeer& member : parts_.context.peers.members()) members.insert(member.node);
    // A restored copy is here before the catalog lists it.
    const bool held =
        parts_.files.has(entry.digest) ||
        std::ranges::any_of(members, [&](const NodeId& node) { return entry.holders.contains(node); }) ||
        (entry.coding && entry.coding->count(members) >= entry.coding->code.data);
    if (!held && entry.location.empty() && entry.object.empty() && !entry.pinned(parts_.wall_now()))
      return no_such_blob(entry.digest);
    ASPEN_CHECK(add_pin(entry, pin, parts_.safe_ttl(request.ttl), parts_.wall_now(), call.who));
    return true;
  };
  ASPEN_CO_TRY(const Entry entry, co_await parts_.catalog.update(cx, request.digest, change));
  call.pipe->send(codec::encode(Found{visible ? shown(call, entry) : Entry{.digest = request.digest}}));
  co_return Result<>();
}

rt::Task<Result<>> Server::answer(rt::Cx& cx, const Call& call, const Collect& request) {
  const bool all =
      call.who.allows(crypto::Permission::blob_write, "") || call.who.allows(crypto::Permission::admin, "");
  if (!all) ASPEN_CO_CHECK(call.who.require_some(crypto::Permission::blob_write));
  ASPEN_CO_TRY(const Freed freed, co_await collect(cx, call, request.grace, !all));
  call.pipe->send(codec::encode(freed));
  co_return Result<>();
}

rt::Task<Result<Freed>> Server::collect(rt::Cx& cx, const Call& call, DurationNs grace, bool only_own) {
  const auto own = [&](const Pin& one) { return call.who.allows(crypto::Permission::blob_write, one.name); };
  Freed freed;
  Page page;
  do {
    ASPEN_CO_TRY(page, co_await parts_.catalog.page(cx, page.next, Catalog::From::quorum));
    for (const Entry& entry : page.entries) {
      if (!entry.collectable(parts_.wall_now(), grace)) continue;
      if (only_own && (entry.pins.empty() || !std::ranges::all_of(entry.pins, own))) continue;
      ASPEN_CO_TRY(const bool erased, co_await keeper_.collect(cx, entry.digest, grace));
      freed.blobs += erased;
      freed.bytes += erased ? entry.size : 0;
    }
  } while (!page.next.empty());
  co_return freed;
}

rt::Task<Result<>> Server::answer(rt::Cx& cx, const Call& call, const LinkOutside& request) {
  ASPEN_CO_TRY(const std::string pin, authorize_pin(call.who, request.pin, request.ttl));
  ASPEN_CO_TRY(const std::string store, store_of(request.location));
  if (is_object(request.location))
    co_return fail(Code::INVALID_ARGUMENT, "paths that begin with {} are the members'; pin that blob instead",
                   kObjectPrefix);
  ASPEN_CO_CHECK(module::authorize(call.who, module::Action::call, store));
  ASPEN_CO_TRY(const Layout layout, co_await index_outside(cx, parts_, request.location));
  const std::vector<Bytes> prefixes =
      crypto::prefixes_in_store(call.who, crypto::Permission::blob_write, crypto::split_store(pin).store);
  const Bytes& prefix =
      *std::ranges::find_if(prefixes, [&](const Bytes& one) { return pin.starts_with(one); });
  bool upgraded = true;
  const auto add = [&](Entry& entry) -> Result<bool> {
    ASPEN_CHECK(entry.pin(pin, parts_.safe_ttl(request.ttl), parts_.wall_now(), Pinner::of(call.who)));
    if (upgraded) {
      ASPEN_CHECK(entry.link({prefix, request.location}, Pinner::of(call.who)));
      return true;
    }
    // There is one location, and moving it would let the caller take the blob from those who have pinned it.
    const auto own = [&](const Pin& one) {
      return call.who.allows(crypto::Permission::blob_write, one.name);
    };
    if (entry.location.empty() || std::ranges::all_of(entry.pins, own)) entry.location = request.location;
    return true;
  };
  Result<Entry> entry = co_await parts_.catalog.update(cx, layout.digest, add, &layout);
  upgraded = entry || entry.error().code != Code::UNSUPPORTED;
  if (!upgraded) entry = co_await parts_.catalog.update(cx, layout.digest, add, &layout);
  if (!entry) co_return forward_error(std::move(entry));
  call.pipe->send(codec::encode(Found{shown(call, *std::move(entry))}));
  co_return Result<>();
}

rt::Task<Result<>> Server::answer(rt::Cx& cx, const Call& call, const Tend& request) {
  if (request.chore != Chore::damaged) ASPEN_CO_CHECK(authorize_upkeep(call.who));
  if (!reads_all_blobs(call.who)) ASPEN_CO_CHECK(co_await readable(cx, call, request.digest));
  ASPEN_CO_CHECK(co_await parts_.files.load(cx));
  ASPEN_CO_CHECK(co_await keeper_.tend(cx, request.digest, request.chore));
  call.pipe->send(codec::encode(Done{}));
  co_return Result<>();
}

rt::Task<Result<>> Server::answer(rt::Cx& cx, const Call& call, const CheckCode& request) {
  ASPEN_CO_CHECK(call.who.require_some(crypto::Permission::blob_write));
  ASPEN_CO_CHECK(co_await check_code(cx, parts_, keeper_, request.code));
  call.pipe->send(codec::encode(Done{}));
  co_return Result<>();
}

rt::Task<Result<>> Server::answer(rt::Cx& cx, const Call& call, const Convert& request) {
  ASPEN_CO_CHECK(co_await parts_.files.load(cx));
  ASPEN_CO_TRY(Entry entry, co_await convert_blob(cx, parts_, keeper_, call.who, request));
  call.pipe->send(codec::encode(Found{shown(call, std::move(entry))}));
  co_return Result<>();
}

// All who pin the blob come to depend on that storage.
rt::Task<Result<>> Server::answer(rt::Cx& cx, const Call& call, const MoveOutside& request) {
  ASPEN_CO_CHECK(call.who.require(crypto::Permission::admin, {}));
  ASPEN_CO_CHECK(module::authorize(call.who, module::Action::call, request.store));
  ASPEN_CO_TRY(Entry entry, co_await move_outside(cx, parts_, request));
  call.pipe->send(codec::encode(Found{shown(call, std::move(entry))}));
  co_return Result<>();
}

rt::Task<Result<>> Server::answer(rt::Cx& cx, const Call& call, const HoldShard& request) {
  ASPEN_CO_CHECK(authorize_upkeep(call.who));
  ASPEN_CO_CHECK(keeper_.check_staying());  // the asker would count on this shard
  ASPEN_CO_CHECK(co_await parts_.files.load(cx));
  const Result<> held = co_await keeper_.shards().hold(cx, request);
  if (!held) keeper_.review(request.digest, kSecond);  // its file may be left unlisted
  ASPEN_CO_CHECK(held);
  call.pipe->send(codec::encode(Done{}));
  co_return Result<>();
}

rt::Task<Result<>> Server::answer(rt::Cx& cx, const Call& call, const DropCopy& request) {
  ASPEN_CO_CHECK(authorize_upkeep(call.who));
  ASPEN_CO_CHECK(co_await parts_.files.load(cx));
  ASPEN_CO_CHECK(co_await keeper_.shards().drop_copy(cx, request));
  call.pipe->send(codec::encode(Done{}));
  co_return Result<>();
}

rt::Task<Result<>> Server::answer(rt::Cx& /*cx*/, const Call& call, const ListDomains& /*request*/) {
  ASPEN_CO_CHECK(call.who.require_some(crypto::Permission::blob_write));
  SharedDomains reply;
  for (Domains::Nodes& members : parts_.members.domains().shared())
    reply.domains.push_back({std::move(members)});
  call.pipe->send(codec::encode(reply));
  co_return Result<>();
}

}  // namespace aspen::blob
