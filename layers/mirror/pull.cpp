#include "layers/mirror/pull.hpp"

#include "layers/mirror/owner.hpp"
#include "layers/mirror/snapshot.hpp"
#include "layers/support/basics.hpp"

namespace mirror {
namespace {

constexpr Duration kSilenceMax = 15s;

// The ticket names the service, so the source may keep its rows under another prefix.
string source_service(const Catalog& catalog, const aspen::Node& remote) {
  for (const aspen::AllowedPrefix& each :
       catalog.wait(remote.ticket_prefixes(remote.name_in_store("call")))) {
    if (each.prefix.ends_with("/source")) return remote.name_in_store(each.prefix);
  }
  return remote.name_in_store(catalog.prefix + "source");
}

}  // namespace

aspen::Batch Term::batch() const {
  aspen::Batch batch;
  batch.check(catalog.definition_key(definition.name), aspen::If::revision(definition.revision));
  return batch;
}

uint64_t Term::commit(const aspen::Batch& batch) const {
  const aspen::Outcome outcome = catalog.wait(catalog.node.kv_apply(batch, fence));
  if (!outcome.succeeded) throw Error(Code::kFenced, "the mirror's definition or position has changed");
  return outcome.revision;
}

Pull::Pull(Term& of, aspen::Node source, bool compare)
    : term(of),
      catalog(of.catalog),
      definition(of.definition),
      remote(std::move(source)),
      must_compare(compare),
      own_id(catalog.identity().id()) {
  if (const std::optional<aspen::Entry> row = catalog.get(term.key("position"))) {
    position = layers::parse_json(row->value);
    position_revision_ = row->mod_revision;
  }
}

Json Pull::greet(const Message& request, const string& runner) {
  const string service = source_service(catalog, remote);
  try {
    stream_ = catalog.wait(remote.rpc_open(service + ".pull", true, {.timeout = 5s, .provider = runner}));
  } catch (const Error& error) {
    if (error.code == Code::kPermissionDenied) throw Halt(string("the source refuses: ") + error.what());
    const string store = remote.store_name().empty() ? "" : " --store " + remote.store_name();
    throw Error(error.code, "is `aspen mirror run" + store + "` running at the source? " + error.what());
  }
  inbox_ = {};
  next_ = stream_->next({aspen::kForever});
  heard_at_ = Clock::now();
  send(request);
  return receive().expect("hello").header;
}

// A runner of an earlier release offers the default store's service whichever store it reads, and its hello
// names none. But the first beat of a feed of keys has a revision.
string Pull::runner_of_default_store(Json request) {
  request.update({{"kind", "keys"},
                  {"name", catalog.to_read(definition.subject(definition.source)).front().prefix},
                  {"salt", layers::to_hex(layers::random_bytes(kSaltBytes))},
                  {"seal", nullptr}});
  const string service = source_service(catalog, remote);
  for (const aspen::ServiceInfo& offered : catalog.wait(remote.rpc_services())) {
    for (const string& runner : offered.name == service ? offered.providers : Strings()) {
      if (greet({request}, runner).contains("store")) return runner;
      Json header;
      while (!header.contains("head")) {
        while (inbox_.front() == nullptr) fill(1s);
        header = inbox_.take().header;
      }
      if (layers::is_of_default_store(number(header, "head"))) return runner;
    }
  }
  throw Error(Code::kUnavailable,
              "the source's runners are of an earlier release, and may read a named store; upgrade them, and "
              "make a ticket for a named store with `aspen --store NAME mirror ticket`");
}

Json Pull::open(Json request, string body) {
  request.update({{"type", "request"},
                  {"protocol", kProtocol},
                  {"cluster", own_id},
                  {"kind", definition.subject("").kind},
                  {"name", definition.source}});
  const Message asking{std::move(request), std::move(body)};
  Json hello = greet(asking);
  if (!hello.contains("store") && definition.subject("").in_store())
    hello = greet(asking, runner_of_default_store(asking.header));
  if (text(hello, "store") != remote.store_name()) throw Halt("refused: the source reads another store");
  // The connection proves the network, and the seal that the cluster's key is used in it.
  const Json statement = open_seal(hello.at("seal"));
  source_network = text(Json::parse(catalog.wait(remote.status())), "network_id");
  path_ = layers::field<Strings>(hello, "path");
  if (text(statement, "network") != source_network || path_.empty() || path_.size() > 16 ||
      !std::ranges::all_of(path_, is_hex_digest) || path_.back() != text(statement, "origin"))
    throw Halt("refused: the source has not proved its id, or is more than 16 clusters from the origin");
  check_path();
  if (direct() || !definition.subject("").relayable()) check_origin(statement);
  term.progress.update([&](Status& status) { status.path = path_; });
  return hello;
}

void Pull::check_path() {
  if (contains(path_, own_id)) {
    term.progress.update([](Status& status) { status.path.clear(); });
    throw Halt("this would be a loop: the source has " + ticked(definition.source) +
               " from this cluster, or has the same id (see `aspen mirror id --renew`)");
  }
  for (const string& id : path_) {
    if (catalog.standing(id) == "blocked") throw Halt("the cluster " + id + " is blocked");
  }
  if (!definition.origin.empty() && catalog.standing(definition.origin) != "trusted")
    throw Halt("the origin is not trusted; run `aspen mirror trust " + definition.origin + "`");
  if (definition.origin.empty() && !direct() && definition.subject("").relayable()) {
    throw Halt("the source mirrors it from the cluster " + path_.front() +
               "; trust that, and pass it to `aspen mirror resume " + definition.name + " --origin`");
  }
}

void Pull::check_origin(const Json& statement) {
  const string id = text(statement, "origin"), origin = id + " " + text(statement, "network");
  if (origin == origin_) return;
  const string& expected = definition.origin.empty() ? source_id() : definition.origin;
  if (id != expected) throw Halt("refused: the data is signed by the cluster " + id + ", not by " + expected);
  const std::optional<aspen::Entry> known = catalog.get(term.key("origin"));
  if (!known) {
    term.commit(term.batch().put(term.key("origin"), origin));
  } else if (known->value != origin) {
    throw Halt(string(known->value.starts_with(id) ? "the origin was restored from a backup"
                                                   : "the origin was recreated, or is another cluster") +
               "; to follow it anyway, run `aspen mirror resume " + definition.name + " --resync`");
  }
  origin_ = origin;
}

Json Pull::accept(const Json& seal) {
  Json statement = open_seal(seal);
  check_origin(statement);
  const Subject sealed{text(statement, "kind"), text(statement, "name")};
  if (sealed != definition.subject(definition.origin_name)) {
    throw Halt("refused: the origin signed the data as " + ticked(sealed.name) + ", not as " +
               ticked(definition.origin_name) + "; if that is right, add the mirror with --origin-name");
  }
  return statement;
}

void Pull::send(const Message& message) {
  for (const string& part : to_parts(message)) {
    const aspen::Op<> sent = stream_->send(part);
    try {
      catalog.wait(sent);
    } catch (const Error&) {
      while (fill(kSilenceMax)) continue;  // the stream has the cause
      throw;
    }
  }
}

bool Pull::fill(Duration patience) {
  const aspen::Op<std::vector<aspen::RpcBody>>& next = next_.value();
  {
    const std::stop_callback cancel(catalog.stop, [&] { next.cancel(); });
    if (!next.wait_for(patience)) {
      if (Clock::now() - heard_at_ < kSilenceMax) return false;
      throw Error(Code::kUnavailable, "the source has been silent for 15 s");
    }
  }
  const aspen::Result<std::vector<aspen::RpcBody>> parts = next.result();
  if (!parts && parts.error().status == kHaltStatus) throw Halt(parts.error().what());
  if (parts->empty()) throw Error(Code::kUnavailable, "the source ended the stream");
  heard_at_ = Clock::now();
  for (const aspen::RpcBody& part : *parts) {
    term.progress.received(part.data.size());
    inbox_.add(part.data);
  }
  next_ = stream_->next({aspen::kForever});
  return true;
}

const Message* Pull::peek() {
  while (inbox_.front() == nullptr && fill(0s)) continue;
  return inbox_.front();
}

bool Pull::catches_up() {
  while (inbox_.front() == nullptr) fill(1s);
  return inbox_.front()->is("beat") && inbox_.front()->header.contains("age_ms");
}

Message Pull::receive() {
  while (inbox_.front() == nullptr) fill(1s);
  Message message = inbox_.take();
  if (message.is("reset")) throw Reset();
  if (message.is("beat")) record(message.header);
  return message;
}

Message Pull::receive_data() {
  for (;;) {
    Message message = receive();
    if (!message.is("beat")) return message;
  }
}

void Pull::record(const Json& beat) {
  if (beat.contains("upstream")) upstream_ = layers::display(text(beat, "upstream"), 500);
  if (beat.contains("owner") && !owner_claimed_) {
    problem = claim_for_owner(term, beat.at("owner"));
    owner_claimed_ = problem.empty();
  }
  if (!beat.contains("age_ms")) return;
  // From its arrival, because the message may have waited in the inbox.
  const int64_t age_ms = std::clamp<int64_t>(layers::field<int64_t>(beat, "age_ms"), 0, layers::unix_ms()) +
                         (Clock::now() - heard_at_) / 1ms;
  term.progress.update([&](Status& status) {
    status.state = "following";
    status.cause = problem.empty() && !upstream_.empty() ? "at the source: " + upstream_ : problem;
    status.synced_ms = std::max(status.synced_ms, layers::unix_ms() - age_ms);
  });
}

aspen::Batch Pull::batch() const {
  aspen::Batch batch = term.batch();
  batch.check(term.key("position"),
              position_revision_ == 0 ? aspen::If::absent() : aspen::If::revision(position_revision_));
  return batch;
}

uint64_t Pull::commit(aspen::Batch& batch) {
  return position_revision_ = term.commit(batch.put(term.key("position"), position.dump()));
}

void Pull::syncing() {
  term.progress.update([](Status& status) {
    if (status.state != "stopped" && status.behind == 0) status.state = "syncing", status.cause.clear();
  });
}

}  // namespace mirror
