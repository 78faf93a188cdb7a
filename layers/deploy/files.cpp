#include "layers/deploy/files.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <aspen/error.hpp>
#include <fstream>
#include <sstream>

namespace deploy {

void throw_io(const std::string& verb, const fs::path& path) {
  const std::string cause = std::generic_category().message(errno);
  throw aspen::Error(aspen::Code::kIo, "cannot " + verb + " " + path.string() + ": " + cause);
}

layers::Fd open_file(const fs::path& path, int flags, int mode) {
  layers::Fd file(open(path.c_str(), flags | O_CLOEXEC, mode));
  if (!file) throw_io((flags & O_CREAT) != 0 ? "create" : "open", path);
  return file;
}

void replace_file(const fs::path& path, std::string_view bytes, int mode) {
  const fs::path draft = path.string() + ".new";
  const layers::Fd file = open_file(draft, O_WRONLY | O_CREAT | O_TRUNC, mode);
  if (!layers::write_all(file.get(), bytes) || fsync(file.get()) != 0) throw_io("write", path);
  if (rename(draft.c_str(), path.c_str()) != 0) throw_io("replace", path);
  sync_directory(fs::absolute(path).parent_path());
}

void sync_directory(const fs::path& path) {
  if (fsync(open_file(path, O_RDONLY | O_DIRECTORY).get()) != 0) throw_io("sync", path);
}

std::string text_of(const fs::path& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

}  // namespace deploy
