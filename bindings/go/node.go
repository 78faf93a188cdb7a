package aspen

// #include <stdlib.h>
// #include "bridge.h"
import "C"

import (
	"context"
	"encoding/json"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"
)

// A Node is an open node: a store, a member of a network, or a client of one. Close it when done with it: Go runs no
// code at exit, so messages that are still buffered would be lost. A member, and any node that serves something, runs
// until it is closed. The garbage collector closes other nodes that the program has dropped.
type Node struct {
	*nodeState
	*storeHandle
	root *Node // of the one inside a Store, which it keeps from being collected
}

// nodeState is what a node shares with its stores. It must not point to a Node, which has a finalizer.
type nodeState struct {
	id, address     string
	defaults        string // the release that its option or the environment names, or empty
	reportedRelease string

	mu      sync.RWMutex // held for reading while C is given a pointer
	closing bool

	storesMu sync.Mutex
	stores   map[uint64]*storeHandle // by serial; 0: the default store

	hasServed   atomic.Bool
	interceptor atomic.Pointer[Interceptor] // all of them, chained; nil: none

	workers *sync.WaitGroup // of the state machines of its groups

	closed   chan struct{} // closed when close has been done
	closeErr error         // then
}

// NodeOptions are how a node goes about its work.
type NodeOptions struct {
	RestoreFrom         string        // of a node that is new, not by Join: a backup's directory to begin with
	HistoryRevisions    uint64        // the leader forgets earlier revisions when more than so many are kept (0: 10,000) ...
	History             time.Duration // ... and what it forgets is older than this; 0: 60 s; negative: it never does
	DeadVoter           time.Duration // one that is dead or lags for so long, at least 10 elections, has no vote; 0: never
	JournalSegmentBytes uint64        // of the log's files, each made whole beforehand; 0: 16 MiB; at most 1 GiB
	CacheBytes          uint64        // of memory, for what is read from the store's files; 0: 512 MiB
	ObjectCapacityBytes uint64        // for all queues, collections, jobs and coordination objects; 0: half of the disk
	ClockDriftPPM       uint32        // what a monotonic clock gains or loses at most, for leases; 0: 1,000
	LeaseReads          bool          // promises the leader not to vote for another, which is what ByLease needs of most members
	MemberReads         bool          // reads at this node are served by it also when another one leads, and see as much
	MoveBytesPerSecond  uint64        // limits the copies of logs and named stores that this member sends; 0: the default
	UpgradeHold         bool          // keeps the cluster version until `aspen upgrade finish`
	Mesh                *MeshOptions  // a pointer, so that NodeOptions can be compared
	Defaults            string        // the release that the program was written for, such as "0.4"; empty: $ASPEN_DEFAULTS, or none
}

// MeshOptions are how a member or an embedded node appears in the mesh.
type MeshOptions struct {
	Tags         []string     // labels that Mesh.Find selects by
	Capabilities Capabilities // typed facts that predicates select by
	Network      NetworkOptions
}

// NetworkOptions are how a node reaches others and is reached.
type NetworkOptions struct {
	Relay               bool     // forwards encrypted packets between nodes that cannot dial each other
	RelayBytesPerSecond uint64   // limits what the relay forwards; 0: the default
	NAT                 string   // "open", "cone", "symmetric", or "off" (no hole punching); empty: detected
	PortMapping         bool     // asks the router to forward the node's port, by NAT-PMP or UPnP
	MDNS                bool     // finds members, and lets them be found, by multicast DNS on the local network
	DHTBootstrap        []string // "host:port" of BitTorrent DHT nodes, through which members are found
	PeersFile           string   // remembers peers' addresses across restarts; empty: in Dir, or beside KeyFile
	ListenTCP           string   // "host:port" for nodes whose UDP is blocked; it makes this node a relay
	AdvertiseTCP        string   // the ws:// or wss:// URL that leads to ListenTCP; empty: made from the address
	Forward             string   // whose packets a member forwards: "none", "members" or "all"; empty: by Defaults

	// SilenceTimeout is how long running calls and subscriptions wait for a silent peer; 0: 30 s.
	SilenceTimeout time.Duration
}

// A SharedSecret admits a node in place of a ticket.
type SharedSecret struct {
	File   string   // has the secret that all nodes of the network share
	Peers  []string // "host:port" of other nodes; this node's own may be among them
	Expect uint32   // for Join: how many members must meet to form the cluster
}

// ClientOptions are how a client appears in the mesh.
type ClientOptions struct {
	Tags         []string     // labels that Mesh.Find selects by
	Listen       string       // "host:port" to accept peers on; empty: any port, at the address that members see
	Advertise    string       // "host:port" that peers dial; empty: the address listened on
	KeyFile      string       // keeps the node id across restarts, created when absent; empty: a new id each time
	Capabilities Capabilities // typed facts that predicates select by
	Network      NetworkOptions
	Secret       *SharedSecret // with an empty ticket; without a member, such clients form a mesh for channels and calls
	Defaults     string        // as in NodeOptions
}

// MemberOptions are what Found and Join need.
type MemberOptions struct {
	NodeOptions
	Dir       string        // the data directory, created when absent; its parent must exist
	Listen    string        // "host:port"; port 0: any
	Advertise string        // "host:port" the others dial; empty: the address listened on
	Heartbeat time.Duration // of the consensus leader; 0: 50 ms. The same on all members.
	Election  time.Duration // silence before an election; 0: 300 ms; at least 4 heartbeats
	DataOnly  bool          // for Join: holds logs, blobs and named stores, but not the default store
	Secret    *SharedSecret // for Join, with an empty ticket
}

// Open opens one store in dir, without a network. A directory that holds one is reopened. At most one NodeOptions.
func Open(ctx context.Context, dir string, options ...NodeOptions) (*Node, error) {
	given := MemberOptions{Dir: dir}
	for _, given.NodeOptions = range options {
	}
	return open(ctx, C.ASPEN_MODE_EMBEDDED, given, "", "")
}

// Found opens the first member of a new network; Node.Ticket invites others. A directory that already holds a
// member is reopened as that member.
func Found(ctx context.Context, options MemberOptions) (*Node, error) {
	return open(ctx, C.ASPEN_MODE_FOUND, options, "", "")
}

// Join opens a further member of the ticket's network, and returns when it is one and has caught up. A directory
// that already holds a member of that network is reopened as that member.
func Join(ctx context.Context, options MemberOptions, ticket string) (*Node, error) {
	return open(ctx, C.ASPEN_MODE_JOIN, options, ticket, "")
}

// Connect opens a client: it uses the ticket's network and stores nothing. An empty ticket means $ASPEN_TICKET.
func Connect(ctx context.Context, ticket string) (*Node, error) {
	return ConnectWith(ctx, ticket, ClientOptions{})
}

// ConnectWith is Connect with options.
func ConnectWith(ctx context.Context, ticket string, client ClientOptions) (*Node, error) {
	if ticket == "" && client.Secret == nil {
		ticket = strings.TrimSpace(os.Getenv("ASPEN_TICKET"))
	}
	if ticket == "" && client.Secret == nil {
		return nil, localError(ErrInvalidArgument, "Connect needs a ticket: pass one or set ASPEN_TICKET")
	}
	given := MemberOptions{Listen: client.Listen, Advertise: client.Advertise, Secret: client.Secret}
	given.Defaults = client.Defaults
	given.Mesh = &MeshOptions{Tags: client.Tags, Capabilities: client.Capabilities, Network: client.Network}
	return open(ctx, C.ASPEN_MODE_CLIENT, given, ticket, client.KeyFile)
}

func open(ctx context.Context, mode C.int32_t, options MemberOptions, ticket, keyFile string) (*Node, error) {
	var texts [6]*C.char
	for i, text := range []string{options.Dir, options.Listen, options.Advertise, ticket, options.RestoreFrom, keyFile} {
		if strings.IndexByte(text, 0) >= 0 {
			return nil, localError(ErrInvalidArgument, "text with a NUL in it")
		}
		if text != "" {
			texts[i] = C.CString(text)
			defer C.free(unsafe.Pointer(texts[i]))
		}
	}
	if options.Heartbeat < 0 || options.Election < 0 {
		return nil, localError(ErrInvalidArgument, "a heartbeat or election time is negative")
	}
	if options.Mesh == nil {
		options.Mesh = &MeshOptions{}
	}
	var in apiInputs
	defer in.release(nil)
	tags := in.textList("a tag", options.Mesh.Tags)
	var described []string
	if options.Mesh.Capabilities != nil {
		text, err := options.Mesh.Capabilities.encode()
		if err != nil {
			return nil, err
		}
		described = append(described, text)
	}
	capabilities := in.textList("the capabilities", described)
	network := options.Mesh.Network
	nat, peersFile := in.optionalText("NAT", network.NAT), in.optionalText("PeersFile", network.PeersFile)
	listenTCP := in.optionalText("ListenTCP", network.ListenTCP)
	advertiseTCP := in.optionalText("AdvertiseTCP", network.AdvertiseTCP)
	forward := in.optionalText("Forward", network.Forward)
	dhtBootstrap := in.textList("an address", network.DHTBootstrap)
	var secret SharedSecret
	if options.Secret != nil {
		secret = *options.Secret
	}
	secretFile, peers := in.optionalText("the secret's file", secret.File), in.textList("an address", secret.Peers)
	defaults := in.optionalText("Defaults", options.Defaults)
	if in.err != nil {
		return nil, in.err
	}
	op, err := run(ctx, func(queue *C.aspen_cq_t, tag C.uint64_t) C.aspen_go_started_t {
		numbers := C.aspen_node_options_t{
			mode:                   mode,
			open_timeout_ns:        timeout(ctx),
			heartbeat_ns:           C.int64_t(options.Heartbeat),
			election_ns:            C.int64_t(options.Election),
			history_revisions:      C.uint64_t(options.HistoryRevisions),
			history_ns:             C.int64_t(options.History),
			dead_voter_ns:          C.int64_t(options.DeadVoter),
			journal_segment_bytes:  C.uint64_t(options.JournalSegmentBytes),
			cache_bytes:            C.uint64_t(options.CacheBytes),
			object_capacity_bytes:  C.uint64_t(options.ObjectCapacityBytes),
			clock_drift_ppm_max:    C.uint32_t(options.ClockDriftPPM),
			lease_reads:            flag(options.LeaseReads),
			member_reads:           flag(options.MemberReads),
			upgrade_hold:           flag(options.UpgradeHold),
			tags_count:             C.size_t(len(options.Mesh.Tags)),
			key_file:               texts[5],
			capabilities:           capabilities,
			capabilities_count:     C.size_t(len(described)),
			relay:                  flag(network.Relay),
			port_mapping:           flag(network.PortMapping),
			mdns:                   flag(network.MDNS),
			relay_bytes_per_second: C.uint64_t(network.RelayBytesPerSecond),
			nat:                    nat,
			dht_bootstrap:          dhtBootstrap,
			dht_bootstrap_count:    C.size_t(len(network.DHTBootstrap)),
			peers_file:             peersFile,
			listen_tcp:             listenTCP,
			advertise_tcp:          advertiseTCP,
			forward:                forward,
			silence_timeout_ns:     C.int64_t(network.SilenceTimeout),
			data_only:              flag(options.DataOnly),
			secret_file:            secretFile,
			expect:                 C.uint32_t(secret.Expect),
			peers:                  peers,
			peers_count:            C.size_t(len(secret.Peers)),
			move_bytes_per_second:  C.uint64_t(options.MoveBytesPerSecond),
			defaults:               defaults,
		}
		return C.aspen_go_open(&numbers, texts[0], texts[1], texts[2], texts[3], texts[4], tags, queue, tag)
	})
	if err != nil {
		return nil, err
	}
	defer op.free()
	node := newNode(C.aspen_op_take_node(op.result.op), namesRelease(options.Defaults))
	noteProtobufRelease(node.defaults)
	if inBubble() { // a finalizer runs outside the bubble, and so cannot close a node of one
		node.retainHandle(nil)
	} else if servesPeers(mode, options) {
		node.retain()
	}
	return node, nil
}

// servesPeers reports whether other nodes may rely on such a node, even if its program never uses it.
func servesPeers(mode C.int32_t, options MemberOptions) bool {
	if mode != C.ASPEN_MODE_CLIENT {
		return mode != C.ASPEN_MODE_EMBEDDED
	}
	mesh := options.Mesh
	announces := len(mesh.Tags) > 0 || len(mesh.Capabilities) > 0
	return announces || options.Listen != "" || mesh.Network.Relay || mesh.Network.ListenTCP != ""
}

func newNode(pointer *C.aspen_node_t, statesDefaults bool) *Node {
	handle := &storeHandle{pointer: pointer}
	node := &Node{storeHandle: handle, nodeState: &nodeState{
		id:      C.GoString(C.aspen_node_id(pointer)),
		address: C.GoString(C.aspen_node_address(pointer)),
		stores:  map[uint64]*storeHandle{0: handle},
		workers: new(sync.WaitGroup),
		closed:  make(chan struct{}),

		reportedRelease: C.GoString(C.aspen_node_defaults(pointer)),
	}}
	if statesDefaults {
		node.defaults = node.reportedRelease
	}
	openNodes.Add(1)
	// The last resort of a program that forgot Close. It must not wait in the collector's goroutine.
	runtime.SetFinalizer(node, (*Node).beginClose)
	if simulated != nil {
		simulated.opened(node)
	}
	return node
}

// ID is the node's public key as text, 52 characters.
func (n *Node) ID() string { return n.id }

// Address is the "host:port" others dial; empty without a network.
func (n *Node) Address() string { return n.address }

// KV is the node's key-value store.
func (n *Node) KV() *KV { return &KV{node: n} }

// A Member of a network, as Status knows it.
type Member struct {
	NodeID    string  `json:"node_id"`
	Address   string  `json:"address"`
	Role      string  `json:"role"` // voter or learner, as the network's membership has it
	Leader    bool    `json:"leader"`
	Reachable bool    `json:"reachable"`
	Lag       *uint64 `json:"lag"`     // entries of the log that the leader does not know it to have; nil: the leader was not asked
	Trouble   string  `json:"trouble"` // why it had better not lead, as far as the one that was asked knows; "": all is well
	Version   *uint64 `json:"version"` // the newest cluster version it supports; nil: unreachable
}

// A GroupStatus is a consensus group beside the store's that a node has a part in (Node.OpenGroup).
type GroupStatus struct {
	ID       uint64   `json:"id,string"`
	Role     string   `json:"role"`   // leader, follower, learner, candidate, removed or failed
	Leader   string   `json:"leader"` // its node id; empty when none is known
	Term     uint64   `json:"term"`
	Commit   uint64   `json:"commit"`
	Applied  uint64   `json:"applied"`
	Voters   []string `json:"voters"` // their node ids
	Learners []string `json:"learners"`
}

// Status is how a node sees itself and its network; of a client: how the leader does.
type Status struct {
	NodeID         string        `json:"node_id"`
	NetworkID      string        `json:"network_id"`
	Mode           string        `json:"mode"`    // embedded, member or client
	Role           string        `json:"role"`    // leader, follower, learner, candidate, client, removed, or failed: see Trouble
	Trouble        string        `json:"trouble"` // why it has failed, or had better not lead; empty: all is well
	Address        string        `json:"address"`
	Leader         string        `json:"leader"` // its node id; empty when none is known
	Term           uint64        `json:"term"`
	Commit         uint64        `json:"commit"`          // the newest revision known to be durable on a majority
	Applied        uint64        `json:"applied"`         // the newest revision this node's reads can see
	ClusterVersion uint64        `json:"cluster_version"` // the version of commands that the members have agreed on
	Members        []Member      `json:"members"`
	Groups         []GroupStatus `json:"groups"`
}

// Status asks the node how it is.
func (n *Node) Status(ctx context.Context) (*Status, error) {
	op, err := n.run(ctx, direct(func(c *directCall) C.int32_t {
		return C.aspen_node_status(n.pointer, timeout(ctx), c.queue, c.tag, &c.op)
	}))
	if err != nil {
		return nil, err
	}
	defer op.free()
	status := new(Status)
	if err := json.Unmarshal([]byte(C.GoString(op.result.text)), status); err != nil {
		return nil, localError(ErrInternal, "the status is not what this package expects: "+err.Error())
	}
	return status, nil
}

// How long Close waits if its context is done already.
const (
	lateHandOverWait = defaultGrace
	lateCloseWait    = time.Second
)

// Close ends all operations of the node with ErrShutdown, hands leadership on and closes the data; the state machines of
// its groups are not used any more then. It may be called again. When ctx is done before the node is closed, Close
// returns and the closing goes on. If ctx is done from the start, as in a deferred Close after a signal, Close still
// waits up to a second, so that the last messages are sent before the program exits. With the defaults of 0.5, it
// first drains the node's services, and takes up to 25 s to save and move its daemons.
func (n *Node) Close(ctx context.Context) error {
	patience := ctx
	if ctx.Err() != nil && n.hasServed.Load() && defaultsOf(n.defaults).uniformEndings {
		_ = apiRpcDrain(context.Background(), n) // the services' grace periods limit it
	}
	if ctx.Err() != nil && defaultsOf(n.defaults).hostsAtExit == "close" {
		n.handOverLate(lateHandOverWait)
	}
	if ctx.Err() != nil && defaultsOf(n.defaults).lateClose == "wait" {
		var cancel context.CancelFunc
		patience, cancel = context.WithTimeout(context.Background(), lateCloseWait)
		defer cancel()
		n.handOverLate(lateCloseWait * 3 / 4)
	}
	if n.hasServed.Load() {
		_ = apiRpcDrain(ctx, n) // the node closes even if this fails
	}
	for _, store := range n.storeHandles() {
		if store.hostsDaemons.Load() || store.hostsActors.Load() {
			_ = apiDaemonHandOver(ctx, n.in(store)) // daemons that do not move restart on other hosts
		}
	}
	n.beginClose()
	select {
	case <-n.closed:
		return n.closeErr
	case <-patience.Done():
		if patience != ctx {
			warnOfConflict(n.defaults, "Close waits for a second although its context is done")
		}
		return contextError(ctx, "while the node was closing; it goes on")
	}
}

// handOverLate keeps the next version of the program from replaying the events of this one.
func (n *Node) handOverLate(wait time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	var stores sync.WaitGroup
	for _, store := range n.storeHandles() {
		if store.hostsDaemons.Load() {
			stores.Add(1)
			go func(node *Node) {
				defer stores.Done()
				_ = apiDaemonHandOver(ctx, node) // daemons that do not move restart on other hosts
			}(n.in(store))
		}
	}
	stores.Wait()
}

func (n *Node) beginClose() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closing {
		return
	}
	n.closing = true
	openNodes.Add(-1)
	n.releaseAll()
	runtime.SetFinalizer(n, nil)
	n.storesMu.Lock()
	pointer := n.stores[0].pointer // only the default store's handle closes the node
	n.storesMu.Unlock()
	go func() {
		op, err := run(context.Background(), direct(func(c *directCall) C.int32_t {
			return C.aspen_node_close(pointer, c.queue, c.tag, &c.op)
		}))
		if err == nil {
			op.free()
		}
		// No call is inside C with the pointer: they begin under the lock, and not while closing.
		for _, store := range n.storeHandles() {
			C.aspen_node_free(store.pointer)
		}
		n.workers.Wait()
		n.closeErr = err
		close(n.closed)
	}()
}

// run is run, on this node.
func (n *Node) run(ctx context.Context, begin start) (*operation, error) {
	var closed bool
	op, err := run(ctx, func(queue *C.aspen_cq_t, tag C.uint64_t) C.aspen_go_started_t {
		n.mu.RLock()
		defer n.mu.RUnlock()
		if n.closing {
			closed = true
			return C.aspen_go_started_t{status: C.ASPEN_SHUTDOWN}
		}
		return begin(queue, tag)
	})
	if closed {
		return nil, localError(ErrShutdown, "the node is closed")
	}
	runtime.KeepAlive(n)
	return op, err
}
