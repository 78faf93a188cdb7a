#include "layers/import/etcd_dump.hpp"

#include <istream>

#include "layers/support/json.hpp"
#include "layers/support/text.hpp"

namespace layers::etcd {
namespace {

constexpr uint64_t kTokenBytesMax = 64 << 20;
constexpr size_t kDepthMax = 16;

[[noreturn]] void refuse(const std::string& why) {
  throw aspen::Error(aspen::Code::kInvalidArgument, why);
}

// A dump is ASCII, so dropping a byte order mark and the zero bytes of UTF-16 decodes what a Windows shell
// saved.
class Source : public std::streambuf {
 public:
  explicit Source(std::FILE* file) : file_(file), buffer_(1 << 16, '\0') {}
  uint64_t offset() const { return read_ - static_cast<uint64_t>(egptr() - gptr()); }
  void end_token() { token_start_ = offset(); }

 private:
  int_type underflow() override {
    if (read_ - token_start_ > kTokenBytesMax) refuse("the dump has a value of more than 64 MiB");
    char* begin = buffer_.data();
    char* end = begin + std::fread(begin, 1, buffer_.size(), file_);
    if (std::ferror(file_) != 0) refuse("cannot read the dump: " + std::generic_category().message(errno));
    if (read_ == 0) {
      const std::string_view start(begin, end);
      utf16_ = start.starts_with("\xff\xfe") || start.starts_with("\xfe\xff");
      begin += utf16_ ? 2 : start.starts_with("\xef\xbb\xbf") ? 3 : 0;
    }
    if (utf16_) end = std::remove(begin, end, '\0');
    read_ += static_cast<uint64_t>(end - begin);
    setg(begin, begin, end);
    return begin == end ? traits_type::eof() : traits_type::to_int_type(*begin);
  }

  std::FILE* file_;
  std::string buffer_;
  uint64_t read_ = 0;
  uint64_t token_start_ = 0;
  bool utf16_ = false;
};

}  // namespace

// The parser's callbacks for one page.
class PageReader final : public Json::json_sax_t {
 public:
  PageReader(Dump& dump, Source& source, const std::string& name, const std::function<void(Record)>& take)
      : dump_(dump), source_(source), name_(name), take_(take), continues_(dump.more_) {
    if (!continues_) dump.seen_ = 0, dump.last_key_.clear();
  }

  void finish() {
    if (revision_ == 0) fail("this is not the output of `etcdctl get -w json`: it has no header.revision");
    if (dump_.pages_++ > 0 && cluster_ != dump_.cluster_) fail("the pages come from different etcd clusters");
    dump_.cluster_ = cluster_;
    if (dump_.revision_ == 0) dump_.revision_ = revision_;
    if (dump_.pinned_ ? revision_ < dump_.revision_ || newest_ > dump_.revision_
                      : revision_ != dump_.revision_) {
      fail("this page is not of revision " + std::to_string(dump_.revision_) +
           "; read all pages with etcdctl's --rev=N, and import them with --revision N");
    }
    if (!continues_) dump_.expected_ = count_;
    dump_.more_ = more_;
    if (!more_ && dump_.seen_ != dump_.expected_) {
      fail("etcd counted " + std::to_string(dump_.expected_) + " keys, but the dump has " +
           std::to_string(dump_.seen_) + "; a page is missing or repeated");
    }
    // A page counts the keys from its first to the end of the range.
    if (count_ + dump_.seen_ != dump_.expected_ + entries_)
      fail("this page does not continue the one before; a page is missing, repeated or out of order");
  }

  bool start_object(size_t) override { return enter(); }
  bool start_array(size_t) override { return enter(); }
  bool end_array() override { return leave(); }
  bool end_object() override {
    leave();
    if (path_.size() != 2 || path_[0] != "kvs") return true;
    Record record = std::exchange(record_, {});
    if (record.key.empty()) fail("an entry has no key");
    ++entries_;
    if (record.key == dump_.last_key_) return true;
    dump_.last_key_ = record.key;
    ++dump_.seen_;
    take_(std::move(record));
    return true;
  }
  bool key(std::string& name) override {
    path_.back() = name;
    return true;
  }

  bool string(std::string& text) override {
    source_.end_token();
    if (in_entry("key") || in_entry("value")) {
      std::optional<std::string> bytes = from_base64(text);
      if (!bytes) fail("a " + path_[2] + " is not base64; dump without --hex");
      (path_[2] == "key" ? record_.key : record_.value) = *std::move(bytes);
    } else if (!text.empty() && text.size() <= 20 &&
               text.find_first_not_of("0123456789") == std::string::npos) {
      number_unsigned(std::strtoull(text.c_str(), nullptr, 10));  // etcd's HTTP gateway quotes numbers
    } else if (in_entry("lease")) {
      record_.leased = true;
    }
    return true;
  }
  bool number_unsigned(uint64_t number) override {
    if (in_entry("key") || in_entry("value")) fail("a " + path_[2] + " is not a text");
    if (in_entry("lease")) record_.leased = number != 0;
    if (in_entry("mod_revision")) newest_ = std::max(newest_, number);
    if (is({"header", "revision"})) revision_ = number;
    if (is({"header", "cluster_id"})) cluster_ = number;
    if (is({"count"})) count_ = number;
    return true;
  }
  bool number_integer(int64_t number) override { return number_unsigned(static_cast<uint64_t>(number)); }
  // jq rewrites a large lease id like this.
  bool number_float(double number, const std::string&) override {
    return number_unsigned(number != 0 ? 1 : 0);
  }
  bool boolean(bool value) override {
    if (is({"more"})) more_ = value;
    return true;
  }
  bool null() override { return true; }
  bool binary(Json::binary_t&) override { return true; }
  bool parse_error(size_t, const std::string&, const Json::exception&) override {
    fail(source_.sgetc() == EOF
             ? "the dump is cut short; make it again"
             : "this is not JSON; make the dump with `etcdctl get \"\" --from-key -w json`");
  }

 private:
  [[noreturn]] void fail(const std::string& why) const {
    refuse(name_ + ", byte " + std::to_string(source_.offset()) + ": " + why);
  }
  bool enter() {
    if (path_.size() == kDepthMax) fail("this is nested too deeply for a dump of etcd");
    path_.emplace_back();
    return true;
  }
  bool leave() {
    source_.end_token();
    path_.pop_back();
    return true;
  }
  bool is(std::initializer_list<std::string_view> path) const { return std::ranges::equal(path_, path); }
  bool in_entry(std::string_view member) const { return is({"kvs", "", member}); }

  Dump& dump_;
  Source& source_;
  const std::string& name_;
  const std::function<void(Record)>& take_;
  const bool continues_;
  std::vector<std::string> path_;  // the member's name at each level; empty in an array
  Record record_;
  uint64_t revision_ = 0, cluster_ = 0, count_ = 0, entries_ = 0, newest_ = 0;
  bool more_ = false;
};

void Dump::read(std::FILE* file, const std::string& name, const std::function<void(Record)>& take) {
  Source source(file);
  std::istream input(&source);
  for (;;) {
    while (source.sgetc() != EOF && std::isspace(source.sgetc()) != 0) source.sbumpc();
    if (source.sgetc() == EOF) return;
    PageReader page(*this, source, name, take);
    Json::sax_parse(input, &page, Json::input_format_t::json, false);
    page.finish();
  }
}

void Dump::finish() const {
  if (pages_ == 0) refuse("the dump is empty; check that etcdctl succeeded");
  if (more_)
    refuse("the dump is cut short: its last page says that there are more keys; add the remaining pages");
}

}  // namespace layers::etcd
