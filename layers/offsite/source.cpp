#include "layers/offsite/source.hpp"

#include <iostream>

#include "layers/offsite/progress.hpp"
#include "layers/support/process.hpp"

namespace offsite {
namespace {

// Takes the id off the end of the location, if it has one.
string take_id(Location& location) {
  string id = location.last_part();
  if (location.path.empty() || !is_id(id)) return "";
  location.path.resize(location.path.size() - std::min(location.path.size(), id.size() + 1));
  return id;
}

void warn_of_outside(const Recipe& recipe) {
  if (recipe.outside_blobs == 0) return;
  warn("this backup needs outside storage for " + std::to_string(recipe.outside_blobs) +
       " of its blobs; `aspen verify` does not read those, and `aspen health` checks them" +
       (recipe.confirmed ? "" : "; some were missing or out of reach when the backup was made"));
}

class Source {
 public:
  explicit Source(Access access) : id_(take_id(access.location)), repository_(access, false) {
    if (id_.empty()) id_ = newest_in(repository_.list(kRecipes));
    if (id_.empty())
      fail(Code::kNotFound,
           repository_.place() + " has no backup: its first upload is running or was interrupted");
    std::optional<Recipe> recipe = repository_.recipe(id_);
    if (!recipe) {
      check_kept();
      fail(Code::kCorrupt, repository_.place() + '/' + kRecipes + id_ +
                               " is damaged; `aspen offsite list` shows other backups");
    }
    recipe_ = *std::move(recipe);
    warn_of_outside(recipe_);
    total_bytes_ = recipe_.bytes();
    for (const File& file : recipe_.files) files_[file.name] = &file;
  }

  string list() const {
    string lines;
    for (const File& file : recipe_.files) lines += std::to_string(file.bytes()) + ' ' + file.name + '\n';
    return lines;
  }

  string get(const string& name) try {
    const auto found = files_.find(name);
    if (found == files_.end())
      fail(Code::kNotFound, "backup " + id_ + " has no file " + layers::display(name, 100));
    string content = assemble(*found->second);
    read_bytes_ += content.size();
    progress_.show("downloaded " + mib_text(read_bytes_) + "; the backup has " + mib_text(total_bytes_));
    if (found->second + 2 >= recipe_.files.data() + recipe_.files.size())
      progress_.clear();  // the caller prints next
    return content;
  } catch (const aspen::Error& error) {
    if (error.code == Code::kCorrupt) check_kept();
    throw;
  }

 private:
  void check_kept() const {
    if (!repository_.has(kRecipes + id_))
      fail(Code::kNotFound, repository_.place() + " has no backup " + id_ +
                                ": it was pruned or never finished; see `aspen offsite list`");
  }

  // One request for each pack. A pack has its records in the order of the files, so the range has few others.
  string assemble(const File& file) const {
    struct Share {
      uint32_t begin = UINT32_MAX, end = 0;
      std::vector<std::pair<size_t, Extent>> pieces;  // with their positions in the file
    };
    std::map<uint32_t, Share> shares;
    std::vector<uint32_t> packs;
    size_t size = 0;
    for (const Extent& extent : file.extents) {
      Share& share = shares[extent.pack];
      if (share.pieces.empty()) packs.push_back(extent.pack);
      share.begin = std::min(share.begin, extent.offset);
      share.end = std::max(share.end, extent.offset + extent.length);
      share.pieces.emplace_back(size, extent);
      size += extent.length;
    }
    string content(size, '\0');
    in_parallel(packs.size(), [&](size_t i) {
      const Share& share = shares.at(packs[i]);
      const string bytes = repository_.read_range(kData + recipe_.packs[packs[i]] + kPackSuffix,
                                                  {share.begin, share.end - share.begin});
      for (const auto& [at, extent] : share.pieces)
        bytes.copy(&content[at], extent.length, extent.offset - share.begin);
    });
    return content;
  }

  string id_;
  const Repository repository_;
  Recipe recipe_;
  std::map<string, const File*> files_;
  Progress progress_;
  uint64_t read_bytes_ = 0;
  uint64_t total_bytes_ = 0;
};

string error_line(Code code, string message) {
  constexpr std::array kKnown{Code::kNotFound, Code::kCorrupt, Code::kPermissionDenied,
                              Code::kInvalidArgument, Code::kIo};
  if (std::ranges::count(kKnown, code) == 0) code = Code::kUnavailable;
  std::ranges::replace(message, '\n', ' ');
  return string("error ") + aspen_error_name(static_cast<int32_t>(code)) + ' ' +
         layers::safe_message(message);
}

}  // namespace

void serve_source(const std::function<Access()>& find) {
  std::optional<Source> source;
  constexpr std::streamsize kRequestBytesMax = 65'536;
  for (string buffer(kRequestBytesMax, '\0'); std::cin.getline(buffer.data(), kRequestBytesMax);) {
    const string request = buffer.substr(0, buffer.find('\0'));
    string line, body;
    try {
      if (request != "list" && !request.starts_with("get "))
        fail(Code::kInvalidArgument, "a request is `list` or `get NAME`");
      if (!source) source.emplace(find());
      body = request == "list" ? source->list() : source->get(request.substr(4));
      line = "ok " + std::to_string(body.size());
    } catch (const aspen::Error& error) {
      line = error_line(error.code, error.what());
    } catch (const std::runtime_error& error) {
      line = error_line(Code::kInvalidArgument, error.what());
    }
    if (!layers::write_all(STDOUT_FILENO, line + '\n') || !layers::write_all(STDOUT_FILENO, body)) return;
  }
  if (!std::cin.eof()) fail(Code::kLimitExceeded, "a request is over 64 KiB; it is `list` or `get NAME`");
}

}  // namespace offsite
