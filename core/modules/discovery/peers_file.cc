#include "core/modules/discovery/peers_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstring>

#include "core/base/fork.h"
#include "core/modules/discovery/announcement.h"

namespace aspen::discovery {
namespace {

constexpr std::string_view kPeersHeader = "aspenpeers1";

// Removes from `text` its part up to the first of `separators`, and returns it.
std::string_view take_part(std::string_view& text, std::string_view separators) {
  text.remove_prefix(std::min(text.find_first_not_of(separators), text.size()));
  const std::string_view part = text.substr(0, text.find_first_of(separators));
  text.remove_prefix(part.size());
  return part;
}

std::unexpected<Error> peers_file_error(const char* verb, const std::string& path) {
  return fail(Code::IO, "cannot {} the peers file {}: {}", verb, path, std::strerror(errno));
}

}  // namespace

std::string format_peers(const RememberedPeers& peers, const NetworkId& network) {
  std::string text = fmt::format("{} {}\n", kPeersHeader, network.to_string());
  for (const auto& [peer, member] : peers) {
    text += fmt::format("{} {} {}\n", member ? "member" : "client", peer.node.to_string(), peer.address);
  }
  return text;
}

std::optional<RememberedPeers> parse_peers(std::string_view text, const NetworkId& network) {
  if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
  RememberedPeers peers;
  // A power failure can leave zeros.
  if (text.find_first_not_of(std::string_view(" \t\r\n\0", 5)) == std::string_view::npos) return peers;
  std::string_view header = take_part(text, "\r\n");
  if (take_part(header, " \t") != kPeersHeader) return std::nullopt;
  if (take_part(header, " \t") != network.to_string()) return peers;
  while (!text.empty()) {
    std::string_view line = take_part(text, "\r\n");
    const std::string_view role = take_part(line, " \t");
    const Result<NodeId> node = NodeId::parse(take_part(line, " \t"));
    const std::string_view address = take_part(line, " \t");
    if ((role == "member" || role == "client") && node && check_address(address)) {
      peers.push_back({{*node, std::string(address)}, role == "member"});
    }
  }
  return peers;
}

Result<RememberedPeers> read_peers(const std::string& path, const NetworkId& network) {
  struct stat info{};
  if (::stat(path.c_str(), &info) != 0) {
    const std::string folder = path.substr(0, path.rfind('/') + 1) + ".";
    if (errno == ENOENT && ::access(folder.c_str(), F_OK) == 0) return RememberedPeers();
    return peers_file_error("open", path);
  }
  std::optional<RememberedPeers> peers;
  if (S_ISREG(info.st_mode)) {
    const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd < 0) return peers_file_error("open", path);
    std::string text(kPeersFileBytesMax, '\0');
    const ssize_t size = ::read(fd, text.data(), text.size());
    ::close(fd);
    if (size < 0) return peers_file_error("read", path);
    text.resize(static_cast<size_t>(size));
    const bool whole = size == info.st_size;
    if (whole || text.contains(kPeersHeader)) peers = parse_peers(text, network);
  }
  if (peers) return std::move(*peers);
  return fail(Code::INVALID_ARGUMENT, "{} is not an aspen peers file; name a new file with `peers_file`",
              path);
}

Result<> write_peers(const std::string& path, std::string_view text) {
  // Several processes may share the file.
  std::string temporary = path + ".XXXXXX";
  const int fd = open_private([&] { return ::mkostemp(temporary.data(), O_CLOEXEC); });
  if (fd < 0) return peers_file_error("create", path);
  Result<> result;
  if (::write(fd, text.data(), text.size()) != std::ssize(text) ||
      ::rename(temporary.c_str(), path.c_str()) != 0) {
    result = peers_file_error("write", path);
    ::unlink(temporary.c_str());
  }
  close_private(fd);
  return result;
}

}  // namespace aspen::discovery
