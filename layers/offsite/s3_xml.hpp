// The XML documents in which an S3 server answers.
#pragma once

#include "layers/offsite/storage.hpp"

namespace offsite {

struct ListPage {
  std::vector<Listed> objects;
  string next;  // the continuation token; empty on the last page
};

// Nothing unless it is a whole page of ListObjectsV2. Pruning must never act on a part of a listing.
std::optional<ListPage> parse_list_page(string_view xml, const string& prefix);

// The fields are empty if it is no error document.
struct Refusal {
  string code;
  string message;
  string region;
};
Refusal parse_refusal(string_view xml);

}  // namespace offsite
