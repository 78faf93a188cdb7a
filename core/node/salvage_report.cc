#include "core/node/salvage_report.h"

#include <fcntl.h>

#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

#include "core/journal/posix_directory.h"

namespace aspen::node {
namespace {

Result<> sync_parent(const std::filesystem::path& path) {
  ASPEN_TRY(const auto parent, journal::PosixDirectory::existing(path.parent_path()));
  return parent->sync();
}

Result<> move_file(const std::string& from, const std::string& to) {
  if (std::rename(from.c_str(), to.c_str()) == 0) return sync_parent(to);
  return fail(Code::IO, "cannot replace {}: {}", to, std::strerror(errno));
}

// `used` may be missing. Without an atomic exchange, a crash leaves the old folder beside `fresh`.
Result<> exchange_folders(const std::string& fresh, const std::string& used) {
  if (::renameat2(AT_FDCWD, fresh.c_str(), AT_FDCWD, used.c_str(), RENAME_EXCHANGE) == 0) {
    ASPEN_CHECK(sync_parent(fresh));
    return sync_parent(used);
  }
  if (errno != ENOENT) ASPEN_CHECK(move_file(used, fresh + ".old"));
  return move_file(fresh, used);
}

}  // namespace

SalvageReport::SalvageReport(std::string directory, WallNs now)
    : directory_(std::move(directory)), aside_(fmt::format("{}/damaged/{}", directory_, now / kMillisecond)) {
  const nlohmann::json earlier = nlohmann::json::parse(std::ifstream(unfinished_), nullptr, false);
  has_replaced_ = earlier.contains("omitted");
  if (!has_replaced_) return;
  for (const nlohmann::json& one : earlier["omitted"])
    omit({one.value("kind", ""), one.value("name", ""), one.value("reason", "")});
}

void SalvageReport::omit(module::Omission one) {
  if (std::ranges::count(omitted_, one) == 0) omitted_.push_back(std::move(one));
}

Result<std::string> SalvageReport::make_folder(const std::string& name) const {
  std::string path = aside_ + "/" + name;
  std::error_code error;
  std::filesystem::create_directories(path, error);
  if (!error) std::filesystem::permissions(aside_, std::filesystem::perms::owner_all, error);
  if (!error) std::filesystem::permissions(path, std::filesystem::perms::owner_all, error);
  if (error) return fail(Code::IO, "cannot create {}: {}", path, error.message());
  return path;
}

Result<> SalvageReport::put_in_place(const std::string& name) {
  has_replaced_ = true;
  ASPEN_CHECK(save());
  ASPEN_CHECK(move_file(aside_ + "/report.json", unfinished_));
  return exchange_folders(aside_ + "/" + name, directory_ + "/" + name);
}

Result<std::string> SalvageReport::finish() {
  if (!has_replaced_) return json();
  ASPEN_CHECK(make_folder(""));
  ASPEN_CHECK(save());
  (void)std::remove(unfinished_.c_str());
  return json();
}

Result<> SalvageReport::save() const {
  ASPEN_TRY(const auto folder, journal::PosixDirectory::existing(aside_));
  ASPEN_TRY(const auto file, folder->create("report.json"));
  return file->write_synced(0, json());
}

std::string SalvageReport::json() const {
  using Document = nlohmann::ordered_json;
  Document all{{"path", directory_},
               {"set_aside", has_replaced_ ? Document(aside_) : nullptr},
               {"omitted", Document::array()}};
  for (const module::Omission& one : omitted_)
    all["omitted"].push_back({{"kind", one.kind}, {"name", one.name}, {"reason", one.reason}});
  return all.dump(-1, ' ', false, Document::error_handler_t::replace);
}

}  // namespace aspen::node
