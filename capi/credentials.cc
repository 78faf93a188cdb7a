#include "capi/credentials.h"

#include <cstring>
#include <filesystem>
#include <fstream>

#include "capi/calls/arguments.h"
#include "capi/op.h"
#include "core/base/defaults_gen.h"
#include "core/base/limits.h"
#include "core/base/log.h"
#include "core/crypto/root_key.h"
#include "core/group/node_file.h"
#include "core/node/forming_protocol.h"

namespace aspen::capi {
namespace {

Result<Bytes> read_start_of(const char* what, const std::string& path, size_t bytes_max) {
  std::ifstream file(path, std::ios::binary);
  Bytes bytes(bytes_max, '\0');
  file.read(bytes.data(), static_cast<std::streamsize>(bytes.size()));
  if (file.bad() || !file.is_open())
    return fail(Code::IO, "cannot read the {} {}: {}", what, path, std::strerror(errno));
  bytes.resize(static_cast<size_t>(file.gcount()));
  return bytes;
}

Result<std::string> read_ticket_file(const std::string& path) {
  ASPEN_TRY(std::string text, read_start_of("ticket file", path, 16 * limits::kTicketBytesMax));
  std::erase(text, '\0');  // of UTF-16, which may lack its byte order mark
  if (crypto::normalize_ticket(text).empty())
    return fail(Code::TICKET_INVALID, "the ticket file {} is empty", path);
  return text;
}

Result<std::string> export_root_key(const std::string& dir) {
  const std::string path = dir + "/node";
  if (std::error_code error; !std::filesystem::exists(path, error) && !error)
    return fail(Code::NOT_FOUND, "{} holds no node; name the founder's data directory", dir);
  ASPEN_TRY(const Bytes bytes, read_start_of("node file", path, node::kNodeFileBytesMax));
  ASPEN_TRY(const node::NodeFile file, node::decode_node_file(bytes, path));
  if (file.root_seed) return crypto::format_root_key(*file.root_seed);
  return fail(
      Code::NOT_FOUND,
      "{} holds no root key. The member that was started with `--bootstrap` has it. In a cluster that "
      "was formed from a secret, the secret is the root key",
      dir);
}

}  // namespace

Result<> convert_ticket(const char* given, node::NodeOptions& options) {
  options.ticket = given != nullptr ? given : "";
  const bool reads_files = options.defaults.value(defaults::kTicketFiles) == std::string_view("follow");
  if (!options.ticket.starts_with('@') || !reads_files) return {};
  const std::string path = given_path(options.ticket.substr(1).c_str());
  ASPEN_TRY(options.ticket, read_ticket_file(path));
  // A pipe can be read only once.
  if (std::error_code error; std::filesystem::is_regular_file(path, error))
    options.reread_ticket = [path] { return read_ticket_file(path); };
  return {};
}

Result<Bytes> read_secret(const std::string& path) {
  ASPEN_TRY(Bytes text, read_start_of("secret file", path, 2 * node::forming::kSecretBytesMax));
  // Decoding it would change the network id of the clusters that were formed from such a file.
  const bool is_utf16 = (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff")) && text.contains('\0');
  if (is_utf16 && !crypto::is_root_key(text)) {
    log(LogLevel::warn,
        "the secret file {} is UTF-16, so it is another secret than the same text in UTF-8; give all nodes "
        "copies of one file",
        path);
  }
  // Editors and shells differ in what they put around it.
  if (text.starts_with("\xEF\xBB\xBF")) text.erase(0, 3);
  text.erase(text.find_last_not_of(" \t\r\n") + 1);
  text.erase(0, text.find_first_not_of(" \t\r\n"));
  if (text.empty()) return fail(Code::INVALID_ARGUMENT, "the secret file {} is empty", path);
  return text;
}

}  // namespace aspen::capi

int32_t aspen_root_key_export(const char* dir, aspen_op_t** op) {
  if (op == nullptr) return ASPEN_INVALID_ARGUMENT;
  *op = nullptr;
  if (dir == nullptr) return ASPEN_INVALID_ARGUMENT;
  aspen::crypto::initialize();
  const auto state = aspen::capi::make_op(nullptr, 0, op);
  aspen::capi::OpResult result;
  if (aspen::Result<std::string> key = aspen::capi::export_root_key(aspen::capi::given_path(dir))) {
    result.text = *std::move(key);
  } else {
    result.error = std::move(key).error();
  }
  state->complete(std::move(result));
  return ASPEN_OK;
}
