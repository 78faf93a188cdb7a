// Every decoder refuses its input or gives a value that is safe to use, and sealing loses nothing.
#include "layers/offsite/cutter.hpp"
#include "layers/offsite/formats.hpp"
#include "layers/offsite/s3_xml.hpp"
#include "layers/offsite/settings.hpp"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace offsite;
  const string input(reinterpret_cast<const char*>(data), size);
  if (const auto recipe = Recipe::decode(input); recipe && !Recipe::decode(recipe->encode())) std::abort();
  if (is_id(input) && began_ms(input) <= 0) std::abort();
  for (const char* part : {"", "blobs-"}) {
    if (Cutter().first_record(part, input).empty() != input.empty()) std::abort();
  }
  Lineage::decode(input);
  decode_moved_blobs(input);
  decode_index(input, 0);
  TarHeader::decode(input.substr(0, kTarBlockBytes));
  parse_list_page(input, "data/");
  parse_refusal(input);
  for (const Seal& seal : {Seal(std::nullopt), Seal(string(32, 'k'))}) {
    const string sealed = seal.close("a", input);
    if (seal.open("a", sealed) != input || seal.open("b", sealed)) std::abort();
    seal.open_blocks("a", 1, input);
  }
  parse_process_output(input);
  try {
    parse_settings(input, "default");
  } catch (const std::runtime_error&) {
    return 0;
  }
  return 0;
}
