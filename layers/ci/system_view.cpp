#include "layers/ci/system_view.hpp"

#include <glob.h>

#include <filesystem>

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

Strings system_settings() {
  Strings paths;
  for (const char* pattern : kSystemSettings) {
    glob_t found{};
    if (glob(pattern, GLOB_BRACE, nullptr, &found) == 0)
      paths.insert(paths.end(), found.gl_pathv, found.gl_pathv + found.gl_pathc);
    globfree(&found);
  }
  return paths;
}

bool is_private(const fs::file_status& status) {
  return (status.permissions() & fs::perms::others_read) == fs::perms::none;
}

// A step has the runner's user, so without this it could read all that the runner can.
void hide_private_entries(const string& folder, const string& root, Strings& options) {
  std::error_code error, ignored;
  for (fs::directory_iterator each(folder, error); !error && each != fs::directory_iterator();
       each.increment(error)) {
    if (each->is_symlink(ignored)) continue;
    const string path = each->path();
    const fs::file_status status = each->status(ignored);
    // npm keeps its tokens in a file that everybody may read.
    const bool hidden = is_private(status) || each->path().filename() == "npmrc";
    if (!fs::is_directory(status)) {
      if (hidden) options.insert(options.end(), {"--ro-bind", "/dev/null", root + path});
    } else if (hidden) {
      options.insert(options.end(), {"--tmpfs", root + path, "--remount-ro", root + path});
    } else {
      hide_private_entries(path, root, options);
    }
  }
}

}  // namespace

Strings system_view(const string& root) {
  Strings options;
  std::error_code ignored;
  for (const char* path : kSystemFolders) {
    // Links are cheaper than mounts, and most systems link /bin and /lib into /usr.
    if (fs::is_symlink(path)) {
      options.insert(options.end(), {"--symlink", fs::read_symlink(path), root + path});
    } else if (fs::exists(path, ignored)) {
      options.insert(options.end(), {"--ro-bind", path, root + path});
    }
  }
  for (const string& path : system_settings()) {
    if (const fs::file_status status = fs::status(path, ignored); !fs::exists(status) || is_private(status))
      continue;
    options.insert(options.end(), {"--ro-bind", path, root + path});
    hide_private_entries(path, root, options);
  }
  for (const char* path : kPrefixSettings) {
    if (!fs::is_symlink(fs::symlink_status(path, ignored))) hide_private_entries(path, root, options);
  }
  return options;
}

}  // namespace ci
