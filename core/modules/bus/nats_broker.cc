// NATS JetStream, through its JSON API. Each shard is a stream, and each event a message on a subject that
// ends in its producer's nonce. The event at offset N has the stream sequence N+1.
//
// JetStream removes duplicates only within a time window, and a batch is not atomic: any subset of it may be
// stored. So each message has a header that says from where on its producer's messages must be read back,
// and a new connection reads them to learn exactly what is stored. Nats-Msg-Id covers what is still in
// flight.
#include <cinttypes>
#include <nlohmann/json.hpp>
#include <set>

#include "core/base/codes.h"
#include "core/modules/bus/broker.h"
#include "core/modules/bus/limits.h"
#include "core/modules/bus/nats_connection.h"

namespace aspen::bus {
namespace {

constexpr int kStreamNotFound = 10059;
constexpr size_t kNatsHeaderBytes = 1024;
constexpr size_t kNatsReadWindow = 32;  // of the largest events, these fit the client's 64 MiB buffer
constexpr const char* kProducerHeader = "Aspen-Producer";  // the sequence, Progress::settled, Progress::mark
constexpr const char* kSequenceHeader = "Nats-Sequence";
constexpr const char* kTimeHeader = "Nats-Time-Stamp";

// RFC 3339 in UTC; 0 if it is not.
uint64_t parse_time_ms(const std::string& text) {
  tm utc{};
  const char* rest = ::strptime(text.c_str(), "%Y-%m-%dT%H:%M:%S", &utc);
  if (rest == nullptr) return 0;
  auto time_ms = static_cast<uint64_t>(::timegm(&utc)) * 1000;
  if (*rest++ != '.') return time_ms;
  for (uint64_t unit = 100; *rest >= '0' && *rest <= '9'; unit /= 10) time_ms += unit * (*rest++ - '0');
  return time_ms;
}

class NatsBroker final : public Broker {
 public:
  Result<Layout> open(const Url& url, const Settings& settings) override {
    ASPEN_TRY(connection_, NatsConnection::connect(url));
    settings_ = settings;
    std::ranges::replace(settings_.name, '.', '+');  // these two are not allowed in a stream's name
    std::ranges::replace(settings_.name, '/', '~');
    for (uint32_t shard = 0; shard < settings_.shards; ++shard) ASPEN_CHECK(prepare(shard));
    progress_.resize(settings_.shards);
    return Layout{settings_.shards,
                  std::max(connection_->payload_bytes_max(), kNatsHeaderBytes) - kNatsHeaderBytes};
  }

  Result<uint64_t> append(uint32_t shard, const std::vector<Outgoing>& events) override {
    if (!progress_[shard]) {
      ASPEN_TRY(progress_[shard], recover(shard));
    }
    Progress& progress = *progress_[shard];
    std::vector<NatsMessage> messages;
    for (const Outgoing& event : events) {
      if (event.sequence <= progress.settled || progress.stored.contains(event.sequence)) continue;
      auto& headers = messages.emplace_back(NatsMessage{subject(shard, settings_.nonce), event.data}).headers;
      headers["Nats-Msg-Id"] = fmt::format("{}-{}", settings_.nonce, event.sequence);
      headers[kProducerHeader] = fmt::format("{} {} {}", event.sequence, progress.settled, progress.mark);
    }
    ASPEN_TRY(const auto replies, connection_->exchange(messages, {}));
    uint64_t stored = 0, mark = progress.mark;
    for (const NatsMessage& reply : replies) {
      ASPEN_TRY(const Document ack, parse_reply(reply));
      stored += ack.value("duplicate", false) ? 0 : 1;
      mark = std::max(mark, ack.at("seq").get<uint64_t>());
    }
    progress.settled = std::max(progress.settled, events.back().sequence);
    progress.stored.erase(progress.stored.begin(), progress.stored.upper_bound(progress.settled));
    if (progress.stored.empty()) progress.mark = mark;
    return stored;
  }

  Result<Page> read(uint32_t shard, uint64_t offset, size_t count) override {
    ASPEN_TRY(const Document info, stream_request("INFO", shard, ""));
    ASPEN_TRY(const Document label, label_of(info, shard));
    const Document& state = info.at("state");
    const uint64_t first = std::max<uint64_t>(state.at("first_seq").get<uint64_t>(), 1) - 1;
    Page page{label.at("id").get<uint64_t>(), std::max(offset, first), state.at("last_seq").get<uint64_t>()};
    size_t bytes = 0;
    for (uint64_t next = page.start; next < page.end && page.events.size() < count && bytes < kPageBytes;) {
      std::vector<NatsMessage> requests;
      for (uint64_t i = 0;
           i < std::min<uint64_t>({kNatsReadWindow, page.end - next, count - page.events.size()}); ++i)
        requests.push_back(get_next(shard, next + i + 1, ">"));
      ASPEN_TRY(auto replies, connection_->exchange(requests, {kSequenceHeader, kTimeHeader}));
      for (NatsMessage& reply : replies) {
        const uint64_t sequence = std::strtoull(reply.headers[kSequenceHeader].c_str(), nullptr, 10);
        if (sequence == 0) return page;  // a replica that lags
        if (sequence <= next || bytes >= kPageBytes) continue;
        next = sequence;
        bytes += reply.data.size();
        page.events.push_back(
            {sequence - 1, parse_time_ms(reply.headers[kTimeHeader]), std::move(reply.data)});
      }
    }
    return page;
  }

 private:
  using Document = nlohmann::json;

  // Of this producer in one shard.
  struct Progress {
    uint64_t settled = 0;       // events up to this sequence number are duplicates
    std::set<uint64_t> stored;  // and so are these
    uint64_t mark = 0;          // a stream sequence below that of every event above `settled`
  };

  std::string stream(uint32_t shard) const { return fmt::format("aspen-bus-{}-{}", settings_.name, shard); }
  std::string subject(uint32_t shard, std::string_view nonce) const {
    return fmt::format("aspen.bus.{}.{}.{}", settings_.name, shard, nonce);
  }
  NatsMessage get_next(uint32_t shard, uint64_t sequence, std::string_view filter) const {
    return {"$JS.API.DIRECT.GET." + stream(shard),
            fmt::format(R"({{"seq":{},"next_by_subj":"{}"}})", sequence, filter)};
  }

  static Result<Document> parse_reply(const NatsMessage& reply) {
    Document document = Document::parse(reply.data, nullptr, false);
    if (!document.is_object()) return fail(Code::PROTOCOL, "JetStream's reply is not a JSON object");
    if (!document.contains("error")) return document;
    const Document& error = document["error"];
    return fail(error.value("err_code", 0) == kStreamNotFound ? Code::NOT_FOUND : Code::UNAVAILABLE,
                "JetStream says: {}", error.value("description", std::string()));
  }

  Result<Document> stream_request(std::string_view verb, uint32_t shard, std::string body) {
    const NatsMessage request{fmt::format("$JS.API.STREAM.{}.{}", verb, stream(shard)), std::move(body)};
    ASPEN_TRY(const auto replies, connection_->exchange({request}, {}));
    return parse_reply(replies[0]);
  }

  // The stream's description holds the bus's shards and the shard's id.
  Result<Document> label_of(const Document& info, uint32_t shard) const {
    Document label = Document::parse(info.at("config").value("description", std::string()), nullptr, false);
    if (label.contains("id") && label.value("shards", 0u) - 1 < kShardsMax) return label;
    return fail(code::WRONG_KIND, "the stream {} does not belong to a bus; use another name", stream(shard));
  }

  Result<> prepare(uint32_t shard) {
    Result<Document> info = stream_request("INFO", shard, "");
    if (!info && info.error().code == Code::NOT_FOUND) {
      Document config = {{"name", stream(shard)}, {"storage", "file"}, {"allow_direct", true}};
      config["subjects"].push_back(subject(shard, "*"));
      config["description"] = fmt::format(R"({{"shards":{},"id":{}}})", settings_.shards, random_shard_id());
      const Result<Document> created = stream_request("CREATE", shard, config.dump());
      info = stream_request("INFO", shard, "");  // another program may have been first
      if (!info && !created) info = created;
    }
    if (!info) return forward_error(std::move(info));
    ASPEN_TRY(const Document label, label_of(*info, shard));
    if (shard == 0) settings_.shards = label.at("shards").get<uint32_t>();
    Document& config = info->at("config");
    if (settings_.events_max == 0 || config["max_msgs"] == settings_.events_max) return {};
    config["max_msgs"] = settings_.events_max;
    ASPEN_CHECK(stream_request("UPDATE", shard, config.dump()));
    return {};
  }

  Result<Progress> recover(uint32_t shard) {
    const std::string own = subject(shard, settings_.nonce);
    NatsMessage request{"$JS.API.DIRECT.GET." + stream(shard),
                        fmt::format(R"({{"last_by_subj":"{}"}})", own)};
    Progress progress;
    for (bool last = true;; last = false) {
      ASPEN_TRY(auto replies, connection_->exchange({request}, {kSequenceHeader, kProducerHeader, "Status"}));
      auto& headers = replies[0].headers;
      if (headers["Status"] == "404") return progress;
      uint64_t sequence = 0, settled = 0, mark = 0;
      if (std::sscanf(headers[kProducerHeader].c_str(), "%" SCNu64 " %" SCNu64 " %" SCNu64, &sequence,
                      &settled, &mark) != 3)
        return fail(Code::UNAVAILABLE, "cannot read back the producer's last events from {}", stream(shard));
      if (last) progress = {settled, {}, mark};
      progress.stored.insert(sequence);
      request = get_next(shard, (last ? mark : std::stoull(headers[kSequenceHeader])) + 1, own);
    }
  }

  std::unique_ptr<NatsConnection> connection_;
  Settings settings_;
  std::vector<std::optional<Progress>> progress_;
};

}  // namespace

Result<std::unique_ptr<Broker>> make_nats_broker() {
  return std::make_unique<NatsBroker>();
}

}  // namespace aspen::bus
