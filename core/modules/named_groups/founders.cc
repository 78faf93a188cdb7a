#include "core/modules/named_groups/founders.h"

#include "core/base/mutant.h"
#include "core/module/exchange.h"
#include "core/module/mirror.h"
#include "core/module/peer_table.h"

namespace aspen::named_groups {
namespace {

constexpr DurationNs kFoundingTime = 5 * kSecond;
constexpr DurationNs kFoundingPause = 200 * kMillisecond;
// In an area where every release leaves unknown keys alone.
constexpr std::string_view kFounderPrefix = "group-founder/";

rt::Task<Result<>> check_room(rt::Cx& cx, module::SystemStore& store) {
  const module::Span all = module::Span::prefix(module::Area::blob_index, kFounderPrefix);
  ASPEN_CO_TRY(const kv::RangeReply rows, co_await module::read_span(cx, store, all));
  if (rows.entries.size() < kFoundersMax) co_return Result<>();
  co_return fail(Code::LIMIT_EXCEEDED,
                 "the network has {} named groups, its limit; leave those that are not used", kFoundersMax);
}

}  // namespace

rt::Task<Result<Founder>> serve_founding(rt::Cx& cx, module::SystemStore& store, NodeId caller,
                                         Founding request) {
  const Bytes key = module::system_key(module::Area::blob_index, kFounderPrefix).append(request.id);
  for (;;) {
    ASPEN_CO_TRY(const kv::GetReply got, co_await store.get(cx, {key}));
    Founder row{caller};
    if (got.record) {
      ASPEN_CO_TRY(row, codec::decode<Founder>(got.record->value, "founder of a named group"));
    }
    const bool ends = request.stage == Founding::Stage::ended;
    const bool forms = request.stage == Founding::Stage::formed && !std::exchange(row.has_formed, true);
    if (got.record ? !ends && !forms : ends) co_return row;
    if (!got.record) ASPEN_CO_CHECK(co_await check_room(cx, store));
    const kv::Op change = ends ? kv::Op{.kind = kv::Op::Kind::erase, .key = key}
                               : kv::Op{.key = key, .value = codec::encode(row)};
    const kv::Compare unchanged = kv::mod_revision_is(key, got.record ? got.record->mod_revision : 0);
    ASPEN_CO_TRY(const kv::WriteReply reply,
                 co_await store.write(cx, {.compares = {unchanged}, .then = {change}}));
    if (reply.succeeded) co_return row;
  }
}

rt::Task<Result<Founder>> ask_about_founding(rt::Cx& cx, const module::Context& context,
                                             const module::Host& node, Founding request) {
  const NodeId& self = context.identity.id();
  if (ASPEN_MUTANT("named-group-founded-twice")) co_return Founder{self};
  if (node.is_member()) co_return co_await serve_founding(cx, *context.store, self, request);
  for (std::string obstacle = "no member is connected";;) {
    size_t outdated = 0;
    const std::vector<crypto::TicketPeer> members = context.peers.members();
    for (const crypto::TicketPeer& member : members) {
      net::Connection* connection = context.peers.find(member.node);
      if (connection == nullptr) {
        std::ignore = context.peers.dial(member.node);
      } else if (connection->version(module::kGroupCall) < Founding::kSince) {
        ++outdated;
      } else {
        const Result<Bytes> reply = co_await module::exchange(cx, *connection, module::kGroupCall,
                                                              codec::encode(request), kFoundingTime);
        if (reply) co_return codec::decode<Founder>(*reply, "founder of a named group");
        if (reply.error().code == Code::LIMIT_EXCEEDED) co_return std::unexpected(reply.error());
        obstacle = reply.error().message;
      }
    }
    if (outdated > members.size() / 2) co_return Founder{self};
    if (const Result<> slept = co_await cx.sleep(kFoundingPause); !slept)
      co_return fail(slept.error().code, "{}, agreeing on the group's founder: {}", slept.error().message,
                     obstacle);
  }
}

}  // namespace aspen::named_groups
