// One QUIC connection on ngtcp2: the machine under a Connection, or under a peer that has not shown its
// membership yet.
//
// It is a sans-coroutine engine: packets and timers go in (receive, handle_timer), packets come out
// (flush), and what is to be told to others waits until deliver(). Nothing that is not this folder's code
// ever runs inside a QUIC call.
//
//   handshaking -> secured (TLS done, the peer's key is known) -> established (hellos accepted) -> closed
//
// Before `established` only the hello's stream exists, and flow control lets the peer send little more.
//
// An acknowledgement by itself costs both ends as much as a message, and ngtcp2 sends one after an eighth of
// a round trip: on a local network before any answer that it could ride on. So it is held back for
// kAckDelayMax (RFC 9000, 13.2.1), unless the peer may be waiting for it: its last packet was full, or it has
// sent many.
//
// Invariants: phases only move forward. After `closed` no packet is read or written and ngtcp2 is not called
// but to free it.
// Thread safety: none.
#pragma once

#include <ngtcp2/ngtcp2.h>

#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "core/base/share_budget.h"
#include "core/net/close_code.h"
#include "core/net/datagram_socket.h"
#include "core/net/liveness.h"
#include "core/net/path.h"
#include "core/net/quic_memory.h"
#include "core/net/stateless.h"
#include "core/net/stream_state.h"
#include "core/net/tls.h"
#include "core/net/train.h"
#include "core/rt/executor.h"

namespace aspen::net {

class Link;
struct ConnectionState;

// What a Link needs of the Endpoint that owns it.
class LinkOwner {
 public:
  virtual ~LinkOwner() = default;
  // Routing. The packets of `cid`, and the stateless reset with `token`, belong to `link`.
  virtual void add_cid(BytesView cid, Link& link) = 0;
  virtual void remove_cid(BytesView cid) = 0;
  virtual void add_reset_token(const ResetToken& token, Link& link) = 0;
  virtual void remove_reset_token(const ResetToken& token) = 0;
  virtual void link_dirty(Link& link) = 0;  // wants flush()
  virtual void link_ready(Link& link) = 0;  // wants deliver()
  // It has just closed; `packet` tells the peer (empty: nothing to tell).
  virtual void link_closed(Link& link, Bytes packet) = 0;
  virtual void link_secured(Link& link) = 0;
  virtual void link_over_share(Link& link) = 0;  // its ticket holds too much memory
  virtual void send_routed(const Route& route, BytesView packet) = 0;

  // The rest is called from deliver() only.
  virtual void link_hello(Link& link, Bytes frame) = 0;
  virtual void link_confirmed(Link& link) = 0;  // the dialer accepted our hello
  virtual void link_stream(Link& link, StreamState& stream) = 0;
  virtual void link_datagram(Link& link, uint64_t subprotocol, BytesView datagram) = 0;
  virtual void link_liveness(Link& link) = 0;
  virtual void link_ended(Link& link) = 0;
  // The endpoint is gone: stop calling.
  virtual bool stopped() const = 0;
};

// What all links of an endpoint share.
struct LinkContext {
  rt::Executor& executor;
  LinkOwner& owner;
  const TlsCredentials& tls;
  Stateless& stateless;
  DatagramSocket& socket;
  Address local;
  const EndpointOptions& options;
  DurationNs handshake_timeout;
  mutable size_t window_growth_bytes = 0;          // of all streams
  mutable std::vector<uint8_t> large_packet = {};  // where one is written
};

// An acknowledgement that has no data to ride on waits this long; it bounds how late a loss is noticed.
inline constexpr DurationNs kAckDelayMax = 2 * kMillisecond;

// Loopback and local networks answer within this; it sets how soon a lost first packet is sent again.
inline constexpr DurationNs kInitialRoundTrip = 30 * kMillisecond;

// A datagram of a subprotocol that no release has. It is acknowledged and dropped.
inline constexpr BytesView kPingDatagram{"\0", 1};

inline ngtcp2_cc_algo congestion_control(const Path& path) {
  return path.is_neighbour() ? NGTCP2_CC_ALGO_CUBIC : NGTCP2_CC_ALGO_BBR;
}

enum class LinkPhase : uint8_t { handshaking, secured, established, closed };

struct LinkReadyTag;
struct LinkDirtyTag;
struct LinkBlockedTag;

class Link final : public rt::ListNode<LinkReadyTag>,
                   public rt::ListNode<LinkDirtyTag>,
                   public rt::ListNode<LinkBlockedTag>,
                   private LivenessDetector::Carrier {
 public:
  static Result<std::unique_ptr<Link>> dial(const LinkContext& context, const Address& remote,
                                            const NodeId& peer, const Route* route = nullptr);
  // For a client's first packet. `original` is the id it used before a Retry, if there was one.
  static Result<std::unique_ptr<Link>> accept(const LinkContext& context, const Address& remote,
                                              const Address& arrived_at, const ngtcp2_pkt_hd& initial,
                                              const std::optional<ngtcp2_cid>& original, const Route* route);
  ~Link();

  bool dialed() const { return dialed_; }
  LinkPhase phase() const { return phase_; }
  bool closed() const { return phase_ == LinkPhase::closed; }
  const std::optional<NodeId>& peer() const { return tls_->peer(); }
  TimeNs created_at() const { return created_at_; }
  // As QUIC sees it. Packets go there unless the link has a route.
  Address remote() const;
  bool has_streams() const { return streams_.size() > (hello_ != nullptr ? 1u : 0u); }
  const Path& path() const { return path_; }
  const Route* route() const { return path_.is_routed() ? &path_.route() : nullptr; }
  // Where packets go, for people.
  std::string where() const { return path_.route().to_string(); }
  bool got_retry() const { return got_retry_; }
  TimeNs heard_at() const { return heard_at_; }
  bool was_heard() const { return heard_at_ != created_at_; }
  Hash secret() const { return tls_->export_secret(); }
  DurationNs round_trip() const;
  size_t packet_bytes(TimeNs now) const;
  // Why it closed.
  const Error& why() const { return *why_; }
  // The peer closed it in favour of another connection between the two nodes.
  bool gave_way() const { return gave_way_; }
  std::vector<Bytes> cids() const;
  // The token that ends this connection if we lose it, for the hello.
  ResetToken own_reset_token() const { return own_reset_token_; }

  // In link_path.cc.
  void set_route(Route route);
  void use_port(uint16_t port);
  // Why packets do not reach a peer that is silent. Empty if nothing is known.
  std::string send_problem() const;

  // In link_liveness.cc.
  LivenessDetector& liveness() { return liveness_; }
  void ping_via(const Route& route) { context_.owner.send_routed(route, unanswered_packet_); }
  void repeat_first_packet();
  // Whether a packet with a short header has the connection id that this link sends.
  bool has_sent(BytesView packet) const;

  // The hello. A dialer sends first; the acceptor's FIN comes with its hello, the dialer's with its consent.
  void send_hello(Bytes frame, bool finish);
  void finish_hello();
  // The peer's token, from its hello.
  void set_peer_reset_token(const ResetToken& token);
  // The hello was accepted; from here on streams and datagrams pass, once it is confirmed to both.
  void admit();
  void establish();
  // `version`: of kLargePacketsSubprotocol.
  void allow_large_packets(uint32_t version);

  // Counts the link against its peer's ticket until it closes: frames in `buffers`, everything in `memory`.
  void count_against(ShareHold buffers, ShareHold memory);
  const ShareHold& memory() const { return memory_; }
  bool short_of_buffers() const { return !buffers_.has_space(2); }

  // I/O, driven by the endpoint.
  void receive(const Address& from, BytesView datagram, TimeNs now);
  void reset_by_peer();
  void handle_timer(TimeNs now);
  // Writes packets; true when it has more to write than one turn's share.
  bool flush(TimeNs now);
  bool blocked() const { return path_.is_udp() && context_.socket.blocked(path_.route().address); }
  void deliver();

  // Frames received and not delivered yet are dropped: their receiver is closing.
  void discard_received();
  // Closes, telling the peer. `why` is reported here; `code` and `reason` go to the peer.
  void close(Error why, uint64_t code, std::string_view reason);

  Result<Stream*> open_stream(uint64_t subprotocol, uint32_t version);
  Result<> send_datagram(uint64_t subprotocol, BytesView datagram);
  size_t datagrams_queued() const { return datagrams_out_.size() - datagrams_begin_; }
  static size_t datagram_bytes_max(uint64_t subprotocol);

  // For streams.
  Result<> send(StreamState& stream, Bytes& frame);
  Result<> send(StreamState& stream, const SharedFrame& frame);
  void finish(StreamState& stream);
  void reset_stream(StreamState& stream, const Error& why);
  void credit(StreamState& stream, size_t bytes);
  size_t& window_growth_bytes() const { return context_.window_growth_bytes; }
  void stream_ready(StreamState& stream);
  void recount(StreamState& stream) {
    if (!memory_) return;
    const size_t held = stream.held_bytes();
    buffered_bytes_ += held - std::exchange(stream.counted_bytes, held);
    update_holds();
  }
  bool stopped() const { return context_.owner.stopped(); }
  template <typename F>
  void contained(F&& f) {
    context_.executor.contained(std::forward<F>(f));
  }

  ConnectionState* connection = nullptr;  // once the peer's membership is accepted, or it was dialed
  uint64_t age = 0;                       // its key in the endpoint
  bool counted = false;                   // among the endpoint's half-open handshakes

 private:
  friend struct LinkCallbacks;
  Link(const LinkContext& context, bool dialed, const Address& remote, Path path);
  // In link_quic.cc: the settings and callbacks of the QUIC library.
  Result<> start(const NodeId* peer, const ngtcp2_pkt_hd* initial, const std::optional<ngtcp2_cid>& original);

  void receive_packet(const Address& from, BytesView packet, TimeNs now);
  Result<> check_send(StreamState& stream, size_t frame_bytes);
  StreamState& add_stream(bool from_peer, size_t frame_bytes_max);
  void remove_done_streams();
  // What of `credit` may be given now.
  size_t within_budget(StreamState& stream, size_t credit);
  void release_budget();
  void extend_window(StreamState& stream, size_t consumed);
  void update_holds();
  void open_pending_streams();
  void want_to_send(StreamState& stream);
  // In link_path.cc.
  void restart_congestion_control(DurationNs round_trip);
  void follow_peer();
  void note_round_trip(DurationNs sample, TimeNs now);
  // The socket's reserved room has `packet`, which QUIC has addressed to `to`.
  void transmit(BytesView packet, const Address& to);

  // In link_liveness.cc.
  void ping() override;
  std::vector<Stream*> open_streams() override;
  void liveness_changed() override;
  void give_up(const Error& why) override;
  void note_received(uint64_t in_flight_before, const ngtcp2_conn_info& path);
  bool keep_for_silence(BytesView packet, bool first, uint64_t& in_flight);
  void deliver_liveness();

  // In link_large.cc.
  // Returns what write_packet() would, or nothing if the next packet is to be an ordinary one.
  std::optional<ngtcp2_ssize> send_large_packet(ngtcp2_path_storage& path, size_t burst_bytes, TimeNs now);
  // What the next packet's datagrams may have together; 0 for an ordinary packet.
  size_t large_bytes_max(size_t burst_bytes);
  size_t large_packet_bytes(size_t wire_bytes, TimeNs now) const;
  size_t datagram_bytes(TimeNs now) const;
  ngtcp2_ssize write_probe(std::span<uint8_t> out, ngtcp2_path_storage& path, TimeNs now, bool& accepted);
  void note_losses(StreamState& stream);

  // In link_send.cc.
  ngtcp2_ssize write_packet(uint8_t* out, ngtcp2_path_storage& path, TimeNs now);
  ngtcp2_ssize fill_packet(std::span<uint8_t> room, ngtcp2_path_storage& path, TimeNs now);
  ngtcp2_ssize write_datagram(std::span<uint8_t> out, ngtcp2_path_storage& path, TimeNs now);
  ngtcp2_ssize write_stream(std::span<uint8_t> out, ngtcp2_path_storage& path, TimeNs now);
  StreamState* next_sender();
  void queue_sender(StreamState& stream);
  size_t burst_bytes_max(const ngtcp2_conn_info& path, TimeNs now) const;
  void pace(TimeNs now);
  void expire_pacing(TimeNs now);
  void begin_mtu_check(TimeNs now);
  void end_mtu_check(TimeNs now);
  void deliver_hello();
  void deliver_datagrams();
  void deliver_streams();
  // After ngtcp2 returned `status` from reading or a timer.
  void after_call(int status);
  void fail(int status);
  void peer_closed();
  void end(Error why, Bytes packet);
  Bytes close_packet(const ngtcp2_ccerr& error);
  void mark_dirty() {
    must_write_ = true;
    context_.owner.link_dirty(*this);
  }
  bool holds_ack(TimeNs now) const;
  void mark_ready() { context_.owner.link_ready(*this); }
  void arm_timer(TimeNs now);
  TimeNs handshake_ends() const;
  TimeNs handshake_silence_ends() const;
  TimeNs next_timer() const;
  // A batch of packets shares one `now`, which may be older than a time that ngtcp2 has already seen.
  ngtcp2_tstamp quic_time(TimeNs now);

  const LinkContext& context_;
  const bool dialed_;
  Address remote_;
  const TimeNs created_at_;
  TimeNs latest_time_ = created_at_;
  TimeNs pause_ends_ = kNever;  // a pacing pause that timer_ does not cover
  Path path_;
  bool takes_large_ = false;           // the peer
  std::optional<TrainTag> train_tag_;  // if both ends take trains
  uint16_t train_number_ = 0;
  TrainJoiner trains_;
  bool peer_spoke_last_ = false;  // on a stream
  TimeNs heard_at_ = created_at_;
  TimeNs wrote_at_ = created_at_;
  LivenessDetector liveness_{context_.executor, context_.options, *this};
  bool liveness_news_ = false;
  bool ping_due_ = false;
  size_t received_payload_ = 0;  // new bytes of streams and datagrams in the current packet
  size_t settling_pings_ = 0;
  Bytes unanswered_packet_;  // the last one sent into a silence; of a handshake, the first
  Bytes withheld_packet_;    // until the silent peer is heard
  LinkPhase phase_ = LinkPhase::handshaking;
  bool admitted_ = false;  // we accepted the peer's hello
  bool was_established_ = false;
  bool secured_told_ = false;  // the owner knows that TLS is done
  bool hello_received_ = false;
  bool confirmed_told_ = false;
  bool gave_way_ = false;
  bool got_retry_ = false;
  bool ended_told_ = false;
  bool reset_received_ = false;
  std::unique_ptr<TlsSession> tls_;
  QuicMemory quic_memory_;
  ngtcp2_conn* quic_ = nullptr;
  Bytes first_cid_;  // a client's first, random id for us, which routes until it knows ours
  ResetToken own_reset_token_{};
  std::vector<ResetToken> peer_reset_tokens_;
  std::optional<Error> why_;

  std::map<uint64_t, std::unique_ptr<StreamState>> streams_;  // by serial
  uint64_t next_serial_ = 0;
  StreamState* hello_ = nullptr;
  rt::List<StreamState, StreamReadyTag> ready_streams_;
  rt::List<StreamState, StreamSendTag> sending_;
  rt::List<StreamState, StreamSendTag> sending_little_;  // these go first
  size_t little_turns_ = 0;                              // in a row, while others waited
  std::vector<StreamState*> unopened_;                   // wait for QUIC's stream limit
  size_t own_streams_ = 0;
  bool may_open_ = false;                      // the peer raised the limit
  std::vector<int64_t> reset_by_peer_;         // streams whose other direction is still to be ended
  std::vector<StreamState*> done_;             // wait to be removed
  std::map<int64_t, SendBuffer> unforgotten_;  // of removed streams that QUIC still knows
  // Bytes of incomplete frames, all streams together. Over the budget only one stream, the favoured one,
  // gets credit to complete its frame; then the next does.
  size_t assembling_bytes_ = 0;
  StreamState* favoured_ = nullptr;
  bool starved_ = false;  // some stream waits for the budget

  size_t buffered_bytes_ = 0;  // of streams_ and unforgotten_; kept only while memory_ counts
  ShareHold buffers_;
  ShareHold memory_;

  std::vector<Bytes> datagrams_out_;  // live from datagrams_begin_ on
  size_t datagrams_begin_ = 0;
  bool streams_turn_ = false;  // the last packet had a datagram
  std::vector<Bytes> datagrams_in_;

  // What came since packets were last written.
  struct Unanswered {
    size_t packets = 0;
    size_t bytes = 0;
    TimeNs since = 0;
    bool data = false;  // of a stream or a short datagram, in the last one
    bool full = false;  // the last one
  } unanswered_;
  bool must_write_ = false;  // there may be more to say than an acknowledgement
  bool cut_short_ = false;   // the last flush wrote a whole burst

  rt::Timer timer_;
};

}  // namespace aspen::net
