#include "core/modules/monitor/samples.h"

#include <algorithm>
#include <charconv>

#include "core/base/printable.h"
#include "core/crypto/store_name.h"
#include "core/module/usage.h"

namespace aspen::monitor {
namespace {

// The only histogram: NAME_bucket with the label `le` in seconds, NAME_sum and NAME_count.
constexpr std::string_view kHistogram = "disk_sync_ns";

bool is_identifier(std::string_view name) {
  return !name.empty() && name.size() <= kMetricNameBytesMax && name[0] >= 'a' &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_") == std::string_view::npos;
}

std::optional<double> bucket_bound(const Sample& sample) {
  if (sample.label != "le") return std::nullopt;
  if (sample.label_value == "+Inf") return std::numeric_limits<double>::infinity();
  double bound = 0;
  const char* end = sample.label_value.data() + sample.label_value.size();
  return std::from_chars(sample.label_value.data(), end, bound).ptr == end && bound > 0 ? std::optional(bound)
                                                                                        : std::nullopt;
}

bool is_well_formed(const Sample& sample) {
  if (!is_identifier(sample.name) || sample.name.contains("_seconds")) return false;
  if (sample.name.starts_with(kHistogram)) {
    const std::string part = sample.name.substr(kHistogram.size());
    return part == "_bucket" ? bucket_bound(sample).has_value()
                             : (part == "_sum" || part == "_count") && sample.label.empty();
  }
  return sample.label.empty() ||
         (is_identifier(sample.label) && sample.label != "node_id" && sample.label != "le");
}

std::string label_text(std::string_view value) {
  std::string text;
  for (const char byte : value) {
    if (byte == '\\' || byte == '"') text += '\\';
    text += byte;
  }
  return text;
}

// Prometheus's unit of time is the second.
std::string exported_name(std::string name) {
  if (const size_t at = (name + "_").find("_ns_"); at != std::string::npos) name.replace(at, 3, "_seconds");
  return "aspen_" + name;
}

// An undeclared metric is described by the words of its name.
std::string help_of(const module::Schema& schema, std::string name) {
  if (const std::string_view help = schema.help(name); !help.empty()) return std::string(help);
  std::ranges::replace(name, '_', ' ');
  return name;
}

std::string sample_line(const Sample& sample) {
  const std::string name = exported_name(sample.name);
  const bool time = name.contains("_seconds") && !name.ends_with("_bucket") && !name.ends_with("_count");
  return fmt::format(
      "{}{{node_id=\"{}\"{}}} {}\n", name, sample.node.short_string(),
      sample.label.empty() ? "" : fmt::format(",{}=\"{}\"", sample.label, label_text(sample.label_value)),
      time ? fmt::format("{}", static_cast<double>(sample.value) / 1e9) : std::to_string(sample.value));
}

}  // namespace

std::vector<Sample> to_samples(const module::Schema& schema,
                               const std::map<std::string, module::Counters>& modules, bool with_names) {
  std::vector<Sample> samples;
  for (const auto& [owner, counters] : modules) {
    const bool shown =
        with_names || owner == "node" || owner == "raft" || owner == "disk" || owner == "limit";
    for (const auto& [key, value] : counters) {
      const size_t space = key.find(' '), equals = key.find('=');
      Sample sample{.name = owner + "_" + key.substr(0, space), .value = value};
      if (!schema.help(sample.name + "_total").empty()) sample.name += "_total";
      if (space != std::string::npos) {
        sample.label = key.substr(space + 1, equals - space - 1);
        sample.label_value = shown ? std::string_view(key).substr(equals + 1) : module::kOtherSeries;
      }
      samples.push_back(std::move(sample));
    }
  }
  return bounded(std::move(samples));
}

void keep_store(const std::string& store, std::map<std::string, module::Counters>& modules) {
  for (const std::string owner : {"stores", "queues", "jobs", "daemon", "actors"}) {
    std::erase_if(modules[owner], [&](const auto& counter) {
      const size_t equals = counter.first.find('=');
      if (equals == std::string::npos) return false;
      const std::string name = counter.first.substr(equals + 1);
      return owner == "stores" ? !(name + '/').starts_with(store + '/')
                               : crypto::split_store(name).store != store;
    });
  }
}

std::vector<Sample> bounded(std::vector<Sample> samples) {
  std::map<std::string, std::map<std::string, Sample>> metrics;
  for (Sample& sample : samples) {
    auto& series = metrics[sample.name];
    std::string& item = sample.label_value;
    item = sample.label.empty() ? "" : printable_message(item);
    const size_t named = series.size() - series.count(std::string(module::kOtherSeries));
    if (item.size() > module::kNameBytesMax || (named >= module::kSeriesMax && !series.contains(item)))
      item = module::kOtherSeries;
    if (!is_well_formed(sample) || (!series.empty() && series.begin()->second.label != sample.label))
      continue;
    if (const auto [known, added] = series.try_emplace(item, sample); !added)
      known->second.value = module::merge_series(sample.name, known->second.value, sample.value);
  }
  // Plain metrics, then buckets by their bound, then the rest.
  std::multimap<std::pair<int, double>, Sample> ordered;
  for (auto& [name, series] : metrics) {
    for (auto& [item, sample] : series) {
      const std::optional<double> bound = bucket_bound(sample);
      const int rank = sample.label.empty() ? 0 : bound ? 1 : 2;
      ordered.emplace(std::pair(rank, bound.value_or(0)), std::move(sample));
    }
  }
  samples.clear();
  for (auto& [rank, sample] : ordered) {
    if (samples.size() < kSamplesMax) samples.push_back(std::move(sample));
  }
  return samples;
}

std::string to_prometheus(const module::Schema& schema, const std::vector<Sample>& samples) {
  std::map<std::string, std::string> families;
  for (const Sample& sample : samples) {
    families[sample.name.starts_with(kHistogram) ? std::string(kHistogram) : sample.name] +=
        sample_line(sample);
  }
  std::string text;
  for (const auto& [name, lines] : families) {
    const char* type = name == kHistogram ? "histogram" : name.ends_with("_total") ? "counter" : "gauge";
    text += fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n{3}", exported_name(name), help_of(schema, name),
                        type, lines);
  }
  return text;
}

}  // namespace aspen::monitor
