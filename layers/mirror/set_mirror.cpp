// Follows keys and pins (set.hpp). What came through another cluster is verified before any of it is written.
#include "layers/mirror/comparison.hpp"
#include "layers/mirror/set_writer.hpp"
#include "layers/support/basics.hpp"

namespace mirror {
namespace {

constexpr size_t kReadsAtOnce = 64;
constexpr Duration kPinCheckPeriod = 1min;

class SetMirror {
 public:
  explicit SetMirror(Pull& pull) : pull_(pull), catalog_(pull.catalog), writer_(pull) {}

  void run() {
    const Json& position = pull_.position;
    const string salt = layers::random_bytes(kSaltBytes);
    Json request{{"salt", layers::to_hex(salt)}};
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
    for (Clock::time_point pins_due;; writer_.check()) {
      Message message = pull_.receive();
      if (!message.is("beat")) apply(std::move(message));
      if (Clock::now() < pins_due) continue;
      writer_.restore_pins();
      pins_due = Clock::now() + kPinCheckPeriod;
    }
  }

 private:
  void compare(const string& salt) {
    pull_.syncing();
    pull_.term.progress.update([](Status& status) { ++status.comparisons; });
    Snapshot local(salt, false);
    const uint64_t revision = current_revision(catalog_);
    for (const Area& area : areas_of(catalog_, pull_.definition)) scan_area(catalog_, area, revision, local);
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
    const Json last = receive_entries(local, gone, unverified);
    for (size_t i = 0; i < gone.size(); ++i) {
      if (gone[i]) hash_.remove(local.entry_hash(i));
    }
    const Json statement = accept(last);
    if (hash_.hex() != text(statement, "hash")) {
      throw Halt("refused: the source's data does not match the signature of its origin, " +
                 text(statement, "origin"));
    }
    for (Decoder in(unverified.map()); !in.done();) writer_.add(take_change(in));
    for (size_t i = 0; i < gone.size(); ++i) {
      if (gone[i]) writer_.add({local.entry(i).key, std::nullopt});
    }
    finish(last, statement);
  }

  // Returns the header with the seal. The origin's own entries are written at once, so that a copy that is
  // interrupted keeps its progress.
  Json receive_entries(const Snapshot& local, std::vector<bool>& gone, Spool& unverified) {
    for (string last_key;;) {
      const Message message = pull_.receive_data();
      if (message.is("changes")) return message.header;
      if (!pull_.direct()) unverified.write(message.body);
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
        if (pull_.direct()) writer_.add(entry);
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
    Changes changes;
    for (Decoder in(message.body); !in.done();) {
      const Change change = take_change(in);
      changes[change.key] = change.value;
    }
    rehash(changes);
    // A comparison tells damage here from a forgery there.
    if (hash_.hex() != text(statement, "hash")) {
      writer_.check();
      throw Reset();
    }
    for (const auto& [key, value] : changes) writer_.add({key, value});
    finish(message.header, statement);
  }

  using Changes = std::map<string_view, std::optional<string_view>>;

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
