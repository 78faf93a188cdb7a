// Salvages a state after some of its objects' rows were lost, or replaced by older ones.
#include <gtest/gtest.h>

#include <random>

#include "core/kv/stopped_state.h"
#include "core/modules/collections/protocol.h"
#include "core/modules/coord/lock_rules.h"
#include "core/modules/jobs/board/flow_rows.h"
#include "core/modules/queue/rows.h"
#include "core/node/test_machine.h"
#include "core/store/scratch.h"

namespace aspen::coord {
namespace {

using SystemRows = std::map<Bytes, kv::Record>;
using collections::Action;
constexpr collections::Kind kCollections[] = {collections::Kind::map, collections::Kind::list,
                                              collections::Kind::priority_queue};

// The store outlives the machines that a StoppedState opens on it.
class KeptStore final : public store::Store {
 public:
  explicit KeptStore(std::shared_ptr<store::Store> kept) : kept_(std::move(kept)) {}
  Result<store::RowPtr> find(BytesView key) const override { return kept_->find(key); }
  std::unique_ptr<store::Iterator> iterate() const override { return kept_->iterate(); }
  Result<> write(store::Batch batch, store::Sync sync) override {
    return kept_->write(std::move(batch), sync);
  }
  std::unique_ptr<store::Reader> snapshot() const override { return kept_->snapshot(); }
  Result<> flush() override { return {}; }
  void drop(Obsolete /*obsolete*/) override {}

 private:
  std::shared_ptr<store::Store> kept_;
};

class DamagedObjects : public TestMachine {
 public:
  explicit DamagedObjects(uint64_t seed) : random_(seed) { connect(); }

  void check() {
    for (int step = 0; step < 60; ++step) work();
    const SystemRows older = all_rows();
    for (int step = 0; step < 30; ++step) work();
    before_ = all_rows();
    salvage(random_() % 2 == 0 ? older : SystemRows());
    if (!is_harmed_) return;  // the older rows were the same
    advance(60 * kSecond);
    connect();
    drain_queue();
    drain_jobs();
    for (const collections::Kind kind : kCollections) drain(kind);
    const ClaimId holder{grant(), 1};
    EXPECT_TRUE(run({Kind::lock, "lock", codec::encode(LockRequest{}), holder})) << "the lock stays held";
    expect_nothing_left(holder);
  }

 private:
  SystemRows all_rows() const {
    SystemRows all;
    for (const auto& [key, record] : rows()) all[key] = record;
    return all;
  }
  bool is_intact(const Bytes& prefix) const {
    return std::ranges::none_of(hit_, [&](const Bytes& key) { return key.starts_with(prefix); });
  }

  void connect() {
    taker_ = {grant(), 1};
    for (Step open :
         {queue::make_step("q", queue::Open{}), board::make_step("a", board::Open{.workflow = true}),
          board::make_step("b", board::Open{})}) {
      open.claim = taker_;
      ASSERT_TRUE(run(open));
    }
  }

  template <typename Reply>
  Reply ask(const Step& step) {
    const Result<StepReply> reply = run(step);
    EXPECT_TRUE(reply) << reply.error().message;
    return codec::decode<Reply>(reply.value().data, "reply").value();
  }
  queue::Outcome on_queue(queue::Operation operation) {
    return ask<queue::Reply>(queue::make_step("q", queue::Batch{{std::move(operation)}})).outcomes.at(0);
  }
  board::Outcome on_kind(const std::string& kind, board::Operation operation) {
    return ask<board::Reply>(board::make_step(kind, board::Batch{{std::move(operation)}})).outcomes.at(0);
  }
  static std::string name_of(collections::Kind kind) { return fmt::format("c{}", std::to_underlying(kind)); }
  collections::Outcome on_collection(collections::Kind kind, const collections::Write& write) {
    return ask<collections::Outcome>({object_kind(kind), name_of(kind), codec::encode(write)});
  }
  Bytes text() { return std::to_string(random_()) + Bytes(random_() % 3 == 0 ? 600 : 0, 'x'); }

  void work() {
    work_on_queue();
    work_on_jobs(random_() % 2 == 0 ? "a" : "b");
    const collections::Kind kind = kCollections[random_() % 3];
    on_collection(kind, kind == collections::Kind::list
                            ? collections::Write{Action::append, {}, {text()}}
                            : collections::Write{Action::put,
                                                 {std::to_string(random_() % 9)},
                                                 {text()},
                                                 kind == collections::Kind::map ? 0 : random_() % 5});
    if (random_() % 4 == 0 && kind != collections::Kind::map) on_collection(kind, {Action::pop});
    if (random_() % 8 == 0)
      (void)run({Kind::lock, "lock", codec::encode(LockRequest{.waits = true}), {grant(), 1}});
    advance(kSecond / 4);
  }

  void work_on_queue() {
    queue::Put put{{text()}, random_() % 4 == 0 ? 5 * kSecond : 0, std::string(random_() % 3, 'k')};
    if (random_() % 4 == 0) put.dedup_id = text().substr(0, 8);
    if (random_() % 4 == 0) put.headers = module::Headers{{"h", "v"}};
    items_[on_queue(put).first_id] = put.items[0];
    for (const queue::Item& item :
         on_queue(queue::Take{.count = random_() % 2 == 0 ? 1U : 2U, .taker = taker_}).items) {
      if (random_() % 5 != 0)
        on_queue(queue::Settle{{{item.id, item.token}}, static_cast<queue::Action>(random_() % 4)});
    }
  }

  void work_on_jobs(const std::string& kind) {
    board::Submit submit{{text()}};
    submit.policy.rank = static_cast<uint32_t>(random_() % 3);
    if (random_() % 4 == 0) submit.delay = 5 * kSecond;
    if (random_() % 4 == 0) submit.dedup_id = text().substr(0, 8);
    if (random_() % 3 == 0 && !jobs_.empty())
      submit.after = {std::next(jobs_.begin(), random_() % jobs_.size())->first};
    jobs_[{kind, on_kind(kind, submit).first_id}] = submit.payloads[0];
    if (random_() % 20 == 0) on_kind(kind, board::SetSchedule{.name = "daily", .every = 86'400 * kSecond});
    for (const board::Delivery& job : on_kind(kind, board::Take{taker_, 1}).deliveries) {
      on_kind(kind, board::Report{.receipt = job.receipt, .lines = {"a line"}});
      if (kind == "a") on_kind(kind, board::Record{.receipt = job.receipt, .key = text().substr(0, 8)});
      if (kind == "a" && random_() % 3 == 0) on_kind(kind, board::Signal{job.receipt.id, "go"});
      if (kind == "a" && random_() % 3 == 0)
        on_kind(kind, board::Spawn{job.receipt, text().substr(0, 8), "b"});
      if (random_() % 5 != 0)
        on_kind(kind, board::Finish{taker_, job.receipt,
                                    random_() % 2 == 0 ? board::Ending::success : board::Ending::failure});
    }
  }

  // A run of rows is lost, as with a block. Those of `older` take their place.
  void salvage(const SystemRows& older) {
    const kv::layout::Generation generation = machine->generation(kv::Keyspace::system);
    const auto first = std::next(before_.begin(), random_() % before_.size());
    const auto last =
        std::next(first, std::min<size_t>(random_() % 40, std::distance(first, before_.end()) - 1));
    const store::KeyRange hole{first->first, last->first + '\0'};
    store::Batch batch;
    for (const auto& [key, record] : before_) {
      if (hole.contains(key)) batch.erase(kv::layout::record_key(generation, *hit_.insert(key).first));
    }
    for (const auto& [key, record] : older) {
      if (!hole.contains(key)) continue;
      hit_.insert(key);
      batch.add(kv::layout::record_row(
          kv::layout::record_key(generation, key),
          {record.value, record.create_revision, record.mod_revision, record.version}));
    }
    auto damaged = store::open_scratch(machine->store().snapshot());
    ASSERT_TRUE(damaged->write(std::move(batch), store::Sync::no));
    const bool is_wide = random_() % 4 == 0;  // as if a whole table were missing
    const store::Holes holes{{{kv::layout::record_key(generation, is_wide ? "" : hole.start),
                               kv::layout::record_key(generation, is_wide ? "\xff" : hole.end)}},
                             {}};

    const std::shared_ptr<store::Store> fresh = store::open_memory();
    const auto open = [fresh] { return std::make_unique<KeptStore>(fresh); };
    kv::StoppedState state(open, &module::schema().extension());
    const auto lost = state.copy(damaged->snapshot(), holes);
    ASSERT_TRUE(lost) << lost.error().message;
    is_harmed_ = !lost->system_ranges.empty();
    ASSERT_TRUE(state.begin_with({.index = machine->applied() + 1000, .term = 1, .time = now}));
    ASSERT_TRUE(state.end_doubtful_leases());
    machine = kv::StateMachine::open(open(), &module::schema().extension()).value();
  }

  void drain_queue() {
    std::map<uint64_t, Bytes> found;
    for (int round = 0; round < 200; ++round) {
      for (const auto& [id, data] : items_) {
        if (round == 0) on_queue(queue::Redrive{{id}});
      }
      for (const queue::Item& item : on_queue(queue::Take{.count = 100, .taker = taker_}).items) {
        EXPECT_TRUE(found.emplace(item.id, item.data).second) << item.id;
        EXPECT_EQ(item.data, items_.at(item.id));
        EXPECT_FALSE(on_queue(queue::Settle{{{item.id, item.token}}, queue::Action::ack}).refusal);
      }
    }
    const Header header = codec::decode<Header>(before_.at(header_key("q")).value, "header").value();
    const uint64_t generation = queue::decode_state(header.state)->generation;
    for (const auto& [id, data] : items_) {
      const auto key = [&](queue::Table table) {
        return queue::row_key("q", generation, table, sortable(id));
      };
      const auto is_left = [&](queue::Table table) {
        return before_.contains(key(table)) && is_intact(key(table));
      };
      const bool has_row = is_left(queue::Table::item) || is_left(queue::Table::dead);
      if (is_left(queue::Table::payload) || (has_row && !before_.contains(key(queue::Table::payload))))
        EXPECT_TRUE(found.contains(id)) << "item " << id << " is intact";
    }
  }

  // A job that runs has its own payload, and all its steps.
  void drain_jobs() {
    for (int round = 0; round < 40; ++round) {
      for (const std::string kind : {"a", "b"}) {
        for (const board::Delivery& job : on_kind(kind, board::Take{taker_, 100}).deliveries) {
          if (jobs_.contains({kind, job.receipt.id}))
            EXPECT_EQ(job.payload.data, (jobs_[{kind, job.receipt.id}]));
          const Bytes steps = board::row_key(kind, board::Table::step, sortable(job.receipt.id));
          const SystemRows left = all_rows();
          for (auto row = before_.lower_bound(steps); row != before_.end() && row->first.starts_with(steps);
               ++row)
            EXPECT_TRUE(left.contains(row->first)) << "job " << job.receipt.id << " runs without a step";
          EXPECT_FALSE(on_kind(kind, board::Finish{taker_, job.receipt, board::Ending::success}).refusal);
        }
      }
      advance(kSecond);
    }
    const SystemRows after = all_rows();
    for (const auto& [job, payload] : jobs_) {
      const auto key = [&](board::Table table) { return board::row_key(job.kind, table, sortable(job.id)); };
      if (!is_intact(key(board::Table::job))) continue;
      const auto row = codec::decode<board::JobRow>(after.at(key(board::Table::job)).value, "job").value();
      EXPECT_TRUE(row.ended()) << job.to_string() << " waits for ever";
      if (is_intact(board::row_key(job.kind, board::Table::job).substr(0, 1)))
        EXPECT_FALSE(row.error.starts_with("a damaged disk")) << job.to_string() << ": " << row.error;
    }
  }

  void drain(collections::Kind kind) {
    const collections::Layout layout(kind, name_of(kind));
    const SystemRows after = all_rows();
    std::multiset<Bytes> values;
    for (const auto& [key, record] : after) {
      if (key.starts_with(layout.item())) values.insert(record.value);
    }
    for (const auto& [key, record] : before_) {
      if (key.starts_with(layout.item()) && !hit_.contains(key)) EXPECT_TRUE(values.contains(record.value));
    }
    if (kind == collections::Kind::map) EXPECT_EQ(on_collection(kind, {Action::clear}).count, values.size());
    for (size_t left = kind == collections::Kind::map ? 0 : values.size(); left > 0; --left) {
      const collections::Outcome popped = on_collection(kind, {Action::pop});
      EXPECT_TRUE(popped.size == left - 1 && values.contains(popped.value));
    }
  }

  // Rows that no count knows of would stay, and wrong counts would leave a header.
  void expect_nothing_left(ClaimId holder) {
    for (const kv::LeaseId lease : {taker_.lease, holder.lease}) expire(lease);
    advance();
    for (const auto& [kind, name] : {std::pair(Kind::queue, std::string("q")),
                                     {Kind::job_board, board::object_name("a")},
                                     {Kind::job_board, board::object_name("b")}}) {
      for (int round = 0; round < 20; ++round, advance(kSecond))
        ASSERT_TRUE(run({.kind = kind, .name = name, .action = Step::Action::erase}));
    }
    const Bytes deleted_ids = queue::generation_prefix("", 0).substr(0, 2);
    for (const auto& [key, record] : rows())
      EXPECT_TRUE(key.starts_with(deleted_ids)) << testing::PrintToString(key);
  }

  std::mt19937_64 random_;
  ClaimId taker_;
  std::map<uint64_t, Bytes> items_;
  std::map<board::JobRef, Bytes> jobs_;
  SystemRows before_;
  std::set<Bytes> hit_;
  bool is_harmed_ = false;
};

void check_seeds(uint64_t first, uint64_t last) {
  for (uint64_t seed = first; seed <= last && !testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    DamagedObjects(seed).check();
  }
}

TEST(Mending, ObjectsWorkAgainWithAllTheirIntactItems) {
  check_seeds(1, 40);
}

TEST(Mending, LongObjectsWorkAgainWithAllTheirIntactItems) {
  check_seeds(41, 1000);
}

}  // namespace
}  // namespace aspen::coord
