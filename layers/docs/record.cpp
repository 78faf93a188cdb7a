#include "layers/docs/record.hpp"

#include "layers/support/text.hpp"

namespace layers::docs {
namespace {

constexpr size_t kNameBytesMax = 512;

bool is_name(std::string_view name) {
  const auto forbidden = [](unsigned char byte) { return byte < ' ' || byte == 0x7f || byte == '#'; };
  return !name.empty() && name.size() <= kNameBytesMax && !name.ends_with('/') && is_utf8(name) &&
         std::ranges::none_of(name, forbidden);
}

std::string zero_padded(uint64_t number, size_t width) {
  const std::string digits = std::to_string(number);
  return std::string(width - std::min(width, digits.size()), '0') + digits;
}

}  // namespace

Record Record::decode(const std::string& name, std::string_view value) {
  try {
    const Json row = parse_json(value);
    const auto count = [&](const char* member) { return field<uint64_t>(row, member); };
    return {field<std::string>(row, "id"),
            field<std::string>(row, "epoch"),
            field<Heads>(row, "heads"),
            count("changes"),
            count("waiting"),
            count("first"),
            count("next"),
            count("snapshot_bytes"),
            count("chunk_bytes")};
  } catch (const aspen::BadRequest& error) {
    throw damaged(name, std::string("in its record, ") + error.what());
  }
}

std::string Record::encode() const {
  return json_text({{"id", id},
                    {"epoch", epoch},
                    {"heads", heads},
                    {"changes", changes},
                    {"waiting", waiting},
                    {"first", first},
                    {"next", next},
                    {"snapshot_bytes", snapshot_bytes},
                    {"chunk_bytes", chunk_bytes}});
}

Json Record::info(const std::string& name) const {
  return {{"name", name},       {"id", id},           {"heads", heads},
          {"changes", changes}, {"waiting", waiting}, {"bytes", snapshot_bytes + chunk_bytes}};
}

Keys::Keys(const std::string& prefix, const std::string& name) : stem_(prefix + name) {
  if (!is_name(name)) {
    throw aspen::Error(
        aspen::Code::kInvalidArgument,
        "a document's name must be 1 to 512 bytes of UTF-8, without #, control characters or a final /");
  }
}

std::optional<std::string> Keys::name_in(std::string_view prefix, std::string_view key) {
  key.remove_prefix(prefix.size());
  const std::string_view name = key.substr(0, key.find('#'));
  if (name.size() == key.size() || !is_name(name)) return std::nullopt;
  return std::string(name);
}

std::string Keys::piece(size_t number) const {
  return stem_ + "#a" + zero_padded(number, 2);
}

std::string Keys::chunk(uint64_t number) const {
  return stem_ + "#c" + zero_padded(number, 20);
}

aspen::Error not_found(const std::string& name) {
  return {aspen::Code::kNotFound, "there is no document `" + name + "`"};
}

aspen::Error damaged(const std::string& name, const std::string& cause) {
  return {aspen::Code::kCorrupt, "the stored document `" + name + "` is damaged (" + cause +
                                     "); delete it, and put an editor's copy or one from a backup"};
}

void check_id(const std::string& name, const Record& record, const std::string& wanted) {
  if (!wanted.empty() && wanted != record.id) {
    throw aspen::Error(aspen::Code::kFenced,
                       "the document `" + name + "` was deleted and created again; open it anew");
  }
}

}  // namespace layers::docs
