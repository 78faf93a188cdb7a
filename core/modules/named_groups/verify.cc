#include "core/modules/named_groups/verify.h"

#include "core/group/kept_file.h"
#include "core/modules/copies/verify.h"
#include "core/modules/named_groups/file_names.h"

namespace aspen::named_groups {
namespace {

class NamedGroupVerifier final : public module::Verifier {
 public:
  Result<> verify(module::StoppedMember& member) override {
    ASPEN_TRY(const auto states, member.folder(kFolder));
    if (states != nullptr) ASPEN_CHECK(read_key_checks(*states));
    ASPEN_TRY(const auto home, member.folder("."));
    ASPEN_TRY(const std::vector<std::string> names, home->list());
    for (const std::string& name : names) {
      if (!name.starts_with(std::string(kFolder) + "-")) continue;
      if (const Result<> read = read_journal(member, name); !read)
        member.note(fail(read.error().code, "{}: {}", member.path(name), read.error().message));
    }
    for (const auto& [name, number] : unseen_)
      member.note_missing(name, fmt::format("the journal of group {}", number));
    return copies::verify_saved_states(member, kFolder, logs_);
  }

 private:
  Result<> read_key_checks(journal::Directory& states) {
    ASPEN_TRY(const std::vector<std::string> names, states.list());
    for (const std::string& name : names) {
      if (!name.starts_with(kKeyCheckPrefix)) continue;
      const uint64_t number = std::strtoull(name.c_str() + kKeyCheckPrefix.size(), nullptr, 16);
      ASPEN_TRY(const Bytes check, node::read_kept_file(states, key_check_name(number)));
      if (!check.empty()) unseen_[kFolder + journal_suffix(check)] = number;  // empty: the group was left
    }
    return {};
  }

  // The journal is made first, then the key's check, and then the Raft log.
  Result<> read_journal(module::StoppedMember& member, const std::string& name) {
    ASPEN_TRY(const auto folder, member.folder(name));
    if (folder == nullptr) return {};
    ASPEN_TRY(const std::vector<std::string> files, folder->list());
    if (std::ranges::none_of(files, [](const std::string& file) { return file.ends_with(".journal"); }))
      return {};
    const bool has_check = unseen_.erase(name) > 0;
    ASPEN_TRY(const module::LogSpans spans, member.logs_in(*folder));
    for (const auto& [number, span] : spans) {
      logs_[number] = span;
      if (has_check) continue;
      member.note_missing(fmt::format("{}/{}", kFolder, key_check_name(number)),
                          fmt::format("the check of the key of group {}", number));
    }
    return {};
  }

  std::map<std::string, uint64_t> unseen_;  // the journals that keys call for, with their groups
  module::LogSpans logs_;
};

}  // namespace

std::unique_ptr<module::Verifier> make_named_group_verifier() {
  return std::make_unique<NamedGroupVerifier>();
}

}  // namespace aspen::named_groups
