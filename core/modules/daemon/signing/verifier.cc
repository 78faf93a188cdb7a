#include "core/modules/daemon/signing/verifier.h"

#include <ranges>

#include "core/base/mutant.h"

namespace aspen::daemon {
namespace {

constexpr const char* kPartialHint = "to check only a part of a history, use `partial`";
constexpr size_t kOutputsPerTurn = 16;

const Assignment& assignment_of(const Attestation& attested) {
  return std::get<Assignment>(attested.claim);
}

}  // namespace

auto Verifier::successors(const Attestation& attested) const {
  const auto& assignments = histories_.at(attested.subject).assignments;
  return std::ranges::subrange(assignments.upper_bound({attested.network, assignment_of(attested).epoch}),
                               assignments.upper_bound({attested.network, UINT64_MAX}));
}

std::string Verifier::name_of(size_t output) const {
  const SignedLink& link = links_[output];
  return fmt::format("output {} (event {} of daemon {:?}, to {:?})", output, link.position, link.daemon,
                     link.target);
}

Result<> Verifier::add_attestation(const Attestation& attestation) {
  const auto* assignment = std::get_if<Assignment>(&attestation.claim);
  if (networks_.contains(attestation.network)) {
    if (!attestation.is_authentic()) {
      return fail(Code::CORRUPT,
                  "the certificate of daemon {:?} is forged: no member of the network signed {}",
                  attestation.subject.name,
                  assignment != nullptr ? fmt::format("epoch {}", assignment->epoch) : "its parent");
    }
    History& history = histories_[attestation.subject];
    if (assignment != nullptr) {
      history.assignments[{attestation.network, assignment->epoch}] = *assignment;
    } else {
      history.parentage = std::get<Parentage>(attestation.claim);
    }
  }
  if (assignment != nullptr) assignments_[attestation.digest()] = attestation;
  return {};
}

Result<> Verifier::add_summary(const Summary& summary) {
  const auto found = assignments_.find(summary.assignment);
  if (found == assignments_.end() ||
      !crypto::verify(assignment_of(found->second).host, summary.digest(), summary.signature))
    return fail(Code::CORRUPT, "a certificate is forged: no host signed its list of the last outputs");
  if (networks_.contains(found->second.network))
    histories_.at(found->second.subject).summaries.push_back(summary);
  return {};
}

std::string Verifier::fault_of_assignment(const Attestation& attested, uint64_t position) const {
  const Assignment& assignment = assignment_of(attested);
  if (position < assignment.first)
    return fmt::format("is forged: node {} became the host only later", assignment.host.to_string());
  for (const auto& [epoch, next] : successors(attested)) {
    if (!next.inherited) continue;
    if (position <= *next.inherited || ASPEN_MUTANT("daemon-former-host-signs")) break;
    return fmt::format("is forged: node {} was the host only up to event {}", assignment.host.to_string(),
                       *next.inherited);
  }
  return {};
}

std::string Verifier::fault_of_seal(const Cause& cause) {
  if (!cause.seal) return "is not signed";
  const auto found = assignments_.find(cause.seal->assignment);
  if (found == assignments_.end())
    return "is forged, or its host is in no certificate; add the daemon's current one";
  const Attestation& attested = found->second;
  if (!networks_.contains(attested.network))
    return fmt::format("is forged, or of another network: it claims {}", attested.network.to_string());
  if (attested.subject.name != cause.daemon || attested.subject.life != cause.life)
    return "is forged: it was signed for another daemon";
  const Bytes digest = cause.seal->digest(cause.hash);
  if (Bytes sealed = digest + cause.seal->signature; !good_seals_.contains(sealed)) {
    if (!crypto::verify(assignment_of(attested).host, digest, cause.seal->signature))
      return "is forged: its host did not sign it";
    good_seals_.insert(std::move(sealed));
  }
  return fault_of_assignment(attested, cause.position);
}

Result<> Verifier::add_output(BytesView encoded_cause, BytesView data) {
  const size_t index = links_.size();
  if (encoded_cause.empty()) return fail(Code::CORRUPT, "output {} has no cause: no daemon made it", index);
  const Result<Cause> cause = codec::decode<Cause>(encoded_cause, "cause");
  if (!cause) return fail(Code::CORRUPT, "output {} was changed: its cause is unreadable", index);
  SignedLink& link = links_.emplace_back(SignedLink{link_of(*cause)});
  if (cause->hash != output_hash(*cause, data))
    return fail(Code::CORRUPT, "{} was changed: it does not match its hash", name_of(index));
  if (const std::string fault = fault_of_seal(*cause); !fault.empty())
    return fail(Code::CORRUPT, "{} {}", name_of(index), fault);

  const Attestation& attested = assignments_.at(cause->seal->assignment);
  History& history = histories_.at(attested.subject);
  if (const auto [first, is_new] = history.outputs.emplace(link.hash, index); !is_new)
    return fail(Code::CORRUPT, "{} repeats output {}", name_of(index), first->second);
  history.chains[cause->to].push_back(index);
  link.identity = attested.subject.identity();
  link.store = attested.subject.store;
  link.host = assignment_of(attested).host;
  link.epoch = assignment_of(attested).epoch;
  if (history.parentage) {
    link.forked_from = history.parentage->parent.identity();
    link.forked_at = history.parentage->position;
  }
  return {};
}

Result<> Verifier::check_chain(const History& history, const std::vector<size_t>& chain, bool partial) const {
  std::string_view head;
  for (const size_t index : chain) {
    const SignedLink& link = links_[index];
    if (link.previous == std::exchange(head, link.hash)) continue;
    if (link.previous.empty()) {
      return fail(Code::CORRUPT,
                  "{} begins its chain again: it is out of order, or the daemon lost its state or has over "
                  "{} targets",
                  name_of(index), kChainsMax);
    }
    if (const auto before = history.outputs.find(link.previous); before != history.outputs.end())
      return fail(Code::CORRUPT, "{} is out of order: it must follow output {}", name_of(index),
                  before->second);
    if (index != chain.front()) return fail(Code::CORRUPT, "an output is missing before {}", name_of(index));
    if (!partial)
      return fail(Code::CORRUPT, "an output is missing before {}; {}", name_of(index), kPartialHint);
  }
  return {};
}

Result<> Verifier::check_ends(const Subject& subject, const History& history) const {
  std::set<std::pair<NodeId, uint64_t>> last_hosts;  // with their epochs
  std::set<std::string> ends;
  for (const Summary& summary : history.summaries) {
    const Attestation& attested = assignments_.at(summary.assignment);
    if (!successors(attested).empty()) continue;
    last_hosts.emplace(assignment_of(attested).host, assignment_of(attested).epoch);
    for (const ChainHead& head : summary.heads) ends.insert(hash_text(head.hash));
  }
  if (last_hosts.empty()) {
    return fail(Code::CORRUPT,
                "outputs of daemon {:?} may be missing: its last host has not signed where they end; {}",
                subject.name, kPartialHint);
  }
  for (const Summary& summary : history.summaries) {
    if (summary.heads.size() >= kChainsMax) {
      return fail(Code::LIMIT_EXCEEDED,
                  "outputs of daemon {:?} may be missing: it remembers only {} targets; {}", subject.name,
                  kChainsMax, kPartialHint);
    }
    for (const ChainHead& head : summary.heads) {
      if (head.hash.empty() || history.outputs.contains(hash_text(head.hash))) continue;
      if (const auto chain = history.chains.find(head.to); chain != history.chains.end())
        return fail(Code::CORRUPT, "an output is missing after {}; {}", name_of(chain->second.back()),
                    kPartialHint);
      return fail(Code::CORRUPT, "the outputs of daemon {:?} to {:?} are missing; {}", subject.name,
                  head.to.name, kPartialHint);
    }
  }
  for (const auto& [target, chain] : history.chains) {
    const SignedLink& last = links_[chain.back()];
    if (!ends.contains(last.hash) && !last_hosts.contains({last.host, last.epoch}))
      return fail(Code::CORRUPT, "{} is forged or was rolled back: the last host does not know it",
                  name_of(chain.back()));
  }
  return {};
}

Result<std::vector<SignedLink>> Verifier::finish(bool partial) {
  if (histories_.empty()) return fail(Code::CORRUPT, "no certificate is of that network");
  for (const auto& [subject, history] : histories_) {
    for (const auto& [target, chain] : history.chains) ASPEN_CHECK(check_chain(history, chain, partial));
    if (!partial) ASPEN_CHECK(check_ends(subject, history));
  }
  return std::move(links_);
}

rt::Task<Result<std::vector<SignedLink>>> verify_signed(rt::Cx& cx, std::vector<std::string> networks,
                                                        std::vector<Bytes> certificates,
                                                        std::vector<Bytes> causes, std::vector<Bytes> data,
                                                        bool partial) {
  if (causes.size() != data.size())
    co_return fail(Code::INVALID_ARGUMENT, "there are {} causes for {} outputs", causes.size(), data.size());
  if (causes.size() > kVerifiedOutputsMax) {
    co_return fail(Code::LIMIT_EXCEEDED, "{} outputs; check at most {} at a time, with `partial`",
                   causes.size(), kVerifiedOutputsMax);
  }
  if (networks.empty() || certificates.empty())
    co_return fail(Code::INVALID_ARGUMENT, "a history needs the network's id and each daemon's certificate");
  std::set<NetworkId> ids;
  for (const std::string& text : networks) {
    const Result<NetworkId> id = NetworkId::parse(text);
    if (!id) co_return fail(Code::INVALID_ARGUMENT, "that is not a network's id; `aspen status` shows it");
    ids.insert(*id);
  }

  Verifier verifier(std::move(ids));
  for (size_t i = 0; i < certificates.size(); ++i) {
    const Result<Certificate> certificate = codec::decode<Certificate>(certificates[i], "certificate");
    if (!certificate)
      co_return fail(Code::CORRUPT, "certificate {} is unreadable: {}", i, certificate.error().message);
    for (const Attestation& attestation : certificate->attestations) {
      ASPEN_CO_CHECK(verifier.add_attestation(attestation));
      ASPEN_CO_CHECK(co_await cx.sleep(0));
    }
    if (certificate->summary) ASPEN_CO_CHECK(verifier.add_summary(*certificate->summary));
  }
  for (size_t i = 0; i < causes.size(); ++i) {
    ASPEN_CO_CHECK(verifier.add_output(causes[i], data[i]));
    if (i % kOutputsPerTurn == 0 || data[i].size() > kStateChunkBytes) ASPEN_CO_CHECK(co_await cx.sleep(0));
  }
  co_return verifier.finish(partial);
}

}  // namespace aspen::daemon
