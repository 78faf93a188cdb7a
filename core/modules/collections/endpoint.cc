#include "core/modules/collections/endpoint.h"

#include "core/module/system_store.h"
#include "core/modules/collections/limits.h"
#include "core/modules/collections/rules.h"

namespace aspen::collections {
namespace {

Result<std::optional<Listing>> find_listing(coord::Object& object, BytesView address) {
  ASPEN_TRY(const std::optional<Bytes> row, object.get(endpoint_key(object.name(), address)));
  if (!row) return std::nullopt;
  ASPEN_TRY(Listing listing, codec::decode<Listing>(*row, "endpoint"));
  return listing;
}

Result<Bytes> apply_listing(coord::Object& object, const coord::Step& step) {
  ASPEN_TRY(Listing listing, codec::decode<Listing>(step.body, "endpoint"));
  ASPEN_CHECK(check_endpoint(listing.endpoint));
  ASPEN_TRY(const std::optional<coord::Claim> used, object.find(step.claim));
  if (used) return fail(Code::INVALID_ARGUMENT, "a claim registers only one endpoint");
  const std::string& address = listing.endpoint.address;
  ASPEN_TRY(const std::optional<Listing> current, find_listing(object, address));
  if (current) {
    if (current->session == listing.session ? current->attempt > listing.attempt : !listing.replace) {
      return fail(Code::ALREADY_EXISTS, "{} has a newer registration", address);
    }
    ASPEN_CHECK(object.remove(current->claim));
  }
  if (object.claims() >= kEndpointsMax) {
    return fail(Code::LIMIT_EXCEEDED, "service \"{}\" has {} endpoints, which is the limit", object.name(),
                kEndpointsMax);
  }
  listing.claim = step.claim;
  ASPEN_CHECK(object.grant(step.claim, address));
  ASPEN_CHECK(object.put(endpoint_key(object.name(), address), codec::encode(listing)));
  return Bytes();
}

Result<> erase_listing(coord::Object& object, const coord::Claim& claim) {
  return object.erase(endpoint_key(object.name(), claim.data));
}

}  // namespace

const coord::Rules kRegistryRules{
    .apply = apply_listing, .abandoned = erase_listing, .mending = &kRegistryMending};

Bytes endpoint_key(std::string_view service, std::string_view address) {
  return (module::system_key(module::Area::registry, service) + '\0').append(address);
}

Result<> check_endpoint(const Endpoint& endpoint) {
  ASPEN_CHECK(module::check_name("address", endpoint.address));
  const Result<> valid = module::check_headers(endpoint.metadata);
  if (!valid) return fail(valid.error().code, "metadata: {}", valid.error().message);
  return {};
}

}  // namespace aspen::collections
