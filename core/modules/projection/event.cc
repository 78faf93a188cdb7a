#include "core/modules/projection/event.h"

#include <nlohmann/json.hpp>

#include "core/base/utf8.h"
#include "core/module/access.h"
#include "core/modules/projection/limits.h"

namespace aspen::projection {
namespace {

using Document = nlohmann::json;

constexpr uint64_t kMicrosecondsMax = INT64_MAX / kMicrosecond;
constexpr size_t kShownBytes = 64;
constexpr std::string_view kTypeNames[] = {"create", "update", "delete", "put"};

struct Vocabulary {
  const char* noun;
  const char* text;
  const char* mark;
  bool has_source;
};

Vocabulary vocabulary_of(ModelKind kind) {
  return kind == ModelKind::tasks ? Vocabulary{"task", "title", "completed", false}
                                  : Vocabulary{"memory", "content", "pinned", true};
}

Result<> check_text(const char* what, std::string_view text, size_t bytes_max) {
  if (text.size() > bytes_max)
    return fail(Code::LIMIT_EXCEEDED, "the {} is {} bytes; at most {}", what, text.size(), bytes_max);
  if (!is_utf8(text) || text.contains('\0'))
    return fail(Code::INVALID_ARGUMENT, "the {} must be UTF-8 without NUL", what);
  return {};
}

// The members from "id" on, and the closing brace.
Bytes encode_members(ModelKind kind, const Event& event) {
  const Vocabulary words = vocabulary_of(kind);
  Bytes json = "\"id\":" + Document(event.id).dump();
  const auto add = [&](const char* name, const auto& value) {
    if (value) json += fmt::format(",\"{}\":{}", name, Document(*value).dump());
  };
  add(words.text, event.text);
  add(words.mark, event.marked);
  add("tags", event.tags);
  if (words.has_source) add("source", event.source);
  add("created_us", event.created_us);
  add("updated_us", event.updated_us);
  return json + '}';
}

Result<Document> parse_object(BytesView json) {
  if (json.size() > kLineBytesMax)
    return fail(Code::LIMIT_EXCEEDED, "it is {} bytes; at most {}", json.size(), kLineBytesMax);
  // The library stops at a NUL.
  Document document =
      json.contains('\0') ? Document() : Document::parse(json.begin(), json.end(), nullptr, false);
  if (!document.is_object()) return fail(Code::INVALID_ARGUMENT, "it is not one JSON object in UTF-8");
  return document;
}

// Null stands for an absent member.
Result<> read_member(const Vocabulary& words, const std::string& name, const Document& value, Event& event) {
  const auto take = [&]<typename T>(std::optional<T>& to, bool fits, const char* type) -> Result<> {
    if (value.is_null()) return {};
    if (!fits) return fail(Code::INVALID_ARGUMENT, "\"{}\" must be {}", name, type);
    to = value.get<T>();
    return {};
  };
  if (name == "id") {
    std::optional<std::string> id;
    ASPEN_CHECK(take(id, value.is_string(), "a string"));
    event.id = id.value_or("");
    return {};
  }
  if (name == words.text) return take(event.text, value.is_string(), "a string");
  if (name == words.mark) return take(event.marked, value.is_boolean(), "true or false");
  if (name == "source" && words.has_source) return take(event.source, value.is_string(), "a string");
  if (name == "tags") {
    const auto is_string = [](const Document& tag) { return tag.is_string(); };
    return take(event.tags, value.is_array() && std::all_of(value.begin(), value.end(), is_string),
                "an array of strings");
  }
  if (name == "created_us" || name == "updated_us") {
    return take(name == "created_us" ? event.created_us : event.updated_us,
                value.is_number_unsigned() && value.get<uint64_t>() <= kMicrosecondsMax,
                "whole microseconds since 1970");
  }
  return fail(Code::INVALID_ARGUMENT,
              "a {} has no member {}; it has id, {}, {}, tags, {}created_us and updated_us", words.noun,
              aspen::quoted(name, kShownBytes), words.text, words.mark, words.has_source ? "source, " : "");
}

Result<Event> read_members(ModelKind kind, const Document& document, Event event) {
  for (auto member = document.begin(); member != document.end(); ++member)
    ASPEN_CHECK(read_member(vocabulary_of(kind), member.key(), member.value(), event));
  ASPEN_CHECK(check_event(kind, event));
  return event;
}

}  // namespace

const char* noun_of(ModelKind kind) {
  return vocabulary_of(kind).noun;
}

Result<> check_event(ModelKind kind, const Event& event) {
  const Vocabulary words = vocabulary_of(kind);
  ASPEN_CHECK(module::check_name("the id", event.id));
  if (!event.text && (event.type == Event::Type::create || event.type == Event::Type::put))
    return fail(Code::INVALID_ARGUMENT, "the {} has no {}", words.noun, words.text);
  if (event.text) ASPEN_CHECK(check_text(words.text, *event.text, kTextBytesMax));
  if (event.source && !words.has_source)
    return fail(Code::INVALID_ARGUMENT, "a {} has no source", words.noun);
  if (event.source) ASPEN_CHECK(check_text("source", *event.source, kSourceBytesMax));
  if (!event.tags) return {};
  if (event.tags->size() > kTagsMax)
    return fail(Code::LIMIT_EXCEEDED, "the {} has {} tags; at most {}", words.noun, event.tags->size(),
                kTagsMax);
  for (const std::string& tag : *event.tags) {
    if (tag.empty()) return fail(Code::INVALID_ARGUMENT, "a tag is empty; use 1 to {} bytes", kTagBytesMax);
    ASPEN_CHECK(check_text("tag", tag, kTagBytesMax));
  }
  return {};
}

Bytes encode_event(ModelKind kind, const Event& event) {
  return fmt::format(R"({{"type":"{}.{}","request":{},{})", noun_of(kind),
                     kTypeNames[static_cast<size_t>(event.type)], Document(event.request).dump(),
                     encode_members(kind, event));
}

Result<std::optional<Event>> parse_event(ModelKind kind, BytesView json) {
  ASPEN_TRY(Document document, parse_object(json));
  if (!document["type"].is_string()) return fail(Code::INVALID_ARGUMENT, "it has no \"type\"");
  const auto type = document["type"].get<std::string>();
  const std::string prefix = fmt::format("{}.", noun_of(kind));
  if (!type.starts_with(prefix)) return std::nullopt;
  const auto* name = std::ranges::find(kTypeNames, std::string_view(type).substr(prefix.size()));
  if (name == std::end(kTypeNames))
    return fail(Code::INVALID_ARGUMENT, "the type {} is unknown", aspen::quoted(type, kShownBytes));
  Event event{.type = static_cast<Event::Type>(name - kTypeNames)};
  if (document["request"].is_string()) event.request = document["request"].get<std::string>();
  document.erase("type");
  document.erase("request");
  return read_members(kind, document, std::move(event));
}

Bytes encode_line(ModelKind kind, const Item& item) {
  const Event event{Event::Type::put, {},          item.id,         item.text,      item.tags,
                    item.source,      item.marked, item.created_us, item.updated_us};
  return '{' + encode_members(kind, event) + '\n';
}

Result<Event> parse_line(ModelKind kind, BytesView json) {
  ASPEN_TRY(const Document document, parse_object(json));
  return read_members(kind, document, {});
}

}  // namespace aspen::projection
