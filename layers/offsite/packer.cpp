#include "layers/offsite/packer.hpp"

#include <numeric>
#include <random>

namespace offsite {
namespace {

constexpr size_t kPackBytes = 8 * kMiB;
constexpr size_t kCheckedBytes = 32 * kMiB;

// A random sample of the packs is read back, so that damage is not handed on from backup to backup for ever.
std::vector<bool> choose_checked(const std::vector<Listed>& packs) {
  std::vector<size_t> order(packs.size());
  std::iota(order.begin(), order.end(), 0);
  std::ranges::shuffle(order, std::mt19937(std::random_device()()));
  std::vector<bool> checked(packs.size());
  uint64_t bytes = 0;
  for (const size_t i : order) {
    checked[i] = bytes < kCheckedBytes;
    bytes += packs[i].bytes;
  }
  return checked;
}

}  // namespace

Packer::Packer(Repository& repository, Claim& claim) : repository_(repository), claim_(claim) {
  const std::vector<bool> checked = choose_checked(claim.packs());
  std::deque<bool> intact(checked.size());  // a vector's bits cannot be set in parallel
  in_parallel(checked.size(), [&](size_t i) { intact[i] = adopt(i, checked[i]); });
  if (std::ranges::count(intact, false) > 0) {
    warn("earlier backups may be damaged; reading back all that this one reuses");
    std::erase_if(stored_, [&](const Indexed& record) { return !checked[record.extent.pack]; });
    in_parallel(checked.size(), [&](size_t i) {
      if (intact[i] && !checked[i]) adopt(i, true);
    });
  }
  // Of two copies the same pack always wins, so that the other one falls out of use.
  std::ranges::sort(stored_, {},
                    [](const Indexed& record) { return std::tie(record.digest, record.extent.pack); });
}

bool Packer::adopt(size_t pack, bool read_back) {
  claim_.renew();
  const string stem = kData + claim_.packs()[pack].name;
  const auto distrust = [&](const char* suffix) {
    warn(repository_.place() + '/' + stem + suffix + " is damaged; this backup does not use it");
    return false;
  };
  const auto records =
      decode_index(repository_.read(stem + kIndexSuffix).value_or(""), static_cast<uint32_t>(pack));
  if (!records) return distrust(kIndexSuffix);
  const Extent last = records->back().extent;
  if (repository_.seal().sealed_bytes(last.offset + last.length) != claim_.packs()[pack].bytes ||
      (read_back && !repository_.read(stem + kPackSuffix)))
    return distrust(kPackSuffix);
  const std::lock_guard lock(adopting_);
  stored_.insert(stored_.end(), records->begin(), records->end());
  return true;
}

File Packer::store(const string& name, string_view content) {
  claim_.renew();
  // Keys, logs and blobs change at different rates, so they share no pack.
  const string part = name.substr(0, name.find_first_of("0123456789"));
  if (std::exchange(part_, part) != part) send_pack();
  std::vector<Extent> extents;
  while (!content.empty()) {
    const string_view record = cutter_.first_record(part, content);
    content.remove_prefix(record.size());
    const Extent next = place(record);
    if (!extents.empty() && extents.back().pack == next.pack &&
        extents.back().offset + extents.back().length == next.offset) {
      extents.back().length += next.length;
    } else {
      extents.push_back(next);
    }
  }
  return {name, std::move(extents)};
}

Recipe Packer::finish() {
  send_pack();
  wait_until(0);
  return std::move(recipe_);
}

Extent Packer::place(string_view record) {
  const Digest digest = repository_.seal().digest(record);
  const auto length = static_cast<uint32_t>(record.size());
  const auto found = std::ranges::lower_bound(stored_, digest, {}, &Indexed::digest);
  if (found != stored_.end() && found->digest == digest)
    return {number_of(claim_.packs()[found->extent.pack].name), found->extent.offset, length};
  if (pack_.size() + length > kPackBytes) send_pack();
  if (pack_.empty()) {
    pack_name_ = claim_.id() + '.' + std::to_string(recipe_.packs.size());
    pack_.reserve(kPackBytes);
  }
  const Extent extent{number_of(pack_name_), static_cast<uint32_t>(pack_.size()), length};
  pack_ += record;
  append_to_index(index_, digest, length);
  return extent;
}

uint32_t Packer::number_of(const string& pack) {
  const auto [entry, is_new] = numbers_.try_emplace(pack, recipe_.packs.size());
  if (is_new) recipe_.packs.push_back(pack);
  return entry->second;
}

void Packer::send_pack() {
  if (pack_.empty()) return;
  wait_until(kTransfersMax - 1);
  const auto send = [this](const string& stem, const string& pack, const string& index) {
    repository_.write(stem + kPackSuffix, pack);
    repository_.write(stem + kIndexSuffix, index);
  };
  transfers_.push_back(std::async(std::launch::async, send, kData + pack_name_, std::exchange(pack_, {}),
                                  std::exchange(index_, {})));
}

void Packer::wait_until(size_t transfers) {
  for (; transfers_.size() > transfers; transfers_.pop_front()) transfers_.front().get();
}

}  // namespace offsite
