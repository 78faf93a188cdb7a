#include "layers/mirror/snapshot.hpp"

#include <fcntl.h>
#include <sodium.h>
#include <sys/mman.h>
#include <unistd.h>

namespace mirror {
namespace {

Error spool_error() {
  return Error(Code::kIo, "cannot use a temporary file: " + std::generic_category().message(errno) +
                              "; set TMPDIR to a directory with free space");
}

}  // namespace

Spool::Spool() {
  const char* directory = std::getenv("TMPDIR");
  string path = string(directory != nullptr && *directory != 0 ? directory : "/tmp") + "/aspen-mirror-XXXXXX";
  const int descriptor = mkostemp(path.data(), O_CLOEXEC);
  if (descriptor < 0) throw spool_error();
  unlink(path.c_str());
  file_ = fdopen(descriptor, "w+");
  if (file_ != nullptr) return;
  close(descriptor);
  throw spool_error();
}

Spool::~Spool() {
  if (mapping_ != nullptr) munmap(mapping_, size_);
  std::fclose(file_);
}

void Spool::write(string_view bytes) {
  size_ += bytes.size();
  if (size_ > kSpoolBytesMax) throw Halt("the data has more than 64 GiB; mirror narrower prefixes");
  if (std::fwrite(bytes.data(), 1, bytes.size(), file_) != bytes.size()) throw spool_error();
}

string_view Spool::map() {
  if (size_ == 0) return {};
  if (std::fflush(file_) != 0) throw spool_error();
  void* mapping = mmap(nullptr, size_, PROT_READ, MAP_SHARED, fileno(file_), 0);
  if (mapping == MAP_FAILED) throw spool_error();
  mapping_ = mapping;
  return {static_cast<const char*>(mapping), size_};
}

Snapshot::Snapshot(string salt, bool with_values) : salt_(std::move(salt)), with_values_(with_values) {
  static_assert(kSaltBytes == crypto_shorthash_KEYBYTES);
  if (salt_.size() != kSaltBytes) throw Error(Code::kProtocol, "a comparison has a salt of the wrong size");
}

void Snapshot::add(string_view key, string_view value) {
  if (size() == kEntriesMax) throw Halt("there are more than 50 million keys; mirror narrower prefixes");
  const Digest hashed = hash_entry(key, value);
  hash_.add(hashed);
  uint64_t print = 0;
  crypto_shorthash(reinterpret_cast<unsigned char*>(&print), hashed.data(), hashed.size(),
                   reinterpret_cast<const unsigned char*>(salt_.data()));
  sums_.push_back(sums_.back() + print);
  offsets_.push_back(spool_.size());
  row_.clear();
  put_change(row_, {key, with_values_ ? value : bytes_of(hashed)});
  spool_.write(row_);
}

Change Snapshot::entry(size_t index) const {
  Decoder in(bytes_.substr(offsets_[index]));
  return take_change(in);
}

Digest Snapshot::entry_hash(size_t index) const {
  const Change row = entry(index);
  const string_view value = row.value.value_or("");
  if (with_values_) return hash_entry(row.key, value);
  Digest hashed{};
  std::ranges::copy(value, hashed.begin());
  return hashed;
}

size_t Snapshot::lower_bound(string_view key) const {
  const auto below = [&](uint64_t offset) { return Decoder(bytes_.substr(offset)).bytes() < key; };
  return static_cast<size_t>(std::ranges::partition_point(offsets_, below) - offsets_.begin());
}

}  // namespace mirror
