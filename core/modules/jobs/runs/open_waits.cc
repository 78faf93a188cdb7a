#include "core/modules/jobs/runs/open_waits.h"

#include "core/base/mutant.h"
#include "core/modules/jobs/limits.h"

namespace aspen::jobs {

void OpenWaits::unlist(const std::string& mailbox) {
  if (has_mail(mailbox)) receivable_.erase(mail_.at(mailbox).begin()->first);
}

void OpenWaits::list(const std::string& mailbox) {
  if (has_mail(mailbox) && receivers_.contains(mailbox))
    receivable_[mail_.at(mailbox).begin()->first] = mailbox;
}

void OpenWaits::add_mail(const std::string& mailbox, uint64_t number, board::Mail mail, bool is_request) {
  if (is_request) requests_.insert(number);
  unlist(mailbox);
  mail_[mailbox].try_emplace(number, std::move(mail));
  list(mailbox);
}

std::pair<board::TakeMail, board::Mail> OpenWaits::take(const std::string& mailbox) {
  unlist(mailbox);
  auto& letters = mail_.at(mailbox);
  const auto first = letters.extract(letters.begin());
  if (letters.empty()) mail_.erase(mailbox);
  list(mailbox);
  return {board::TakeMail{mailbox, first.key()}, std::move(first.mapped())};
}

std::vector<std::string> OpenWaits::surplus(BytesView payload) const {
  std::map<uint64_t, std::string, std::greater<>> newest_first;
  for (const auto& [mailbox, letters] : mail_) {
    if (mailbox.starts_with(' ')) newest_first[letters.begin()->first] = mailbox;
  }
  std::vector<std::string> mailboxes;
  size_t count = 0, bytes = 0;
  for (const auto& [number, mailbox] : newest_first) {
    bytes += mail_.at(mailbox).at(number).value.data.size();
    const bool fits = ++count <= kUnjoinedMax && bytes <= kUnjoinedBytesMax;
    if (!fits && !payload.contains(BytesView(mailbox).substr(1))) mailboxes.push_back(mailbox);
  }
  return mailboxes;
}

void OpenWaits::open(uint64_t command, std::string mailbox, WallNs deadline) {
  close(command);
  if (deadline != 0) deadlines_.emplace(deadline, command);
  if (!mailbox.empty()) {
    receivers_[mailbox].insert(command);
    list(mailbox);
  }
  waits_[command] = {std::move(mailbox), deadline};
}

void OpenWaits::close(uint64_t command) {
  const auto wait = waits_.extract(command);
  if (!wait) return;
  const auto& [mailbox, deadline] = wait.mapped();
  deadlines_.erase({deadline, command});
  if (mailbox.empty()) return;
  unlist(mailbox);
  receivers_.at(mailbox).erase(command);
  if (receivers_.at(mailbox).empty()) receivers_.erase(mailbox);
  list(mailbox);
}

std::optional<OpenWaits::Due> OpenWaits::due(WallNs horizon) const {
  std::optional<Due> first;
  if (first_deadline() != 0 && first_deadline() <= horizon)
    first = {deadlines_.begin()->second, first_deadline()};
  if (receivable_.empty()) return first;
  const std::string& mailbox = receivable_.begin()->second;
  const WallNs sent = mail_.at(mailbox).begin()->second.time;
  if (first && first->time < sent && !ASPEN_MUTANT("run-late-signal-wins")) return first;
  return Due{*receivers_.at(mailbox).begin(), sent, mailbox};
}

board::Parked OpenWaits::parking(uint64_t seen_mail) const {
  board::Parked parked{.until = first_deadline(), .seen_mail = seen_mail};
  parked.any_mailbox = receivers_.size() > board::kWaitsShownMax;
  if (parked.any_mailbox) return parked;
  for (const auto& [mailbox, commands] : receivers_) parked.mailboxes.insert(mailbox);
  return parked;
}

}  // namespace aspen::jobs
