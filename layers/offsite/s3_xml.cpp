#include "layers/offsite/s3_xml.hpp"

#include <pugixml.hpp>

namespace offsite {

std::optional<ListPage> parse_list_page(string_view xml, const string& prefix) {
  pugi::xml_document document;
  if (!document.load_buffer(xml.data(), xml.size())) return std::nullopt;
  const pugi::xml_node root = document.child("ListBucketResult");
  ListPage page;
  if (string_view(root.child_value("IsTruncated")) != "false") {
    page.next = root.child_value("NextContinuationToken");
    if (page.next.empty()) return std::nullopt;
  }
  for (const pugi::xml_node object : root.children("Contents")) {
    const string key = object.child_value("Key");
    const int64_t modified_ms = parse_time_ms(object.child_value("LastModified"), "%Y-%m-%dT%H:%M:%S");
    if (!key.starts_with(prefix) || modified_ms < 0) return std::nullopt;
    if (key != prefix)
      page.objects.push_back(
          {key.substr(prefix.size()), object.child("Size").text().as_ullong(), modified_ms});
  }
  return page;
}

Refusal parse_refusal(string_view xml) {
  pugi::xml_document document;
  document.load_buffer(xml.data(), xml.size());
  const auto text = [&](const char* name) {
    return layers::display(document.child("Error").child_value(name), 200);
  };
  return {text("Code"), trimmed(text("Message"), ". "), text("Region")};
}

}  // namespace offsite
