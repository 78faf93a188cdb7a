#include "core/module/steps/step.h"

#include "core/base/utf8.h"
#include "core/module/access.h"
#include "core/module/object_name.h"
#include "core/module/system_store.h"

namespace aspen::coord {

const char* to_string(Kind kind) {
  return kKindNames[static_cast<size_t>(kind) - 1];
}

kv::Op to_op(const Step& step) {
  return {.kind = kv::Op::Kind::step, .key = step.name, .value = codec::encode(step)};
}

Result<Step> to_step(const kv::Op& op) {
  const module::ObjectName object(op.key);
  ASPEN_CHECK(module::check_name("name", object.name));
  ASPEN_TRY(Step step, codec::decode<Step>(op.value, "step"));
  if (step.action != Step::Action::drop && (step.kind == Kind::job_board) != object.is_job_kind())
    return fail(Code::INVALID_ARGUMENT, "name {} is not valid for a {}",
                quoted(op.key, module::kNameBytesMax), to_string(step.kind));
  step.name = op.key;
  return step;
}

std::optional<Step> step_head(const kv::Op& op) {
  struct {
    Kind kind = Kind::lock;
    Step::Action action = Step::Action::apply;
    ClaimId claim;
    BytesView body;
  } head;
  codec::Decoder decoder{wire::Reader(op.value)};
  if (op.kind != kv::Op::Kind::step || decoder.in.begin() != Step::kKind) return std::nullopt;
  Step::fields(head, decoder);
  if (!decoder.in.ok()) return std::nullopt;
  return Step{.kind = head.kind, .claim = head.claim, .action = head.action};
}

Step fence_step(std::string name, uint64_t token) {
  return {.name = std::move(name), .claim = {.number = token}, .action = Step::Action::fence};
}

Bytes sortable(uint64_t number) {
  Bytes bytes(sizeof number, '\0');
  for (size_t i = sizeof number; i-- > 0; number >>= 8U) bytes[i] = static_cast<char>(number);
  return bytes;
}

uint64_t from_sortable(BytesView bytes) {
  uint64_t number = 0;
  for (const char byte : bytes.substr(0, sizeof number)) number = (number << 8U) | static_cast<uint8_t>(byte);
  return number;
}

Bytes header_key(std::string_view name) {
  return module::system_key(module::Area::coord, name);
}

Bytes stored_bytes_key() {
  return module::system_key(module::Area::coord_line, {}) + '\0';
}

Bytes claim_key(ClaimId id, std::string_view name) {
  return module::system_key(module::Area::coord_lease, sortable(id.lease)) + sortable(id.number).append(name);
}

Bytes timer_key(WallNs time, BytesView rest) {
  return module::system_key(module::Area::coord_timer, sortable(static_cast<uint64_t>(time))).append(rest);
}

std::string describe(Kind kind, std::string_view name) {
  if (kind == Kind::job_board) name = module::ObjectName(name).name;
  return fmt::format("{} {}", to_string(kind), quoted(name, module::kNameBytesMax));
}

Result<> check_kind(std::string_view name, Kind actual, Kind wanted) {
  if (actual == wanted) return {};
  return fail(code::WRONG_KIND, "the name belongs to the {}; give the {} another name",
              describe(actual, name), to_string(wanted));
}

}  // namespace aspen::coord
