#include "core/kv/command.h"

#include <algorithm>

#include "core/kv/index_commands.h"
#include "core/kv/index_limits.h"
#include "core/kv/layout.h"
#include "core/kv/limits.h"

namespace aspen::kv {
namespace {

using Kind = Command::Kind;

constexpr uint64_t kGrantForPut = 34;  // the encoded kind of such a lease_grant
constexpr uint64_t kExpiringWrite = 35;

bool is_numbered(Kind kind) {
  return kind != Kind::open_session && kind != Kind::close_session;
}

bool is_command_kind(uint64_t encoded) {
  for (Kind kind :
       {Kind::write, Kind::lease_grant, Kind::lease_revoke, Kind::leases_expire, Kind::leases_checkpoint}) {
    if (encoded == encoded_kind(kind, Keyspace::system)) return true;
  }
  return (encoded != 0 && encoded <= static_cast<uint64_t>(Kind::quota_step)) ||
         (encoded >= static_cast<uint64_t>(Kind::raise_version) && encoded <= kExpiringWrite);
}

// The last field: nothing for 0.
void encode_rows_max(wire::Writer& writer, const Command& command) {
  if (command.rows_max != 0) writer.u64(command.rows_max);
}

uint64_t decode_rows_max(wire::Reader& reader) {
  if (reader.at_end()) return 0;
  const uint64_t rows_max = reader.u64();
  if (reader.ok() && rows_max == 0) reader.refuse("a step of 0 records");
  return rows_max;
}

// Likewise.
void encode_forgets(wire::Writer& writer, const Command& command) {
  if (command.forgets) writer.boolean(true);
}

bool decode_forgets(wire::Reader& reader) {
  if (reader.at_end()) return false;
  const bool forgets = reader.boolean();
  if (reader.ok() && !forgets) reader.refuse("a command that says that it does not forget");
  return forgets;
}

void encode_grant(wire::Writer& writer, const Command& command) {
  writer.i64(command.ttl);
  writer.bytes(command.prefix);
  layout::encode_share(writer, command.share, command.prefixes);
}

void decode_grant(wire::Reader& reader, Command& command) {
  command.ttl = reader.i64();
  command.prefix = reader.bytes(limits::kKeyBytesMax, "prefix");
  command.share = layout::decode_share(reader);
  command.prefixes = layout::decode_prefixes(reader);
}

void encode_body(wire::Writer& writer, const Command& command) {
  switch (command.kind) {
    case Kind::open_session:
      layout::encode_owner(writer, command.owner);
      return layout::encode_share(writer, command.share);
    case Kind::close_session:
      return;
    case Kind::write:
      encode(writer, command.transaction);
      if (command.expires) {
        writer.u64(command.objects_bytes_max);
        writer.u64(static_cast<uint64_t>(command.checkpoint.time));
        writer.u64(static_cast<uint64_t>(command.lease_ends));
        return encode_grant(writer, command);
      }
      if (command.objects_bytes_max == 0) return encode_forgets(writer, command);
      writer.boolean(false);  // steps never forget
      return writer.u64(command.objects_bytes_max);
    case Kind::compact:
      return writer.u64(command.revision);
    case Kind::raise_version:
      return writer.u64(command.cluster_version);
    case Kind::lease_grant:
      return encode_grant(writer, command);
    case Kind::lease_revoke:
      writer.u64(command.leases.at(0));
      writer.bytes(command.prefix);
      return encode_forgets(writer, command);
    case Kind::leases_expire:
      writer.u64(command.leases.size());
      for (LeaseId lease : command.leases) writer.u64(lease);
      return encode_forgets(writer, command);
    case Kind::leases_checkpoint:
      writer.u64(static_cast<uint64_t>(command.checkpoint.time));
      writer.u64(command.checkpoint.leases.size());
      for (const LeaseEnd& lease : command.checkpoint.leases) {
        writer.u64(lease.id);
        writer.u64(static_cast<uint64_t>(lease.ends));
      }
      return;
    case Kind::quota_set:
      writer.bytes(command.prefix);
      writer.u64(command.bytes_max);
      writer.u64(command.keys_max);
      if (!command.covers_all) return encode_rows_max(writer, command);
      writer.u64(command.rows_max);
      return writer.boolean(true);
    case Kind::index_create:
      writer.bytes(command.name);
      writer.bytes(command.prefix);
      return writer.bytes(command.extractor);
    case Kind::index_drop:
      return writer.bytes(command.name);
    case Kind::index_step:
    case Kind::quota_step:
      return encode_rows_max(writer, command);
  }
}

void decode_body(wire::Reader& reader, Command& command) {
  switch (command.kind) {
    case Kind::open_session:
      command.owner = layout::decode_owner(reader);
      command.share = layout::decode_share(reader);
      return;
    case Kind::close_session:
      return;
    case Kind::write:
      command.transaction = decode_transaction(reader);
      if (command.expires) {
        command.objects_bytes_max = reader.u64_max(INT64_MAX, "objects_bytes_max");
        command.checkpoint.time = static_cast<DurationNs>(reader.u64_max(kLeaseTimeMax, "lease time"));
        command.lease_ends = static_cast<DurationNs>(reader.u64_max(kLeaseTimeMax, "end of a lease"));
        return decode_grant(reader, command);
      }
      if (reader.at_end() || (command.forgets = reader.boolean())) return;
      if (!reader.at_end()) command.objects_bytes_max = reader.u64_max(INT64_MAX, "objects_bytes_max");
      if (command.objects_bytes_max == 0) reader.refuse("a command that says that it does not forget");
      return;
    case Kind::compact:
      command.revision = reader.u64();
      return;
    case Kind::raise_version:
      command.cluster_version = static_cast<uint32_t>(reader.u64_max(kClusterVersionMax, "cluster version"));
      return;
    case Kind::lease_grant:
      return decode_grant(reader, command);
    case Kind::lease_revoke:
      command.leases = {reader.u64()};
      command.prefix = reader.bytes(limits::kKeyBytesMax, "prefix");
      command.forgets = decode_forgets(reader);
      return;
    case Kind::leases_expire:
      command.leases.resize(reader.count(limits::kLeasesExpireMax, "leases"));
      for (LeaseId& lease : command.leases) lease = reader.u64();
      if (reader.ok() &&
          std::ranges::adjacent_find(command.leases, std::greater_equal()) != command.leases.end()) {
        reader.refuse("leases are not in order");
      }
      command.forgets = decode_forgets(reader);
      return;
    case Kind::leases_checkpoint:
      command.checkpoint.time = static_cast<DurationNs>(reader.u64_max(kLeaseTimeMax, "lease time"));
      command.checkpoint.leases.resize(reader.count(limits::kLeasesExpireMax, "leases"));
      for (LeaseEnd& lease : command.checkpoint.leases)
        lease = {reader.u64(), static_cast<DurationNs>(reader.u64_max(kLeaseTimeMax, "end of a lease"))};
      return;
    case Kind::quota_set:
      command.prefix = reader.bytes(limits::kKeyBytesMax, "prefix");
      command.bytes_max = reader.u64();
      command.keys_max = reader.u64();
      if (reader.at_end()) return;
      command.rows_max = reader.u64();
      if (reader.at_end() && command.rows_max == 0) reader.refuse("a step of 0 records");
      if (!reader.at_end() && !(command.covers_all = reader.boolean())) reader.refuse("covers_all is false");
      return;
    case Kind::index_create:
      command.name = reader.bytes(limits::kIndexNameBytesMax, "index name");
      command.prefix = reader.bytes(limits::kKeyBytesMax, "index prefix");
      command.extractor = reader.bytes(limits::kExtractorBytesMax, "extractor");
      return;
    case Kind::index_drop:
      command.name = reader.bytes(limits::kIndexNameBytesMax, "index name");
      return;
    case Kind::index_step:
    case Kind::quota_step:
      command.rows_max = decode_rows_max(reader);
      return;
  }
}

Result<> validate_prefix(const Command& command, const char* of) {
  if (command.prefix.size() <= limits::kKeyBytesMax) return {};
  return fail(Code::LIMIT_EXCEEDED, "the {}'s prefix is {} bytes; at most {}", of, command.prefix.size(),
              limits::kKeyBytesMax);
}

// Steps may follow the put, as fences do.
Result<> validate_expiring(const Transaction& transaction) {
  const std::vector<Op>& ops = transaction.then;
  const auto is_step = [](const Op& op) { return op.kind == Op::Kind::step; };
  if (!transaction.compares.empty() || ops.empty() || ops[0].kind != Op::Kind::put ||
      !std::all_of(ops.begin() + 1, ops.end(), is_step))
    return fail(Code::INVALID_ARGUMENT, "a write with a ttl is one put");
  if (ops[0].lease != 0) return fail(Code::INVALID_ARGUMENT, "put takes lease or ttl, not both");
  return validate(transaction);
}

bool adds_data(const Transaction& transaction);

bool adds_data(const Op& op) {
  auto nested = [](const Transaction& transaction) { return adds_data(transaction); };
  return op.kind == Op::Kind::put || std::ranges::any_of(op.nested, nested);
}

bool adds_data(const Transaction& transaction) {
  auto adds = [](const Op& op) { return adds_data(op); };
  return std::ranges::any_of(transaction.then, adds) || std::ranges::any_of(transaction.otherwise, adds);
}

}  // namespace

uint32_t version_needed(const Command& command) {
  if (command.expires) return kClusterVersionPutLeases;
  if (is_large_commit(command.transaction)) return kClusterVersionBranches;
  if (command.for_put || command.kind == Kind::leases_checkpoint) return kClusterVersionAgeing;
  if (command.covers_all || command.objects_bytes_max != 0) return kClusterVersionTeams;
  if (is_step_lease(command.prefix, command.keyspace) || !steps_of(command.transaction).empty()) {
    return kClusterVersionSteps;
  }
  return std::max(version_needed(command.keyspace),
                  command.share == kMembersShare ? kClusterVersionFirst : kClusterVersionShares);
}

bool adds_data(const Command& command) {
  return command.kind == Command::Kind::index_create || adds_data(command.transaction);
}

bool may_forget(const Command& command) {
  const bool erases = command.kind == Kind::write || command.kind == Kind::lease_revoke ||
                      command.kind == Kind::leases_expire;
  return erases && !adds_data(command) && steps_of(command.transaction).empty();
}

Bytes encode(const Command& command) {
  wire::Writer writer;
  const uint64_t kind = command.for_put ? kGrantForPut : encoded_kind(command.kind, command.keyspace);
  writer.begin(command.expires ? kExpiringWrite : kind);
  if (command.kind != Kind::open_session) writer.u64(command.session);
  if (is_numbered(command.kind)) {
    writer.u64(command.session == 0 ? 0 : command.sequence);
    writer.u64(command.session == 0 ? 0 : command.acknowledged_below);
  }
  encode_body(writer, command);
  writer.end();
  return writer.take();
}

Result<Command> decode_command(BytesView bytes) {
  wire::Reader reader(bytes);
  uint64_t kind = reader.begin();
  Command command;
  if (!is_command_kind(kind)) {
    reader.refuse(fmt::format("unknown command {}", kind));
    kind = static_cast<uint64_t>(Kind::open_session);
  }
  command.expires = kind == kExpiringWrite;
  if (command.expires) kind = static_cast<uint64_t>(Kind::write);
  command.for_put = kind == kGrantForPut;
  command.kind = command.for_put ? Kind::lease_grant : static_cast<Kind>(kind & ~kSystemKindBit);
  command.keyspace = keyspace_of_kind(kind);
  if (command.kind != Kind::open_session) command.session = reader.u64();
  if (is_numbered(command.kind)) {
    command.sequence = reader.u64();
    command.acknowledged_below = reader.u64();
    if (command.session == 0 && (command.sequence != 0 || command.acknowledged_below != 0)) {
      reader.refuse("sequence numbers in a command without a session");
    }
  }
  decode_body(reader, command);
  reader.end();
  ASPEN_CHECK(reader.finish("command"));
  return command;
}

Result<> validate(const Command& command) {
  switch (command.kind) {
    case Kind::write:
      if (!command.expires) return validate(command.transaction);
      ASPEN_CHECK(validate_expiring(command.transaction));
      [[fallthrough]];
    case Kind::lease_grant:
      if (command.ttl >= limits::kLeaseTtlMin && command.ttl <= limits::kLeaseTtlMax) {
        return validate_prefix(command, "lease");
      }
      return fail(Code::INVALID_ARGUMENT, "a lease of {} s; at least {} s, at most {}",
                  in_seconds(command.ttl), in_seconds(limits::kLeaseTtlMin),
                  in_seconds(limits::kLeaseTtlMax));
    case Kind::lease_revoke:
      if (command.leases.size() == 1) return validate_prefix(command, "lease");
      return fail(Code::INVALID_ARGUMENT, "{} leases to revoke; 1", command.leases.size());
    case Kind::leases_expire:
      if (command.leases.size() <= limits::kLeasesExpireMax) return {};
      return fail(Code::LIMIT_EXCEEDED, "{} leases expire in one command; at most {}", command.leases.size(),
                  limits::kLeasesExpireMax);
    case Kind::quota_set:
      return validate_prefix(command, "quota");
    case Kind::index_create:
      return validate_index({command.name, command.prefix, command.extractor});
    case Kind::index_drop:
      return validate_index_name(command.name);
    case Kind::open_session:
    case Kind::close_session:
    case Kind::compact:
    case Kind::index_step:
    case Kind::quota_step:
    case Kind::raise_version:
    case Kind::leases_checkpoint:
      return {};
  }
  return {};
}

}  // namespace aspen::kv
