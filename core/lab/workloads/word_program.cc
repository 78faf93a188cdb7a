#include "core/lab/workloads/word_program.h"

#include "core/base/wire.h"

namespace aspen::lab {
namespace {

constexpr DurationNs kSlowness = 5 * kMillisecond;
constexpr size_t kWordsMax = 100'000;
constexpr size_t kWordBytesMax = 64;

}  // namespace

Bytes WordProgram::encode(const std::vector<Bytes>& words) {
  wire::Writer writer;
  writer.u64(words.size());
  for (const Bytes& word : words) writer.bytes(word);
  return writer.take();
}

Result<std::vector<Bytes>> WordProgram::decode(BytesView bytes) {
  wire::Reader reader(bytes);
  std::vector<Bytes> words;
  for (size_t n = reader.count(kWordsMax, "words"); n > 0 && reader.ok(); --n) {
    words.emplace_back(reader.bytes(kWordBytesMax, "word"));
  }
  ASPEN_CHECK(reader.finish("words"));
  return words;
}

void WordProgram::start() {
  idle_ = true;
  queue_->next([weak = weak_from_this()](Result<std::vector<node::Job>> jobs) {
    auto program = weak.lock();
    if (!program || !jobs) return;
    program->idle_ = false;
    const auto pause = static_cast<DurationNs>(program->random_.below(static_cast<uint64_t>(kSlowness)));
    program->world_.events().after(pause, [weak, jobs = *std::move(jobs)] {
      if (auto worker = weak.lock()) worker->work(jobs);
    });
  });
}

void WordProgram::work(const std::vector<node::Job>& jobs) {
  for (const node::Job& job : jobs) queue_->answer(job.number, carry_out(job));
  start();
}

Result<Bytes> WordProgram::carry_out(const node::Job& job) {
  switch (job.kind) {
    case node::Job::Kind::load: {
      ASPEN_TRY(words_, decode(job.data));
      return Bytes();
    }
    case node::Job::Kind::apply: {
      words_.push_back(job.data);
      wire::Writer place;
      place.u64(words_.size());
      return place.take();
    }
    case node::Job::Kind::query:
    case node::Job::Kind::save:
      break;
  }
  return encode(words_);
}

}  // namespace aspen::lab
