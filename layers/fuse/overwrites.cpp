#include "layers/fuse/overwrites.hpp"

namespace layers::fuse {

aspen::WatchEvent OverwriteReader::next(Store& store, const std::string& key, uint64_t revision) {
  if (!watch_) {
    watch_ = store.wait(
        store.node.watch_open({.timeout = store.options().timeout, .key = key, .revision = revision + 1}));
  }
  while (const std::optional<aspen::WatchEvent> event = watch_->read(store.timeout)) {
    if (event->revision > revision) return *event;
  }
  throw aspen::Error(aspen::Code::kDeadlineExceeded, "the file's history did not arrive; see `aspen health`");
}

std::optional<std::vector<Overwrite>> OverwriteReader::read(Store& store, const aspen::Entry& row,
                                                            uint64_t content_version, uint64_t revision) {
  std::vector<Overwrite> found;
  const auto advance = [&](const aspen::Entry& version) {
    const Attributes attributes = Attributes::decode(version);
    // An earlier release adds 1, and does not describe its commits.
    if (attributes.content_version - content_version > 1) {
      if (!attributes.overwrite || attributes.overwrite->content_version != content_version) return false;
      found.push_back(*attributes.overwrite);
    }
    content_version = attributes.content_version;
    return true;
  };
  if (advance(row)) return found;
  try {
    while (revision < row.mod_revision) {
      const aspen::WatchEvent event = next(store, row.key, revision);
      if (event.entry.value.empty() || !advance(event.entry)) return std::nullopt;
      revision = event.revision;
    }
  } catch (const aspen::Error& error) {
    watch_.reset();
    if (error.code != aspen::Code::kCompacted) throw;
    return std::nullopt;
  }
  return found;
}

}  // namespace layers::fuse
