#include "layers/offsite/archive.hpp"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

namespace offsite {
namespace {

constexpr int kPollMs = 50;

}  // namespace

Archive::Archive(const aspen::Node& node, aspen::BackupOptions options, Stop stop) : stop_(std::move(stop)) {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC | O_NONBLOCK) != 0)
    fail(Code::kIo, "cannot make a pipe: " + std::generic_category().message(errno));
  reading_ = layers::Fd(ends[0]);
  writing_ = layers::Fd(ends[1]);
  ::fcntl(writing_.get(), F_SETPIPE_SZ, static_cast<int>(kMiB));
  options.stream = writing_.get();
  op_ = node.backup("", options);
}

// The pipe must outlive the engine's last write.
Archive::~Archive() {
  op_->cancel();
  op_->wait_for(aspen::kForever);
}

bool Archive::next(string& name, string& content) {
  string block;
  read(block, kTarBlockBytes);
  if (block.front() == '\0') return false;
  const std::optional<TarHeader> header = TarHeader::decode(block);
  if (!header) fail(Code::kCorrupt, "the engine's archive has a header that is not valid");
  name = header->name;
  read(content, header->bytes);
  read(block, (kTarBlockBytes - header->bytes % kTarBlockBytes) % kTarBlockBytes);
  return true;
}

void Archive::sip() {
  // A pipe has free space again only after a whole page was read.
  string page(static_cast<size_t>(::getpagesize()), '\0');
  const ssize_t got = ahead_.size() < 16 * kMiB ? ::read(reading_.get(), page.data(), page.size()) : 0;
  if (got > 0) ahead_.append(page, 0, static_cast<size_t>(got));
}

Json Archive::finish() {
  return Json::parse(op_->get(stop_));
}

void Archive::read(string& into, size_t bytes) {
  into.resize(bytes);
  size_t done = ahead_.copy(into.data(), bytes);
  ahead_.erase(0, done);
  while (done < bytes) {
    check_stop(stop_);
    const bool ended = op_->done();
    if (const ssize_t got = ::read(reading_.get(), &into[done], bytes - done); got > 0) {
      done += static_cast<size_t>(got);
    } else if (ended) {
      op_->get();
      fail(Code::kCorrupt, "the engine's archive ends early");
    } else {
      pollfd input{reading_.get(), POLLIN, 0};
      ::poll(&input, 1, kPollMs);
    }
  }
}

}  // namespace offsite
