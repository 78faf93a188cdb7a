#include "layers/docs/automerge.hpp"

#include "layers/support/text.hpp"

extern "C" {
void* aspen_automerge_new();
void aspen_automerge_free(void* document);
uint32_t aspen_automerge_call(void* document, uint32_t operation, const char* input, size_t size,
                              void (*sink)(void* context, const char* output, size_t size), void* context);
}

namespace layers::docs {
namespace {

constexpr uint32_t kFlagLimit = 2;
constexpr uint32_t kFlagSpoiled = 4;
constexpr size_t kPathSegmentsMax = 128;

std::string packed_hashes(const Heads& heads) {
  std::string hashes;
  for (const std::string& head : heads) {
    const std::optional<std::string> hash = from_hex(head);
    if (!hash || hash->size() != 32)
      throw aspen::BadRequest("a head must have 64 hex digits", aspen::Applied::kNo);
    hashes += *hash;
  }
  return hashes;
}

// These write the input that shim/src/edit.rs describes.
void append_count(std::string& out, size_t count) {
  for (; count >= 0x80; count >>= 7U) out += static_cast<char>(count | 0x80U);
  out += static_cast<char>(count);
}

void append_text(std::string& out, std::string_view text) {
  append_count(out, text.size());
  out += text;
}

void append_value(std::string& out, const Json& value) {
  if (value.is_structured()) {
    out += value.is_array() ? '[' : '{';
    append_count(out, value.size());
    for (auto item = value.begin(); item != value.end(); ++item) {
      if (value.is_object()) append_text(out, item.key());
      append_value(out, *item);
    }
  } else if (value.is_string()) {
    append_text(out += 's', value.get_ref<const std::string&>());
  } else if (value.is_number()) {
    const bool huge = value.is_number_unsigned() && !std::in_range<int64_t>(value.get<uint64_t>());
    out += value.is_number_float() ? 'd' : huge ? 'u' : 'i';
    append_text(out, value.dump());
  } else {
    out += value.dump().front();
  }
}

aspen::Strings pointer_segments(const std::string& text) {
  aspen::Strings segments;
  try {
    for (Json::json_pointer pointer(text); !pointer.empty(); pointer.pop_back())
      segments.push_back(pointer.back());
  } catch (const Json::exception&) {
    segments.clear();
  }
  if (segments.empty() || segments.size() > kPathSegmentsMax) {
    throw aspen::BadRequest("the path must be a JSON pointer of 1 to 128 segments, such as /tasks/0/title",
                            aspen::Applied::kNo);
  }
  return {segments.rbegin(), segments.rend()};
}

}  // namespace

Automerge::Automerge() : document_(aspen_automerge_new(), aspen_automerge_free) {}

std::string Automerge::call(Operation operation, std::string_view input) {
  std::string output;
  const auto sink = [](void* to, const char* data, size_t size) noexcept {
    static_cast<std::string*>(to)->assign(data, size);
  };
  const uint32_t flags =
      aspen_automerge_call(document_.get(), operation, input.data(), input.size(), sink, &output);
  if (flags == 0) return output;
  spoiled_ = spoiled_ || (flags & kFlagSpoiled) != 0;
  throw Refusal(safe_message(output), (flags & kFlagLimit) != 0);
}

std::string Automerge::set(const std::string& pointer, const Json* value) {
  const aspen::Strings segments = pointer_segments(pointer);
  std::string input;
  append_count(input, segments.size());
  for (const std::string& segment : segments) append_text(input, segment);
  if (value != nullptr) append_value(input, *value);
  return call(kSet, input);
}

Summary Automerge::summary() {
  const Json found = Json::parse(call(kSummary, {}));
  return {found["heads"], found["missing"], found["changes"], found["operations"], found["waiting"]};
}

std::string Automerge::changes_since(const Heads& heads) {
  return call(kChangesSince, packed_hashes(heads));
}

std::string Automerge::offer(const Heads& heads) {
  return call(kOffer, packed_hashes(heads));
}

}  // namespace layers::docs
