#include "tools/support/entry.h"

namespace aspen::tools {

std::string prefix_end(std::string prefix) {
  while (!prefix.empty() && prefix.back() == '\xff') prefix.pop_back();
  if (!prefix.empty()) ++prefix.back();
  return prefix;
}

void add_bytes(Json& document, const std::string& name, std::string_view bytes) {
  document[name] = is_utf8(bytes) ? Json(std::string(bytes)) : Json(nullptr);
  document[name + "_base64"] = to_base64(bytes);
}

Json entry_json(const aspen_entry_t& entry, uint64_t lease, bool keys_only) {
  Json document;
  add_bytes(document, "key", key_of(entry));
  if (!keys_only) add_bytes(document, "value", value_of(entry));
  document["create_revision"] = entry.create_revision;
  document["mod_revision"] = entry.mod_revision;
  document["version"] = entry.version;
  document["lease"] = lease != 0 ? Json(lease) : Json(nullptr);
  return document;
}

void add_key_encoding(CLI::App* command, Encoding& encoding) {
  CLI::Option* hex = command->add_flag_callback(
      "--hex", [&encoding] { encoding = Encoding::HEX; }, "keys on the command line are hex");
  hex->option_text(" ");
  command
      ->add_flag_callback(
          "--base64", [&encoding] { encoding = Encoding::BASE64; }, "keys on the command line are base64")
      ->option_text(" ")
      ->excludes(hex);
}

void add_read(CLI::App* command, ReadArguments& read) {
  command->add_flag("--stale", read.stale, "read from the nearest member; faster, but may be out of date");
  Program::add_time(command, "--max-age", read.age_max_ns,
                    "like --stale, with a maximum staleness such as 2s");
  command->add_option("--revision", read.revision, "read at this revision")
      ->option_text("N")
      ->transform(Program::whole_number());
}

}  // namespace aspen::tools
