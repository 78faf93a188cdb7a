// Options as the binaries of earlier releases pass them: shorter, and with garbage in what was padding then.
#include "capi/test_node.h"

namespace aspen::capi_test {
namespace {

using OldOptions = Capi;

constexpr uint8_t kGarbage = 0x78;

TEST_F(OldOptions, ABackupTakesEachReleasedSize) {
  const NodePtr node = embedded();
  for (const uint32_t size : {24, 32, 56}) {
    aspen_backup_options_t options;
    aspen_backup_options_init(&options, size);
    const std::string dir = root_ + "/backup" + std::to_string(size);
    aspen_op_t* op = nullptr;
    ASSERT_EQ(aspen_backup(node.get(), dir.c_str(), &options, nullptr, 0, &op), ASPEN_OK) << size;
    EXPECT_EQ(aspen_op_status(finished(op).get()), ASPEN_OK) << size;
  }
}

TEST_F(OldOptions, LenientCountsOnlyInAStructThatHasIt) {
  const NodePtr node = embedded();
  for (const auto& [size, expected] :
       {std::pair<size_t, int32_t>{56, ASPEN_OK}, {160, ASPEN_INVALID_ARGUMENT}}) {
    aspen_jobs_work_options_t options;
    aspen_jobs_work_options_init(&options, size);
    options.workflow = options.strict = 1;
    options.lenient = kGarbage;
    aspen_op_t* op = nullptr;
    ASSERT_EQ(aspen_jobs_work(node.get(), "order", &options, nullptr, 0, &op), ASPEN_OK);
    EXPECT_EQ(aspen_op_status(finished(op).get()), expected) << size;
  }
}

// The struct has the same size with and without the field. Only a nack may depend on it, which came with it.
TEST_F(OldOptions, GarbageInAttemptsMaxIsNotRefused) {
  const NodePtr node = embedded();
  for (const char* group : {static_cast<const char*>(nullptr), "workers"}) {
    aspen_subscribe_options_t options;
    aspen_subscribe_options_init(&options, 72);
    options.group = group;
    options.attempts_max = UINT32_MAX;
    aspen_op_t* op = nullptr;
    ASSERT_EQ(aspen_channel_subscribe(node.get(), "orders", &options, nullptr, 0, &op), ASPEN_OK);
    EXPECT_EQ(aspen_op_status(finished(op).get()), ASPEN_OK);
  }
}

}  // namespace
}  // namespace aspen::capi_test
