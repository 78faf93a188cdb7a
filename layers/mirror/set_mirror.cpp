// Follows keys and pins (set.hpp). What came through another cluster is verified before any of it is written.
#include "layers/mirror/comparison.hpp"
#include "layers/mirror/expiries.hpp"
#include "layers/mirror/set_writer.hpp"
#include "layers/support/basics.hpp"

namespace mirror {
namespace {

constexpr size_t kReadsAtOnce = 64;
constexpr size_t kExpiriesBesideKeysMax = 500;
constexpr Duration kPinCheckPeriod = 1min;

class SetMirror {
 public:
  explicit SetMirror(Pull& pull) : pull_(pull), catalog_(pull.catalog), writer_(pull) {}

  void run() {
    const Json& position = pull_.position;
    const string salt = layers::random_bytes(kSaltBytes);
    Json request{{"salt", layers::to_hex(salt)}, {"expiries", true}};
    const bool resumable = !pull_.must_compare && !position.value("seal", Json()).is_null();
    if (resumable) {
      hash_ = SetHash(layers::from_base64(text(position, "hash")).value_or(""));
      for (const char* name : {"seal", "cursor", "cursor_network"}) request[name] = position.at(name);
    }
    const Json hello = pull_.open(request, resumable ? string(hash_.state()) : "");
    if (resumable && layers::field<bool>(hello, "resumed")) {
      auto own = position.at("own").get<std::set<uint64_t>>();
      own.insert(pull_.position_revision());
      writer_.guard(number(position, "checked"), std::move(own));
    } else {
      compare(salt);
    }
    writer_.drop_other_pins();
    for (Clock::time_point pins_due;; writer_.check()) {
      Message message = pull_.receive();
      if (!message.is("beat")) apply(std::move(message));
      if (Clock::now() < pins_due) continue;
      writer_.restore_pins();
      pins_due = Clock::now() + kPinCheckPeriod;
    }
  }

 private:
  using Changes = std::map<string_view, std::optional<string_view>>;

  void compare(const string& salt) {
    pull_.syncing();
    pull_.term.progress.update([](Status& status) { ++status.comparisons; });
    Snapshot local(salt, false);
    const uint64_t revision = current_revision(catalog_);
    for (const Area& area : areas_of(catalog_, pull_.definition)) {
      // A key from before the mirror may have a lease. It must differ, so that it is written without one.
      scan_area(catalog_, area, revision, [&](string_view key, const aspen::Entry& row) {
        row.lease == 0 ? local.add(key, row.value) : local.add(key, salt);
      });
    }
    local.finish();
    hash_ = local.hash();
    writer_.guard(revision, {});

    Comparison comparison(local);
    while (!comparison.done())
      pull_.send({{{"type", "verdicts"}}, comparison.judge(pull_.receive_data().expect("ranges").body)});
    std::vector<bool> gone(local.size());
    for (const auto& [begin, end] : comparison.differences()) {
      for (size_t i = begin; i < end; ++i) gone[i] = true;
    }

    Spool unverified;
    const Message last = receive_entries(local, gone, unverified);
    for (size_t i = 0; i < gone.size(); ++i) {
      if (gone[i]) hash_.remove(local.entry_hash(i));
    }
    const Json statement = accept(last.header);
    if (hash_.hex() != text(statement, "hash")) {
      throw Halt("refused: the source's data does not match the signature of its origin, " +
                 text(statement, "origin"));
    }
    const string_view entries = unverified.map();
    Strings pins;
    for (Decoder in(entries); !in.done();) {
      if (const Change entry = take_change(in); entry.key.starts_with(kPinTag)) pins.emplace_back(entry.key);
    }
    writer_.prefetch(pins);
    write_expiries(changes_in(last.body, true));
    for (Decoder in(entries); !in.done();) writer_.add(take_change(in));
    for (size_t i = gone.size(); i-- > 0;) {  // keys go before the pins of their blobs
      if (gone[i]) writer_.add({local.entry(i).key, std::nullopt});
    }
    finish(last.header, statement);
  }

  // Returns the message with the seal. A first copy from the origin is written at once, so that it keeps its
  // progress if it is interrupted. Complete local data stays as it is until all differences have arrived.
  Message receive_entries(const Snapshot& local, std::vector<bool>& gone, Spool& unverified) {
    const bool incomplete = pull_.position.contains("seal") && pull_.position.at("seal").is_null();
    const bool at_once = pull_.direct() && (local.size() == 0 || incomplete);
    for (string last_key;;) {
      Message message = pull_.receive_data();
      if (message.is("changes")) return message;
      if (!at_once) unverified.write(message.body);
      for (Decoder in(message.expect("entries").body); !in.done();) {
        const Change entry = take_change(in);
        // An entry that came twice would count twice in the hash.
        if (!entry.value || entry.key <= last_key)
          throw Error(Code::kProtocol, "the entries are out of order");
        last_key = entry.key;
        const size_t index = local.lower_bound(entry.key);
        if (index < local.size() && local.entry(index).key == entry.key) {
          gone[index] = false;
          hash_.remove(local.entry_hash(index));
        }
        hash_.add(hash_entry(entry.key, *entry.value));
        if (at_once) writer_.add(entry);
      }
    }
  }

  // Takes along the changes that have arrived meanwhile, while they fit one transaction.
  void apply(Message message) {
    uint64_t count = number(message.expect("changes").header, "count");
    for (const Message* next = pull_.peek(); next != nullptr && next->is("changes"); next = pull_.peek()) {
      count += number(next->header, "count");
      if (count > kBatchOperationsMax / 2 || message.body.size() + next->body.size() > kBatchBytesMax / 2)
        break;
      const Message more = pull_.receive();
      message.header = more.header;
      message.body += more.body;
    }
    const Json statement = accept(message.header);
    const Changes changes = changes_in(message.body, false);
    rehash(changes);
    // A comparison tells damage here from a forgery there.
    if (hash_.hex() != text(statement, "hash")) {
      writer_.check();
      throw Reset();
    }
    write(changes, changes_in(message.body, true));
    finish(message.header, statement);
  }

  static Changes changes_in(string_view body, bool of_expiries) {
    Changes changes;
    for (Decoder in(body); !in.done();) {
      const Change change = take_change(in);
      if (change.key.starts_with(kExpiryTag) == of_expiries) changes[change.key] = change.value;
    }
    return changes;
  }

  void write(const Changes& changes, const Changes& expiries) {
    Strings pinned, unpinned;
    for (const auto& [key, value] : changes) {
      if (key.starts_with(kPinTag)) (value ? pinned : unpinned).emplace_back(key);
    }
    writer_.prefetch(pinned);
    // Many expiries must not split a transaction of the source.
    if (write_expiries(expiries) > kExpiriesBesideKeysMax) writer_.flush({{"seal", nullptr}});
    for (const auto& [key, value] : changes) {
      if (value || !key.starts_with(kPinTag)) writer_.add({key, value});
    }
    for (const string& pin : unpinned) writer_.add({pin, std::nullopt});
  }

  // Returns the number of writes. The table is verified when it is applied.
  size_t write_expiries(Changes expiries) {
    Strings ended;
    if (!std::exchange(has_expiries_, true)) {
      scan_area(catalog_, expiry_area(catalog_, pull_.definition), 0,
                [&](const string& key, const aspen::Entry& row) {
                  const auto sent = expiries.find(key);
                  if (sent == expiries.end()) return ended.push_back(key);
                  if (sent->second == row.value) expiries.erase(sent);
                });
    }
    for (const string& key : ended) expiries[key] = std::nullopt;
    for (const auto& [key, value] : expiries) writer_.add({key, value});
    return expiries.size();
  }

  // Reads what the changes replace. Taking the source's word for it would let a forgery cancel itself out.
  void rehash(const Changes& changes) {
    std::deque<aspen::Op<std::optional<aspen::Entry>>> reads;
    auto unread = changes.begin();
    for (const auto& [key, value] : changes) {
      for (; unread != changes.end() && reads.size() < kReadsAtOnce; ++unread)
        reads.push_back(catalog_.node.kv_get(writer_.row_of(unread->first)));
      if (const std::optional<aspen::Entry> old = catalog_.wait(reads.front()))
        hash_.remove(hash_entry(key, old->value));
      reads.pop_front();
      if (value) hash_.add(hash_entry(key, *value));
    }
  }

  Json accept(const Json& header) {
    Json statement = pull_.accept(header.at("seal"));
    if (number(statement, "revision") < pull_.position.value("revision", uint64_t{0}))
      throw Error(Code::kUnavailable, "the source has older data than this mirror");
    return statement;
  }

  void finish(const Json& header, const Json& statement) {
    writer_.flush({{"seal", header.at("seal")},
                   {"hash", layers::to_base64(hash_.state())},
                   {"revision", number(statement, "revision")},
                   {"cursor", number(header, "cursor")},
                   {"cursor_network", pull_.source_network}});
    pull_.term.progress.update([&](Status& status) { status.position = number(statement, "revision"); });
  }

  Pull& pull_;
  const Catalog& catalog_;
  SetWriter writer_;
  SetHash hash_;
  bool has_expiries_ = false;  // whether this stream has sent the whole table
};

}  // namespace

void pull_set(Pull& pull) {
  try {
    SetMirror(pull).run();
  } catch (const Error& error) {
    if (error.code == Code::kCompacted) throw Reset();
    throw;
  }
}

}  // namespace mirror
