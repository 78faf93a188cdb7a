// The backup that a command reads. The library reads a plain folder itself. A repository, in a folder or in
// object storage, is read by a process of the layer `offsite`, which the library asks through a socket.
#pragma once

#include <sys/types.h>

#include "tools/support/command_line.h"

namespace aspen::tools {

// Makes `aspen backup` and `aspen blob serve` commands of that layer, if they need it. Otherwise returns
// `words`.
Words with_offsite(const CLI::App& root, Words words);

class BackupSource {
 public:
  struct Arguments {
    std::string location, key_file, credentials;
    bool takes_newest = false;    // also if a repository's histories leave a doubt
    bool is_for_cluster = false;  // the running one, whose own history is meant
    // --key-file and --credentials.
    void add_options(CLI::App* command);
  };

  BackupSource() = default;
  ~BackupSource();
  BackupSource(const BackupSource&) = delete;

  // Returns the location for the library, which is valid while this lives; empty for an empty one. `ticket`
  // is for credentials in a vault.
  Result<std::string> open(const Arguments& arguments, const std::string& ticket = {});
  // The problem, if the backup names objects that outside storage has lost. Requires: the library is done.
  std::optional<std::string> check_outside() const;

 private:
  int socket_ = -1;
  pid_t process_ = 0;
};

}  // namespace aspen::tools
