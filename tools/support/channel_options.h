// What `aspen sub` and `aspen channel` share.
#pragma once

#include <fmt/ranges.h>

#include "tools/support/mesh_client.h"

namespace aspen::tools {

// By their values in aspen.h.
inline constexpr std::array kDeliveryNames = {"automatic", "lossy", "ordered", "reliable"};
inline constexpr std::array kOverflowNames = {"automatic", "block", "drop_oldest", "drop_newest",
                                              "disconnect"};

void add_channel_policy(Program& program);

// A repeatable option whose values C takes as a list.
class TagOption {
 public:
  void add_to(CLI::App* command, const std::string& name, const std::string& who) {
    command->add_option(name, tags_, "only " + who + " with this tag, or for !TAG without it; repeatable")
        ->option_text("TAG")
        ->allow_extra_args(false);
  }
  void lend(const char* const*& items, size_t& count) {
    for (const std::string& tag : tags_) pointers_.push_back(tag.c_str());
    items = pointers_.data();
    count = pointers_.size();
  }

 private:
  std::vector<std::string> tags_;
  std::vector<const char*> pointers_;
};

// Rewrites one of `names` as its index.
inline CLI::Validator index_in(std::span<const char* const> names) {
  auto rewrite = [names](std::string& text) {
    std::ranges::replace(text, '-', '_');
    const auto found = std::ranges::find(names, text);
    if (found == names.end()) return fmt::format("expected one of {}", fmt::join(names.subspan(1), ", "));
    text = std::to_string(found - names.begin());
    return std::string();
  };
  return {rewrite, ""};
}

template <typename Options>
void add_subscription_options(CLI::App* command, Options& options) {
  command->add_option("--delivery", options.delivery, "lossy, ordered or reliable")
      ->option_text("CLASS")
      ->transform(index_in(kDeliveryNames));
  command
      ->add_option("--overflow", options.overflow, "when full: block, drop-oldest, drop-newest or disconnect")
      ->option_text("ACTION")
      ->transform(index_in(kOverflowNames));
  command->add_option("--queue-bytes", options.queue_bytes, "limit of unread bytes; default: 16MiB")
      ->option_text("SIZE")
      ->transform(Program::byte_size());
  command->add_option("--queue-messages", options.queue_messages, "limit of unread messages; default: none")
      ->option_text("N")
      ->transform(Program::whole_number());
}

}  // namespace aspen::tools
