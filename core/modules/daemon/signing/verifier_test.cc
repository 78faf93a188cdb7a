// Every single change to a history must be refused.
#include "core/modules/daemon/signing/verifier.h"

#include <gmock/gmock.h>

#include "core/modules/daemon/outputs.h"

namespace aspen::daemon {
namespace {

class SignedHistory : public testing::Test {
 protected:
  static crypto::KeyPair key_from(uint8_t seed) {
    crypto::initialize();
    return crypto::KeyPair::from_seed({seed});
  }

  Bytes begin_assignment(uint64_t inherited) {
    const crypto::Grant grant =
        crypto::issue(root_.id(), {}, root_, {.subject = host_.id(), .roles = crypto::kRolesAll}).value();
    const Assignment assignment{certificate_.attestations.size() + 1, host_.id(), inherited + 1, inherited};
    Attestation made{root_.id(), {"", name_, UINT64_MAX}, assignment, 0, {grant}};
    made.signature = sign_digest(host_, made.digest());
    certificate_.attestations.push_back(made);
    return made.digest();
  }

  void make_history(size_t length) {
    certificate_ = {};
    Outputs outputs;
    std::vector<Cause> made;
    for (uint64_t position = 1; position <= length; ++position) {
      outputs.add({name_, UINT64_MAX, position, UINT64_MAX, {true, name_}, "", Bytes(32, 'p')}, "data", 0);
      made.push_back(codec::decode<Cause>(outputs.queues().at("").back().cause, "cause").value());
    }
    Summary end{begin_assignment(0), outputs.heads()};
    end.signature = sign_digest(host_, end.digest());
    certificate_.summary = end;
    causes_ = seal_causes(host_, end.assignment, made);
  }

  Result<std::vector<SignedLink>> check(const std::vector<Bytes>& causes, bool partial) const {
    Verifier verifier({root_.id()});
    for (const Attestation& one : certificate_.attestations) ASPEN_CHECK(verifier.add_attestation(one));
    if (certificate_.summary) ASPEN_CHECK(verifier.add_summary(*certificate_.summary));
    for (const Bytes& cause : causes) ASPEN_CHECK(verifier.add_output(cause, "data"));
    return verifier.finish(partial);
  }
  std::string verdict(const std::vector<Bytes>& causes, bool partial = false) const {
    const auto links = check(causes, partial);
    return links ? "ok" : links.error().message;
  }

  crypto::KeyPair root_ = key_from(1);
  crypto::KeyPair host_ = key_from(2);
  std::string name_ = "d";
  Certificate certificate_;
  std::vector<Bytes> causes_;
};

TEST_F(SignedHistory, AnyLengthVerifiesAndFitsWithTheLongestNames) {
  name_.assign(module::kNameBytesMax, 'n');
  for (size_t length = 1; length <= (2 * kSealedOutputsMax) + 1; ++length) {
    make_history(length);
    EXPECT_EQ(verdict(causes_), "ok");
    EXPECT_EQ(verdict({causes_[length / 2]}, true), "ok");
    for (const Bytes& cause : causes_) EXPECT_LE(cause.size() + sizeof(uint64_t) + 1, kCauseBytesMax);
  }
}

TEST_F(SignedHistory, EachDroppedRepeatedOrSwappedOutputIsNamed) {
  constexpr int kLength = 7;
  make_history(kLength);
  for (int at = 0; at < kLength; ++at) {
    std::vector<Bytes> changed = causes_;
    changed.erase(changed.begin() + at);
    EXPECT_THAT(verdict(changed),
                testing::HasSubstr(at + 1 < kLength ? fmt::format("before output {} ", at)
                                                    : fmt::format("after output {} ", at - 1)));
    changed = causes_;
    changed.push_back(causes_[at]);
    EXPECT_THAT(verdict(changed, true), testing::EndsWith(fmt::format("repeats output {}", at)));
    for (int later = at + 1; later < kLength; ++later) {
      changed = causes_;
      std::swap(changed[at], changed[later]);
      EXPECT_THAT(verdict(changed, true),
                  testing::ContainsRegex(fmt::format("^output {} .* out of order", at)));
    }
  }
}

TEST_F(SignedHistory, EachChangedByteIsRefused) {
  make_history(3);
  for (size_t at = 0; at < causes_[1].size(); ++at) {
    std::vector<Bytes> changed = causes_;
    ++changed[1][at];
    EXPECT_THAT(verdict(changed), testing::StartsWith("output 1 ")) << at;
  }
  const Bytes encoded = codec::encode(certificate_);
  for (size_t at = 0; at < encoded.size(); ++at) {
    Bytes changed = encoded;
    ++changed[at];
    certificate_ = codec::decode<Certificate>(changed, "certificate").value_or(Certificate{});
    EXPECT_NE(verdict(causes_), "ok") << at;
  }
}

TEST_F(SignedHistory, AFormerHostSignsNoLaterEvent) {
  make_history(3);
  begin_assignment(2);
  EXPECT_THAT(verdict(causes_, true), testing::ContainsRegex("^output 2 .* only up to event 2"));
}

}  // namespace
}  // namespace aspen::daemon
