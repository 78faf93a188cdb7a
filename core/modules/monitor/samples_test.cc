#include "core/modules/monitor/samples.h"

#include <gmock/gmock.h>

#include "core/module/series.h"

namespace aspen::monitor {

TEST(Samples, KeysGiveTypesUnitsAndEscapedLabels) {
  const module::Counters counters{{"pause_ns_total", 1'500'000'000},
                                  {module::series("size", "name", "a=\"\\\n"), 2}};
  EXPECT_EQ(
      to_prometheus(aspen::module::Schema(), to_samples(aspen::module::Schema(), {{"m", counters}}, true)),
      R"(# HELP aspen_m_pause_seconds_total m pause ns total
# TYPE aspen_m_pause_seconds_total counter
aspen_m_pause_seconds_total{node_id="aaaaaaaa"} 1.5
# HELP aspen_m_size m size
# TYPE aspen_m_size gauge
aspen_m_size{node_id="aaaaaaaa",name="a=\"\\\\x0a"} 2
)");
}

TEST(Samples, CardinalityIsBoundedAndTotalsAreKept) {
  module::Counters gauges, counters;
  module::CounterByName by_name;
  for (int i = 0; i < 1000; ++i) {
    ++gauges[module::series("size", "name", std::to_string(i))];
    ++by_name[std::to_string(i)];
  }
  by_name.report(counters, "sent_total", "name");
  for (const module::Counters& given : {gauges, counters}) {
    const std::vector<Sample> named = to_samples(aspen::module::Schema(), {{"m", given}}, true);
    ASSERT_EQ(named.size(), module::kSeriesMax + 1);
    EXPECT_EQ(named[0].value, 1000 - module::kSeriesMax);
    const std::vector<Sample> hidden = to_samples(aspen::module::Schema(), {{"m", given}}, false);
    ASSERT_EQ(hidden.size(), 1);
    EXPECT_EQ(hidden[0].label_value, module::kOtherSeries);
    EXPECT_EQ(hidden[0].value, 1000);
  }
}

TEST(Samples, MalformedSamplesAreDropped) {
  EXPECT_TRUE(bounded({{"a\nb", "", ""},
                       {"", "", ""},
                       {"a", "node_id", "x"},
                       {"a", "1", "x"},
                       {"disk_sync_ns_bucket", "le", "x"},
                       {"disk_sync_seconds", "", ""}})
                  .empty());
}

}  // namespace aspen::monitor
