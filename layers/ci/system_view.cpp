#include "layers/ci/system_view.hpp"

#include <glob.h>

#include <filesystem>
#include <set>
#include <span>

namespace ci {
namespace {

namespace fs = std::filesystem;

constexpr std::array kSystemFolders{"/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64"};

// Patterns for glob(3). No entry may cover a file in which a tool expects credentials, such as Maven's
// settings.xml, pip.conf, npmrc, gitconfig, php.ini or Renviron.site.
constexpr std::array kSystemSettings{
    "/etc/{alternatives*,ld.so.cache,ld.so.conf,ld.so.conf.d,os-release,debian_version,dpkg/origins}",
    "/etc/{protocols,services,mime.types,locale.alias,terminfo*,fonts*}",
    "/etc/{ssl/certs,ssl/openssl.cnf,pki/ca-trust,pki/tls/certs,pki/java,crypto-policies*}",
    "/etc/{java*,maven/m2.conf,maven/logging,maven/toolchains.xml,m2.conf}",
    "/etc/{python*,perl*,php/*/mods-available,php/*/cli/conf.d,php.d}",
    "/etc/R/{Makeconf,Renviron,javaconf,ldpaths,repositories}",
    "/etc/{mono/config,dotnet/install_location*,ocamlfind.conf,clang}",
    "/etc/{xml,sgml,groff,texmf,ImageMagick-*}",
    "/var/lib/{ghc,texmf,sgml-base}",
};

// The settings of programs that were installed into /usr or /usr/local.
constexpr std::array kPrefixSettings{"/usr/etc", "/usr/local/etc"};

// The folders in /usr in which tools look for the files of kCredentialNames.
constexpr std::array kCredentialFolders{
    "/usr/{,local/,local/*/}{.,etc,etc/*,lib/node_modules/npm}",
    "/usr/{share,lib,local,local/*}/*/conf",
};
constexpr std::array kCredentialNames{
    "settings.xml", "settings-security.xml", "pip.conf", "npmrc", "yarnrc", "gitconfig", "gemrc", "condarc",
    ".condarc"};

// The paths that match, each with the same path without links.
template <class Patterns>
std::map<string, string> real_paths_of(const Patterns& patterns) {
  std::map<string, string> paths;
  for (const char* pattern : patterns) {
    glob_t found{};
    glob(pattern, GLOB_BRACE, nullptr, &found);
    for (const char* path : std::span(found.gl_pathv, found.gl_pathc)) {
      std::error_code error;
      if (const fs::path real = fs::canonical(path, error); !error) paths[path] = real;
    }
    globfree(&found);
  }
  return paths;
}

// Those that can be listed.
std::vector<fs::directory_entry> listed_entries(const string& folder) {
  std::vector<fs::directory_entry> entries;
  std::error_code error;
  for (fs::directory_iterator each(folder, error); !error && each != fs::directory_iterator();
       each.increment(error))
    entries.push_back(*each);
  return entries;
}

bool is_private(const fs::file_status& status) {
  const fs::perms needed =
      fs::perms::others_read | (fs::is_directory(status) ? fs::perms::others_exec : fs::perms::none);
  return (status.permissions() & needed) != needed;
}

// Also of a copy, such as settings.xml.bak.
bool is_credential_name(const string& name) {
  return std::ranges::any_of(kCredentialNames, [&](const string& known) {
    return name == known || name == known + "~" || name.starts_with(known + ".");
  });
}

// Of a link, it is the file to which that leads.
std::set<string> credential_files() {
  std::set<string> folders, files;
  for (const auto& [path, real] : real_paths_of(kCredentialFolders)) folders.insert(real);
  for (const string& folder : folders) {
    for (const fs::directory_entry& entry : listed_entries(folder)) {
      std::error_code ignored;
      if (!is_credential_name(entry.path().filename()) || !entry.is_regular_file(ignored)) continue;
      files.insert(fs::canonical(entry.path(), ignored));
    }
  }
  return files;
}

class SystemView {
 public:
  SystemView(string root, PublicMounts* mounts) : root_(std::move(root)), mounts_(mounts) {}

  // Links are cheaper than mounts, and most systems link /bin and /lib into /usr.
  void show_programs(const string& path) {
    if (fs::is_symlink(path)) return add({"--symlink", fs::read_symlink(path), root_ + path});
    if (std::error_code ignored; !fs::exists(path, ignored)) return;
    const std::optional<string> overlay = mounts_ != nullptr ? mounts_->add(path) : std::nullopt;
    add({"--ro-bind", overlay.value_or(path), root_ + path});
    if (path == "/usr") leave_out_credentials(overlay.value_or(path));
    if (overlay) return;
    if (mounts_ != nullptr) return hide_private_entries(path);
    for (const string settings : kPrefixSettings) {
      if (settings.starts_with(path + "/") && is_plain_folder(settings)) hide_private_entries(settings);
    }
  }

  void show_settings(const string& path, const string& real) {
    std::error_code ignored;
    const fs::file_status status = fs::status(real, ignored);
    if (!fs::exists(status) || is_private(status)) return;
    const std::optional<string> overlay =
        mounts_ != nullptr && fs::is_directory(status) ? mounts_->add(real) : std::nullopt;
    add({"--ro-bind", overlay.value_or(path), root_ + path});
    if (!overlay) hide_private_entries(path);
  }

  Strings options;

 private:
  static bool is_plain_folder(const string& path) {
    std::error_code ignored;
    return fs::canonical(path, ignored) == path && fs::is_directory(path, ignored);
  }

  void add(const Strings& words) { options.insert(options.end(), words.begin(), words.end()); }

  // Their folders are put together from the other entries. Maven and git would fail on a file that is there
  // but cannot be read, and a mount over a file ends when the host replaces that file.
  void leave_out_credentials(const string& usr_source) {
    constexpr string_view kUsr = "/usr";
    left_out_ = credential_files();
    std::set<string> folders;
    for (const char* settings : kPrefixSettings) {
      if (is_plain_folder(settings)) folders.insert(settings);
    }
    for (const string& file : left_out_) {
      if (file.starts_with("/usr/")) folders.insert(fs::path(file).parent_path());
    }
    for (const string& folder : folders) {
      const string source = usr_source + folder.substr(kUsr.size());
      std::error_code ignored;
      // Below a private folder, nothing can be seen or mounted.
      if (!fs::exists(source, ignored)) continue;
      // It is not mounted read-only, so that the runner's --read can still add to it.
      add({"--perms", "0555", "--size", "1048576", "--tmpfs", root_ + folder});
      const bool only_public =
          mounts_ != nullptr || std::ranges::any_of(kPrefixSettings, [&](const string& settings) {
            return (folder + "/").starts_with(settings + "/");
          });
      for (const fs::directory_entry& entry : listed_entries(source)) {
        const string path = folder / entry.path().filename();
        if (entry.is_symlink(ignored)) {
          add({"--symlink", fs::read_symlink(entry, ignored), root_ + path});
        } else if (!left_out_.contains(path) && !(only_public && is_private(entry.status(ignored)))) {
          add({"--ro-bind-try", entry.path(), root_ + path});
        }
      }
    }
  }

  // A step has the runner's user, so without this it could read all that the runner can.
  void hide_private_entries(const string& folder) {
    for (const fs::directory_entry& entry : listed_entries(folder)) {
      std::error_code ignored;
      const string path = entry.path();
      if (entry.is_symlink(ignored) || left_out_.contains(path)) continue;
      const fs::file_status status = entry.status(ignored);
      if (!fs::is_directory(status)) {
        if (is_private(status)) add({"--ro-bind", "/dev/null", root_ + path});
      } else if (is_private(status)) {
        add({"--tmpfs", root_ + path, "--remount-ro", root_ + path});
      } else {
        hide_private_entries(path);
      }
    }
  }

  const string root_;
  PublicMounts* const mounts_;
  std::set<string> left_out_;
};

}  // namespace

Strings system_view(const string& root, PublicMounts* mounts) {
  SystemView view(root, mounts);
  for (const char* path : kSystemFolders) view.show_programs(path);
  for (const auto& [path, real] : real_paths_of(kSystemSettings)) view.show_settings(path, real);
  return std::move(view.options);
}

}  // namespace ci
