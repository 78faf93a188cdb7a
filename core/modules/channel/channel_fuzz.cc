// Decodes the input as a channel message, and feeds a valid one to the state that would receive it.
#include <cstdlib>

#include "core/modules/channel/inbox.h"
#include "core/modules/channel/outbox.h"
#include "core/modules/channel/retained.h"
#include "core/modules/channel/value.h"

namespace aspen::channel {
namespace {

void fuzz_inbox(const Batch& batch, const Terms& terms) {
  Inbox inbox(terms);
  TimeNs now = 0;
  for (const Delivery& one : batch.messages) {
    if (check_channel(one.channel) && !(check_pattern(one.channel) && matches(one.channel, one.channel)))
      std::abort();
    const Payload lent{one.channel, one.data, one.sequence};
    SharedPayload payload(SharedPayload(), &lent);
    if (one.extras) payload = make_payload("a", "x", one.sequence, std::make_shared<Extras>(*one.extras));
    for (const Target& target : one.targets)
      inbox.receive({{}, target.subscription}, target, payload, now += kSecond,
                    static_cast<Overflow>(one.sequence % 5));
  }
  while (!inbox.empty()) inbox.read(0, now);
  inbox.acknowledge();
  if (inbox.bytes() != 0 || inbox.copies() != 0) std::abort();
}

void fuzz_outbox(const Ack& ack) {
  Feeds all;
  Outbox outbox(all, {.record = {}, .membership = {.roles = crypto::kRoleClient, .scope = ""}});
  outbox.add("a", {.subscription = 1, .delivery = DeliveryClass::reliable, .group = "g"}, 0);
  std::vector<Feed*> feeds;
  all.routes.match("a", feeds);
  for (uint64_t sequence = 1; sequence <= 4; ++sequence) {
    outbox.append(*feeds.at(0), {make_payload("a", "x", sequence)}, 0);
    if (sequence == 2) outbox.take_frame();
  }
  outbox.acknowledge(ack, 0);
  if (!codec::decode<Batch>(outbox.take_frame(), "output") || outbox.has_unsent()) std::abort();
}

void fuzz_retained(const Page& page) {
  PolicyTable policies;
  policies.assign({{.pattern = ">", .retain = 2}});
  Retained retained(policies, 4 * kMessageOverheadBytes);
  for (const KeptMessage& one : page.messages) retained.adopt(one);
  for (const Sighting& seen : page.replaced) {
    retained.backdate(seen);
    retained.note_replaced(seen);
  }
  for (const Cut& cut : page.cuts) retained.adopt_cut(cut);
  retained.on_policies_changed();
  if (retained.find(">", [](const std::string&) { return true; }).messages.size() > 4) std::abort();
}

}  // namespace
}  // namespace aspen::channel

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  using namespace aspen::channel;
  const BytesView bytes = as_bytes(data, size);
  if (!codec::refused_or_canonical<WireMessage>(bytes)) std::abort();
  if (const auto batch = codec::decode<Batch>(bytes, "input")) {
    fuzz_inbox(*batch, {1, kMessageOverheadBytes});
    fuzz_inbox(*batch, {.subscription = 1, .delivery = DeliveryClass::reliable, .group = "g"});
  }
  if (const auto ack = codec::decode<Ack>(bytes, "input")) fuzz_outbox(*ack);
  if (const auto page = codec::decode<Page>(bytes, "input")) fuzz_retained(*page);
  if (const auto json = cbor_to_json(bytes); json && !json_to_cbor(*json)) std::abort();
  return 0;
}
