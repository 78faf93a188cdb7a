// Follows an event log (log.hpp).
//
// Records are verified, then appended at their expected offsets, and then the position is written. So the
// log's own end decides what is appended next. After a crash in between, the records that the source sends
// again are compared instead.
#include "layers/mirror/log.hpp"
#include "layers/mirror/pull.hpp"

namespace mirror {
namespace {

constexpr uint64_t kMilestoneBytes = 256 << 10;
constexpr size_t kAppendRecordsMax = 16'384;
constexpr size_t kAppendBytesMax = 4 * kMiB;

class LogMirror {
 public:
  explicit LogMirror(Pull& pull)
      : pull_(pull), catalog_(pull.catalog), name_(pull.definition.into), position_(pull.position) {}

  void run() {
    Json request = Json::object();
    if (!position_.empty()) request = {{"offset", at("end")}, {"seal", position_.value("seal", Json())}};
    const Json hello = pull_.open(request);
    pull_.syncing();
    if (position_.empty()) begin(pull_.receive_data().expect("begin").header);
    if (hello.contains("latest")) accept(hello.at("latest"));
    stored_ = inspect().end + at("shift");
    if (stored_ < at("end")) throw halt("the local log has lost records");
    trim_log();
    for (uint64_t head = 0;;) {
      Message message = pull_.receive();
      if (!message.is("beat")) {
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
    const aspen::Result<aspen::LogInfo> info = catalog_.node.event_log_get(name_).result();
    if (info ? info->id != at("log") : info.error().code == Code::kNotFound)
      throw halt("the local log " + ticked(name_) + " was deleted");
    if (info->leader.empty()) throw Error(Code::kUnavailable, "the local log has no leader");
    return *info;
  }

  // The starting hash needs no signature: only the true one leads to a sealed hash.
  void begin(const Json& header) {
    const Json statement = pull_.accept(header.at("seal"));
    const uint64_t offset = number(header, "offset");
    if (offset > number(statement, "first")) throw Halt("refused: the source withholds the oldest records");
    const aspen::LogInfo log = catalog_.wait(catalog_.node.event_log_configure(name_));
    if (log.end != 0) throw foreign_records();
    const string hash = text(header, "hash");
    position_ = {{"end", offset},   {"hash", hash},  {"base", offset}, {"base_hash", hash},
                 {"shift", offset}, {"log", log.id}, {"unsealed", 0},  {"chain", chain_of(statement)}};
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
    read_mirrored(catalog_, pull_.definition, position_, begin, std::min(end, stored_),
                  [&](uint64_t, const string& record) {
                    if (record != in.bytes()) throw foreign_records();
                  });
    append(in);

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

  void append(Decoder in) {
    std::vector<aspen::Op<aspen::LogAppended>> appends;
    Strings records;
    size_t bytes = 0;
    const auto flush = [&] {
      appends.push_back(catalog_.node.event_log_append(
          name_, records,
          {.conditional = true, .expected_offset = stored_ - at("shift"), .log_id = at("log")}));
      stored_ += records.size();
      records.clear();
      bytes = 0;
    };
    while (!in.done()) {
      const string_view record = in.bytes();
      if (!records.empty() &&
          (records.size() == kAppendRecordsMax || bytes + record.size() > kAppendBytesMax))
        flush();
      records.emplace_back(record);
      bytes += record.size();
    }
    if (!records.empty()) flush();
    for (const auto& each : appends) catalog_.wait(each);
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
    read_mirrored(catalog_, pull_.definition, position_, from, first,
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
  const string name_;
  Json& position_;
  uint64_t stored_ = 0;  // the end of the local log
};

}  // namespace

void pull_log(Pull& pull) {
  LogMirror(pull).run();
}

}  // namespace mirror
