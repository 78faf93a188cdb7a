// The C++ program of test_stream_endings.py.
#include <aspen.hpp>
#include <iostream>
#include <random>
#include <sstream>

namespace {

using namespace std::chrono_literals;
using aspen::Duration;
using aspen::Strings;

struct Reader {
  virtual ~Reader() = default;
  virtual std::string read(const std::string& timeout, bool in_loop) = 0;
  virtual void close() {}
  virtual void drain() {}
  // Begins a read of a batch, and gives it up after `patience`.
  virtual Strings try_batch(int way, Duration patience) = 0;
  virtual std::string read_until(const std::stop_token& stop) = 0;
};

std::string item_of(const aspen::CollectionItem& change) {
  return change.value;
}
std::string item_of(const aspen::WatchEvent& event) {
  return event.entry.value;
}
std::string item_of(const auto& item) {
  return item.data;
}

Strings items_of(const auto& batch) {
  Strings items;
  for (const auto& item : batch) items.push_back(item_of(item));
  return items;
}
Strings items_of(const aspen::WatchBatch& batch) {
  return items_of(batch.events);
}

Duration duration_of(const std::string& timeout) {
  const std::map<std::string, Duration> known{
      {"none", 0s}, {"zero", 1ns}, {"short", 5ms}, {"negative", -1s}, {"largest", aspen::kForever}};
  return known.at(timeout);
}

// `Derived` has begin(timeout), which gives an Op, and take(its value).
template <class Derived>
struct Batches : Reader {
  Derived& self() { return static_cast<Derived&>(*this); }

  std::string read_until(const std::stop_token& stop) override {
    return self().take(self().begin(0s).get(stop)).at(0);
  }

  static aspen::Task<> await_into(Derived& reader, Strings& items) {
    const auto op = reader.begin(0s);
    auto batch = co_await op;
    items = reader.take(std::move(batch));
  }

  Strings try_batch(int way, Duration patience) override {
    Strings items;
    if (way == 0) {
      const aspen::Task<> task = await_into(self(), items);
      aspen::Loop::current().poll(patience);
      if (!task.done()) std::this_thread::sleep_for(patience % 2ms);
      return items;
    }
    const auto op = self().begin(way == 1 ? patience : 0s);
    const bool in_time = way == 1 || op.wait_for(patience);
    if (!in_time && way == 2) {
      std::this_thread::sleep_for(patience % 2ms);
      return items;
    }
    if (!in_time) op.cancel();
    auto batch = op.result();
    const bool given_up = !batch && (batch.error().code == aspen::Code::kCancelled ||
                                     batch.error().code == aspen::Code::kDeadlineExceeded);
    return given_up ? items : self().take(std::move(*batch));
  }
};

template <class Source>
struct StreamReader : Batches<StreamReader<Source>> {
  explicit StreamReader(Source opened) : source(std::move(opened)) {}

  auto begin(Duration timeout) { return source.next({.timeout = timeout}); }
  static Strings take(const auto& batch) { return items_of(batch); }

  std::string read(const std::string& timeout, bool in_loop) override {
    if (std::is_same_v<Source, aspen::Watch> && !in_loop && was_ended) return take(begin(0s).get()).at(0);
    const auto item =
        timeout == "largest" ? source.read(std::chrono::seconds::max()) : source.read(duration_of(timeout));
    was_ended = !item;
    return item ? item_of(*item) : "end";
  }
  void close() override { source.close(); }
  void drain() override {
    if constexpr (std::is_same_v<Source, aspen::Subscription>) source.drain().get();
  }

  Source source;
  bool was_ended = false;
};

template <bool kLocks>
struct Wait : Batches<Wait<kLocks>> {
  Wait(aspen::Node on, std::string object) : node(std::move(on)), name(std::move(object)) {}

  auto begin(Duration timeout) {
    if constexpr (kLocks) {
      return node.lock_acquire({name}, {.timeout = timeout});
    } else {
      return node.queue_take(name, {.timeout = timeout});
    }
  }
  static Strings take(const aspen::Held& /*held*/) { return {"1"}; }
  Strings take(const std::vector<aspen::QueueItem>& items) {
    node.queue_ack(name, {items.at(0).receipt}).get();
    return items_of(items);
  }

  std::string read(const std::string& timeout, bool /*in_loop*/) override {
    const auto op = begin(duration_of(timeout));
    return op.wait_for(std::chrono::seconds::max()) ? take(op.get()).at(0) : "the wait overflowed";
  }

  aspen::Node node;
  std::string name;
};

template <class Source>
std::unique_ptr<Reader> reader_of(const aspen::Op<Source>& opening) {
  return std::make_unique<StreamReader<Source>>(opening.get());
}

std::unique_ptr<Reader> open(const aspen::Node& node, const std::string& kind, const std::string& name) {
  if (kind == "take") return std::make_unique<Wait<false>>(node, name);
  if (kind == "lock") return std::make_unique<Wait<true>>(node, name);
  if (kind == "log") return reader_of(node.event_log_read(name, {.follow = true}));
  if (kind == "collection")
    return reader_of(node.collection_feed_open(aspen::CollectionKind::kMap, name, false, true));
  if (kind == "watch") return reader_of(node.watch_open({.prefix = name + "/"}));
  if (kind == "call")
    return reader_of(node.rpc_call_stream("feeder.parts", '"' + name + '"', aspen::Encoding::kJson));
  const std::string group = kind == "group" ? "workers" : "";
  return reader_of(node.channel_subscribe(name, {.group = group, .delivery = aspen::Delivery::kReliable}));
}

std::string abandon_reads(Reader& reader, size_t count, uint32_t seed) {
  std::mt19937 random(seed);
  std::string all;
  while (count > 0) {
    // Now and then long enough for a take, which needs a write.
    const Duration patience(1 + (random() % (random() % 8 == 0 ? 100'000'000 : 1'000'000)));
    for (const std::string& item : reader.try_batch(static_cast<int>(random() % 4), patience)) {
      all += item + " ";
      --count;
    }
  }
  return all;
}

class Program {
 public:
  std::string run(const std::string& verb, const std::string& first, const std::string& second) {
    if (verb == "read" || verb == "loop")
      return reader_->read(verb == "loop" ? "none" : first, verb == "loop");
    if (verb == "abandon")
      return abandon_reads(*reader_, std::stoul(first), static_cast<uint32_t>(std::stoul(second)));
    if (verb == "during") {
      std::stop_source stop;
      const std::jthread other([&] {
        std::this_thread::sleep_for(20ms);
        act(first);
        stop.request_stop();
      });
      return first == "cancel" ? reader_->read_until(stop.get_token()) : reader_->read("none", true);
    }
    if (verb == "do") act(first);
    if (verb == "open" && !node_) node_ = aspen::connect({}, {.defaults = "0.5"}).get();
    if (verb == "open") reader_ = open(*node_, first, second);
    return "ok";
  }

 private:
  void act(const std::string& action) {
    if (action == "close") reader_->close();
    if (action == "drain") reader_->drain();
    if (action == "close-node") std::exchange(node_, std::nullopt)->close().get();
  }

  std::optional<aspen::Node> node_;
  std::unique_ptr<Reader> reader_;
};

}  // namespace

int main() {
  Program program;
  std::cout << std::unitbuf << "ready\n";
  for (std::string line; std::getline(std::cin, line);) {
    std::string verb;
    std::string first;
    std::string second;
    std::istringstream(line) >> verb >> first >> second;
    try {
      std::cout << program.run(verb, first, second) + "\n";
    } catch (const aspen::Error& error) {
      std::cout << std::string(error.name()) + "\n";
    }
  }
}
