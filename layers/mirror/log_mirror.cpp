// Follows an event log (log.hpp).
//
// Records are verified, then appended at their expected offsets, and then the position is written. So the
// log's own end decides what is appended next. After a crash in between, the records that the source sends
// again are compared instead.
#include "layers/mirror/log_swap.hpp"
#include "layers/mirror/pull.hpp"

namespace mirror {
namespace {

constexpr uint64_t kMilestoneBytes = 256 << 10;

class LogMirror {
 public:
  explicit LogMirror(Pull& pull)
      : pull_(pull),
        catalog_(pull.catalog),
        staging_(catalog_.get(pull.term.key("replace")).has_value()),
        name_(staging_ ? staging_log(pull.definition) : pull.definition.into),
        position_(pull.position) {}

  void run() {
    Json request = Json::object();
    if (!position_.empty()) request = {{"offset", at("end")}, {"seal", position_.value("seal", Json())}};
    request["cursors"] = true;
    const Json hello = pull_.open(request);
    pull_.syncing();
    if (position_.empty()) begin(pull_.receive_data().expect("begin").header);
    if (hello.contains("latest")) accept(hello.at("latest"));
    stored_ = inspect().end + at("shift");
    if (stored_ < at("end")) throw halt("the local log has lost records");
    trim_log();
    for (uint64_t head = 0;;) {
      if (staging_ && pull_.catches_up()) replace_local_log();
      Message message = pull_.receive();
      if (message.is("cursors")) {
        take_cursors(message);
      } else if (!message.is("beat")) {
        apply(std::move(message));
      } else if (message.header.contains("head")) {
        head = number(message.header, "head");
      } else if (inspect().end + at("shift") > at("end")) {
        throw foreign_records();
      }
      pull_.term.progress.update([&](Status& status) {
        status.position = at("end"), status.shift = at("shift");
        status.behind = head - std::min(head, status.position);
      });
    }
  }

 private:
  uint64_t at(const char* field) const { return number(position_, field); }
  Halt halt(const string& cause) const {
    return Halt(cause + "; `aspen mirror resume " + pull_.definition.name + " --resync` replaces the copy");
  }
  Halt foreign_records() const { return halt("another writer has appended to " + ticked(name_)); }
  static Json chain_of(const Json& statement) {
    return {number(statement, "log"), number(statement, "start")};
  }

  aspen::LogInfo inspect() const {
    const std::optional<aspen::LogInfo> info = find_log(catalog_, name_);
    if (!info || info->id != at("log")) throw halt("the local log " + ticked(name_) + " was deleted");
    return *info;
  }

  // The starting hash needs no signature: only the true one leads to a sealed hash.
  void begin(const Json& header) {
    const Json statement = pull_.accept(header.at("seal"));
    const uint64_t offset = number(header, "offset");
    if (offset > number(statement, "first")) throw Halt("refused: the source withholds the oldest records");
    if (const std::optional<aspen::LogInfo> old = find_log(catalog_, name_); old && old->end != 0) {
      if (!staging_ && old->first != old->end) throw foreign_records();
      delete_log(catalog_, name_);  // of an attempt that was interrupted
    }
    const aspen::LogInfo log = start_log(catalog_, name_, staging_ ? 0 : offset);
    if (log.first != log.end) throw foreign_records();
    const string hash = text(header, "hash");
    position_ = {{"end", offset},
                 {"hash", hash},
                 {"base", offset},
                 {"base_hash", hash},
                 {"shift", offset - log.first},
                 {"log", log.id},
                 {"unsealed", 0},
                 {"chain", chain_of(statement)}};
    if (staging_) position_["staging"] = true;
    if (number(statement, "end") == offset && text(statement, "hash") == hash)
      position_["seal"] = header.at("seal");
    aspen::Batch batch = pull_.batch();
    pull_.commit(batch);
  }

  Json accept(const Json& seal) {
    Json statement = pull_.accept(seal);
    if (chain_of(statement) != position_.at("chain"))
      throw halt("the origin's log was recreated, or the source has copied it anew");
    return statement;
  }

  void take_cursors(const Message& message) {
    if (text(accept(message.header.at("seal")), "cursors") != hex_of(digest_of({message.body})))
      throw Halt("refused: the source's cursors do not match the signature of their origin");
    cursors_ = Json{{"seal", message.header.at("seal")}, {"body", message.body}}.dump();
    if (!staging_) pull_.term.commit(pull_.batch().put(pull_.term.key("cursors"), cursors_));
  }

  [[noreturn]] void replace_local_log() {
    if (!position_.contains("seal")) throw Halt("refused: the source withholds the records");
    aspen::Batch batch = pull_.batch();
    cursors_.empty() ? batch.erase(pull_.term.key("cursors"))
                     : batch.put(pull_.term.key("cursors"), cursors_);
    begin_swap(pull_, batch);
    finish_swap(pull_.term);
    throw Reset();
  }

  void apply(Message message) {
    message.expect("records");
    for (const Message* next = pull_.peek(); next != nullptr && next->is("records"); next = pull_.peek()) {
      if (message.body.size() + next->body.size() > kAppendBytesMax) break;
      const Message more = pull_.receive();
      message.header = more.header;
      message.body += more.body;
    }
    const Json statement = accept(message.header.at("seal"));
    const uint64_t begin = at("end");
    uint64_t end = begin;
    Digest hash = digest_from_hex(text(position_, "hash"));
    for (Decoder in(message.body); !in.done();) hash = hash_record(hash, end++, in.bytes());
    if (end != number(statement, "end") || hex_of(hash) != text(statement, "hash")) {
      throw Halt("refused: the source's records from " + std::to_string(begin) +
                 " on do not match the signature of their origin, " + text(statement, "origin"));
    }
    Decoder in(message.body);
    read_mirrored(catalog_, name_, position_, begin, std::min(end, stored_),
                  [&](uint64_t, const string& record) {
                    if (record != in.bytes()) throw foreign_records();
                  });
    LogAppender appender(catalog_, name_, at("log"), stored_ - at("shift"));
    for (; !in.done(); ++stored_) appender.add(in.bytes());
    appender.finish();

    aspen::Batch batch = pull_.batch();
    position_.update({{"seal", message.header.at("seal")},
                      {"end", end},
                      {"hash", hex_of(hash)},
                      {"unsealed", at("unsealed") + message.body.size()}});
    if (at("unsealed") >= kMilestoneBytes) {
      batch.put(milestone(end), message.header.at("seal").dump());
      position_["unsealed"] = 0;
    }
    const uint64_t first = number(statement, "first");
    const bool trims = first > at("base");
    if (trims) move_base(first);
    pull_.commit(batch);
    if (trims) trim_log();
  }

  string milestone(uint64_t end) const { return milestone_key(catalog_, pull_.definition.name, end); }

  // Computes the chain's value at the new first record, for mirrors that start from this one.
  void move_base(uint64_t first) {
    uint64_t from = at("base");
    Digest hash = digest_from_hex(text(position_, "base_hash"));
    const aspen::Page nearest = catalog_.wait(catalog_.node.kv_range(
        {.start = milestone(from), .end = milestone(first + 1), .limit = 1, .reverse = true}));
    for (const aspen::Entry& row : nearest.entries) {
      const Json statement = open_seal(layers::parse_json(row.value));
      from = number(statement, "end");
      hash = digest_from_hex(text(statement, "hash"));
    }
    read_mirrored(catalog_, name_, position_, from, first,
                  [&](uint64_t offset, const string& record) { hash = hash_record(hash, offset, record); });
    position_.update({{"base", first}, {"base_hash", hex_of(hash)}});
  }

  void trim_log() const {
    if (at("base") == at("shift")) return;
    catalog_.wait(catalog_.node.event_log_trim(name_, at("base") - at("shift"), {.log_id = at("log")}));
    catalog_.wait(catalog_.node.kv_delete_range(milestone(0), milestone(at("base") + 1), pull_.term.fence));
  }

  Pull& pull_;
  const Catalog& catalog_;
  const bool staging_;
  const string name_;
  Json& position_;
  string cursors_;       // their row
  uint64_t stored_ = 0;  // the end of the local log
};

}  // namespace

void pull_log(Pull& pull) {
  LogMirror(pull).run();
}

}  // namespace mirror
