// Redis Streams through hiredis. Every request is one Lua script, so a batch and its producer's highest
// sequence number are stored atomically. The event at offset N has the entry id 0-(N+1).
#include "core/modules/bus/broker.h"

#ifdef ASPEN_HAS_HIREDIS

#include <fcntl.h>
#include <hiredis/hiredis.h>

#include <cstring>

#include "core/base/codes.h"
#include "core/modules/bus/limits.h"

#define ASPEN_BUS_QUOTE(text) #text
#define ASPEN_BUS_HIREDIS(version) "libhiredis.so." ASPEN_BUS_QUOTE(version)

namespace aspen::bus {
namespace {

// Only the version of the headers: the layout of replies differs between versions.
constexpr const char* kHiredisFile = ASPEN_BUS_HIREDIS(HIREDIS_SONAME);

struct Hiredis : SharedLibrary {
  ASPEN_BUS_FUNCTION(redisConnectWithTimeout);
  ASPEN_BUS_FUNCTION(redisSetTimeout);
  ASPEN_BUS_FUNCTION(redisCommandArgv);
  ASPEN_BUS_FUNCTION(freeReplyObject);
  ASPEN_BUS_FUNCTION(redisFree);
};

// Begins every script. KEYS[1] is the settings.
constexpr std::string_view kRedisCreate = R"(
local function create(shard, id)
  local stream = KEYS[1] .. ':' .. shard
  if redis.call('EXISTS', stream) == 0 then
    redis.call('XGROUP', 'CREATE', stream, 'aspen', '0', 'MKSTREAM')
    redis.call('XGROUP', 'DESTROY', stream, 'aspen')
    redis.call('DEL', stream .. ':sequences', stream .. ':producers')
  end
  redis.call('HSET', KEYS[1], 'id:' .. shard, id)
end)";

// ARGV: shards, events_max, whether that replaces another, a new id. Returns the shards.
constexpr std::string_view kRedisOpen = R"(
local shards, kept = unpack(redis.call('HMGET', KEYS[1], 'shards', 'events_max'))
if not shards then
  redis.call('HSET', KEYS[1], 'shards', ARGV[1])
  for shard = 0, tonumber(ARGV[1]) - 1 do create(shard, ARGV[4]) end
end
if ARGV[2] ~= '0' and ARGV[2] ~= kept and (ARGV[3] == '1' or not shards) then
  redis.call('HSET', KEYS[1], 'events_max', ARGV[2])
end
return tonumber(shards or ARGV[1]))";

// Begins both scripts below. KEYS: settings, stream, highest sequences, last uses. ARGV: shard, and a new id
// or for a reader 0.
constexpr std::string_view kRedisShard = R"(
local shards, kept, id = unpack(redis.call('HMGET', KEYS[1], 'shards', 'events_max', 'id:' .. ARGV[1]))
if not shards then return redis.error_reply('TRYAGAIN the bus was deleted') end
if not id or redis.call('EXISTS', KEYS[2]) == 0 then
  if ARGV[2] == '0' then return {0, 0, 0} end
  create(ARGV[1], ARGV[2])
end
local function number(entry_id) return tonumber(string.match(entry_id, '^0%-(%d+)$')) end
local function entry_id(n) return string.format('0-%.0f', n) end
local info, last = redis.call('XINFO', 'STREAM', KEYS[2]), nil
for i = 1, #info, 2 do
  if info[i] == 'last-generated-id' then last = number(info[i + 1]) end
end
if not last then return redis.error_reply('WRONGTYPE another program has written to ' .. KEYS[2]) end
)";

// Further ARGV: nonce, producers to keep, then each event's sequence and data. Returns how many were new.
constexpr std::string_view kRedisAppend = R"(
local highest, stored, time = tonumber(redis.call('HGET', KEYS[3], ARGV[3]) or 0), 0, redis.call('TIME')
local now = string.format('%.0f', time[1] * 1000 + math.floor(time[2] / 1000))
for i = 5, #ARGV, 2 do
  if tonumber(ARGV[i]) > highest then
    stored = stored + 1
    redis.call('XADD', KEYS[2], entry_id(last + stored), 'data', ARGV[i + 1], 'time_ms', now)
  end
end
if stored == 0 then return 0 end
redis.call('HSET', KEYS[3], ARGV[3], ARGV[#ARGV - 1])
redis.call('ZADD', KEYS[4], now, ARGV[3])
if redis.call('ZCARD', KEYS[4]) > tonumber(ARGV[4]) then
  redis.call('HDEL', KEYS[3], redis.call('ZPOPMIN', KEYS[4])[1])
end
if kept then redis.call('XTRIM', KEYS[2], 'MAXLEN', kept) end
return stored)";

// Further ARGV: offset, count, bytes. Returns the id, the end, the stamp, then each event's offset, time and
// data.
constexpr std::string_view kRedisRead = R"(
local after, count, bytes = tonumber(ARGV[3]), tonumber(ARGV[4]), tonumber(ARGV[5])
local previous = entry_id(count > 0 and after or last)
local stamped = redis.call('XRANGE', KEYS[2], previous, previous)[1]
local page = {tonumber(id), last, stamped and tonumber(stamped[2][4]) or 0}
while count > 0 and bytes > 0 do
  local entries = redis.call('XRANGE', KEYS[2], entry_id(after + 1), '+', 'COUNT', math.min(count, 32))
  if #entries == 0 then break end
  for _, entry in ipairs(entries) do
    if bytes <= 0 then break end
    after, count, bytes = number(entry[1]), count - 1, bytes - #entry[2][2]
    page[#page + 1] = after - 1
    page[#page + 1] = tonumber(entry[2][4]) or 0
    page[#page + 1] = entry[2][2]
  end
end
return page)";

Code redis_code(std::string_view message) {
  const auto has = [message](auto... words) { return (message.contains(words) || ...); };
  if (has("NOAUTH", "NOPERM", "can't run this command")) return Code::PERMISSION_DENIED;
  if (has("WRONGTYPE")) return code::WRONG_KIND;
  if (has("OOM")) return Code::OVERLOADED;
  if (has("out of range")) return Code::INVALID_ARGUMENT;
  return Code::UNAVAILABLE;
}

class RedisBroker final : public Broker {
 public:
  explicit RedisBroker(const Hiredis& library) : library_(library), context_(nullptr, library.redisFree) {}

  Result<Layout> open(const Url& url, const Settings& settings) override {
    context_.reset(
        library_.redisConnectWithTimeout(url.host.c_str(), url.port, {kConnectTimeout / kSecond, 0}));
    if (context_ == nullptr || context_->err != 0) {
      return fail(Code::UNAVAILABLE, "cannot connect: {}; check the URL, and that redis-server is running",
                  context_ ? context_->errstr : "out of memory");
    }
    ::fcntl(context_->fd, F_SETFD, FD_CLOEXEC);
    library_.redisSetTimeout(context_.get(), {kReplyTimeout / kSecond, 0});
    ASPEN_CHECK(authenticate(url));
    if (url.database != 0) ASPEN_CHECK(command({"SELECT", std::to_string(url.database)}));
    key_ = fmt::format("aspen:bus:{{{}}}", settings.name);
    nonce_ = settings.nonce;
    ASPEN_TRY(const Reply reply,
              command({"EVAL", std::string(kRedisCreate).append(kRedisOpen), "1", key_,
                       std::to_string(settings.shards), std::to_string(settings.events_max),
                       settings.reconnects ? "0" : "1", std::to_string(random_shard_id())}));
    if (reply->integer < 1 || reply->integer > kShardsMax)
      return fail(code::WRONG_KIND, "the key {} does not describe a bus; use another name", key_);
    shards_ = static_cast<uint32_t>(reply->integer);
    return Layout{.shards = shards_};
  }

  Result<uint64_t> append(uint32_t shard, const std::vector<Outgoing>& events) override {
    std::vector<std::string> arguments{nonce_, std::to_string(kProducersMax)};
    for (const Outgoing& event : events) {
      arguments.push_back(std::to_string(event.sequence));
      arguments.push_back(event.data);
    }
    ASPEN_TRY(const Reply reply, on_shard(shard, random_shard_id(), kRedisAppend, arguments));
    return std::min<uint64_t>(static_cast<uint64_t>(reply->integer), events.size());
  }

  Result<Page> read(uint32_t shard, uint64_t offset, size_t count) override {
    ASPEN_TRY(const Reply reply,
              on_shard(shard, 0, kRedisRead,
                       {std::to_string(offset), std::to_string(count), std::to_string(kPageBytes)}));
    if (reply->elements == 0 || reply->elements % 3 != 0)
      return fail(Code::PROTOCOL, "the reply has an unexpected form");
    const auto number = [&reply](size_t i) { return static_cast<uint64_t>(reply->element[i]->integer); };
    Page page{number(0), std::max(offset, number(1)), number(1)};
    page.stamp = number(2);
    for (size_t i = 3; i < reply->elements; i += 3)
      page.events.push_back(
          {number(i), number(i + 1), {reply->element[i + 2]->str, reply->element[i + 2]->len}});
    if (!page.events.empty()) page.start = page.events[0].offset;
    return page;
  }

  Result<bool> await_change() override {
    if (ends_.empty()) {
      for (uint32_t shard = 0; shard < shards_; ++shard) {
        ASPEN_TRY(const Page page, read(shard, 0, 0));
        ends_.push_back(page.end);
      }
      return true;
    }
    std::vector<std::string> words{
        "XREAD", "COUNT", "1", "BLOCK", std::to_string(kChangeWaitTime / kMillisecond), "STREAMS"};
    for (uint32_t shard = 0; shard < shards_; ++shard) words.push_back(fmt::format("{}:{}", key_, shard));
    for (const uint64_t end : ends_) words.push_back(fmt::format("0-{}", end));
    ASPEN_TRY(const Reply reply, command(std::vector<std::string_view>(words.begin(), words.end())));
    if (reply->elements > 0) ends_.clear();
    return ends_.empty();
  }

 private:
  using Reply = std::unique_ptr<redisReply, void (*)(void*)>;

  Result<> authenticate(const Url& url) {
    std::vector<std::string_view> words{"AUTH", url.user, url.password};
    std::erase(words, "");
    if (words.size() == 1) return {};
    auto reply = command(words);
    if (reply) return {};
    if (context_->err != 0) return forward_error(std::move(reply));
    // Not the server's message, which may quote the password.
    return fail(Code::PERMISSION_DENIED, "the server refused the user or password; check the URL");
  }

  Result<Reply> on_shard(uint32_t shard, uint64_t new_id, std::string_view script,
                         const std::vector<std::string>& arguments) {
    const std::string source = std::string(kRedisCreate).append(kRedisShard).append(script),
                      index = std::to_string(shard), stream = key_ + ":" + index,
                      highest = stream + ":sequences", uses = stream + ":producers",
                      id = std::to_string(new_id);
    std::vector<std::string_view> words{"EVAL", source, "4", key_, stream, highest, uses, index, id};
    words.insert(words.end(), arguments.begin(), arguments.end());
    return command(words);
  }

  Result<Reply> command(const std::vector<std::string_view>& words) {
    std::vector<const char*> starts;
    std::vector<size_t> sizes;
    for (const std::string_view word : words) {
      starts.push_back(word.data());
      sizes.push_back(word.size());
    }
    void* raw = library_.redisCommandArgv(context_.get(), static_cast<int>(words.size()), starts.data(),
                                          sizes.data());
    Reply reply(static_cast<redisReply*>(raw), library_.freeReplyObject);
    const bool answered_before = std::exchange(answered_, true);
    if (reply == nullptr && !answered_before)
      return fail(
          Code::UNAVAILABLE,
          "no reply to the first command ({}); check the URL and the server. TLS to Redis is not supported, "
          "so a port that needs it takes a local TLS proxy",
          std::strcmp(context_->errstr, std::strerror(EAGAIN)) == 0 ? "timeout" : context_->errstr);
    if (reply == nullptr && std::strcmp(context_->errstr, std::strerror(EAGAIN)) == 0)
      return fail(Code::UNAVAILABLE, "no reply within {} s; check the server", kReplyTimeout / kSecond);
    if (reply == nullptr)
      return fail(Code::UNAVAILABLE, "{}; check the URL and the server", context_->errstr);
    if (reply->type != REDIS_REPLY_ERROR) return reply;
    const std::string_view message(reply->str, std::min<size_t>(reply->len, 300));
    if (message.starts_with("NOAUTH"))
      return fail(Code::PERMISSION_DENIED, "the server needs a password; put it in the URL, before an @");
    return fail(redis_code(message), "{}", message);
  }

  const Hiredis& library_;
  std::unique_ptr<redisContext, void (*)(redisContext*)> context_;
  std::string key_;
  std::string nonce_;
  uint32_t shards_ = 0;
  bool answered_ = false;
  std::vector<uint64_t> ends_;  // of the shards, when await_change() last was true; empty: unknown
};

}  // namespace

Result<std::unique_ptr<Broker>> make_redis_broker() {
  static const Hiredis library{{::dlopen(kHiredisFile, RTLD_NOW | RTLD_LOCAL)}};
  if (library.complete) return std::make_unique<RedisBroker>(library);
  return fail(Code::UNSUPPORTED, "cannot load {}; install hiredis (on Debian, libhiredis-dev)", kHiredisFile);
}

}  // namespace aspen::bus

#else

aspen::Result<std::unique_ptr<aspen::bus::Broker>> aspen::bus::make_redis_broker() {
  return fail(Code::UNSUPPORTED, "aspen was built without hiredis's header; install it, and build again");
}

#endif
