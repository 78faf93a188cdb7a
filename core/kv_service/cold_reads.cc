#include "core/kv_service/cold_reads.h"

namespace aspen::node {

struct ColdReads::Batch {
  // Few enough that the engine thread answers one batch while the worker loads the next.
  static constexpr size_t kReadsMax = 32;

  std::shared_ptr<const store::Store> store;
  std::vector<Bytes> keys;
  std::move_only_function<void()> warm_up;  // at most one: the next could evict what it has loaded
  std::unique_ptr<store::Reader> rows;
};

ColdReads::~ColdReads() {
  resume_first(reads_.size(), fail(Code::SHUTDOWN, "the node is closing"));
}

void ColdReads::add(Load load, Resume resume) {
  reads_.push_back({std::move(load), std::move(resume)});
  reads_.size() >= Batch::kReadsMax ? start() : executor_.at_turn_end(start_);
}

void ColdReads::start() {
  if (loading_ || reads_.empty()) return;
  auto batch = std::make_shared<Batch>(machine_.shared_store());
  size_t count = 0;
  while (count < std::min(reads_.size(), Batch::kReadsMax) && !batch->warm_up) {
    Load& load = reads_[count++].load;
    if (Bytes* key = std::get_if<Bytes>(&load)) {
      batch->keys.push_back(std::move(*key));
    } else {
      batch->warm_up = std::get<1>(std::move(load));
    }
  }
  auto work = [batch] {
    if (batch->warm_up) batch->warm_up();
    batch->rows = batch->store->prefetch(std::move(batch->keys));
  };
  loading_ = std::make_shared<bool>();
  auto done = [this, alive = std::weak_ptr(loading_), batch, count] {
    if (!alive.expired()) resume_first(count, batch->rows.get());
  };
  if (Result<> submitted = lane_.submit(std::move(work), std::move(done)); !submitted) {
    resume_first(count, std::unexpected(submitted.error()));
  }
}

void ColdReads::resume_first(size_t count, const Result<const store::Reader*>& rows) {
  std::vector<Resume> resumes;
  for (; count > 0; --count, reads_.pop_front()) resumes.push_back(std::move(reads_.front().resume));
  loading_.reset();
  rows ? start() : executor_.at_turn_end(start_);
  for (Resume& resume : resumes) resume(rows);
}

}  // namespace aspen::node
