//go:build cgo

package aspen

import (
	"context"
	"encoding/json"
	"time"
)

// A PeerState is what this node believes about a peer.
type PeerState string

// The states of a peer.
const (
	PeerAlive   PeerState = "alive"
	PeerSuspect PeerState = "suspect" // missed a probe; still counts as live
	PeerFailed  PeerState = "failed"
	PeerLeft    PeerState = "left" // announced its departure
)

var peerStates = map[int32]PeerState{
	apiPeerStateAlive:   PeerAlive,
	apiPeerStateSuspect: PeerSuspect,
	apiPeerStateFailed:  PeerFailed,
	apiPeerStateLeft:    PeerLeft,
}

// Capabilities are typed facts about a node. A value is a bool, a number, a string or a slice of strings. Nested maps
// become dotted names, and nil removes a capability. A peer's numbers are float64, and its lists []any.
type Capabilities map[string]any

func (c Capabilities) encode() (string, error) {
	if c == nil {
		return "{}", nil
	}
	text, err := json.Marshal(c)
	if err != nil {
		return "", localError(ErrInvalidArgument, "the capabilities cannot be encoded: "+err.Error())
	}
	return string(text), nil
}

// A MeshPeer is a node of the mesh.
type MeshPeer struct {
	ID           string
	State        PeerState
	Tags         []string
	Addresses    []string      // each is "host:port"
	Capabilities Capabilities  // by dotted names, such as "gpu.count"
	RoundTrip    time.Duration // 0 without a connection, for this node, and from a watch
	Host         string        // like Program and PID, as the peer states it; older releases state none
	Program      string
	PID          int
	Path         PathKind // from this node; empty if it is not connected, and in a watch
}

func toMeshPeer(p apiPeer) MeshPeer {
	peer := MeshPeer{ID: p.id, State: peerStates[p.state], Tags: p.tags, Addresses: p.addresses, RoundTrip: p.roundTrip}
	peer.Host, peer.Program, peer.PID = p.host, p.program, int(p.pid)
	peer.Path = PathKind(p.path)
	_ = json.Unmarshal([]byte(p.capabilities), &peer.Capabilities) // the engine wrote it
	return peer
}

// Mesh lists the nodes of a network, including this one. A client enters the mesh at its first use.
type Mesh struct{ node *Node }

// Mesh is the node's view of its peers.
func (n *Node) Mesh() *Mesh { return &Mesh{node: n} }

// Peers returns the known peers in every state.
func (m *Mesh) Peers(ctx context.Context) ([]MeshPeer, error) {
	peers, err := apiMeshPeers(ctx, m.node)
	return convertAll(peers, toMeshPeer), err
}

// FindOptions select peers.
type FindOptions struct {
	Tags   []string // a peer must have all of them
	Where  string   // a predicate, such as "gpu and memory_gib >= 16"
	Tenant string   // leaves out the peers of other tenants; those without a tag tenant=NAME serve all
	Region string   // likewise for the tag region=NAME
	Ranked bool     // lists the best first, by load and round-trip time; otherwise by id
	Limit  uint32   // 0: all
	Cached bool     // answers from the local catalog, without asking the members first
}

// Find returns the live peers that match o.
func (m *Mesh) Find(ctx context.Context, o FindOptions) ([]MeshPeer, error) {
	peers, err := apiMeshFind(ctx, m.node, o.Tags, o.Where, o.Tenant, o.Region, o.Ranked, o.Limit, o.Cached)
	return convertAll(peers, toMeshPeer), err
}

// Best returns the peer of Find that should answer soonest, by its load and round-trip time; nil if there is none.
func (m *Mesh) Best(ctx context.Context, o FindOptions) (*MeshPeer, error) {
	o.Ranked, o.Limit = true, 1
	peers, err := m.Find(ctx, o)
	if len(peers) == 0 {
		return nil, err
	}
	return &peers[0], nil
}

// A PeerVerdict says whether a peer matches a query.
type PeerVerdict struct {
	ID      string
	Matches bool
	Reason  string // why not; otherwise empty
}

// Explain says for each known peer whether Find would return it, and if not, why.
func (m *Mesh) Explain(ctx context.Context, o FindOptions) ([]PeerVerdict, error) {
	all, err := apiMeshExplain(ctx, m.node, o.Tags, o.Where, o.Tenant, o.Region, o.Ranked, o.Limit, o.Cached)
	return convertAll(all, func(v apiPeerVerdict) PeerVerdict { return PeerVerdict{v.id, v.matches, v.reason} }), err
}

// SetCapabilities merges changes into this node's capabilities. It waits for the rate limit.
func (m *Mesh) SetCapabilities(ctx context.Context, changes Capabilities) error {
	m.node.retain()
	text, err := changes.encode()
	if err != nil {
		return err
	}
	return apiMeshSetCapabilities(ctx, m.node, text)
}

// SetSubnetRules replaces the subnet rules, each TAG:LEVELS such as "region=eu:1". It needs the admin permission.
func (m *Mesh) SetSubnetRules(ctx context.Context, rules []string) error {
	return apiSubnetSetRules(ctx, m.node, rules)
}

// SubnetRules returns the subnet rules, in order.
func (m *Mesh) SubnetRules(ctx context.Context) ([]string, error) {
	stored, err := apiSubnetGetRules(ctx, m.node)
	return stored.rules, err
}

// Subnets returns the subnet of each live node, such as "1.2.0.0", by node id.
func (m *Mesh) Subnets(ctx context.Context) (map[string]string, error) {
	nodes, err := apiSubnetNodes(ctx, m.node)
	if err != nil {
		return nil, err
	}
	subnets := make(map[string]string, len(nodes))
	for _, one := range nodes {
		subnets[one.node] = one.subnet
	}
	return subnets, nil
}

// Watch delivers a peer when its state or its record changes. A slow reader gets only the latest state of each.
// The context applies only to opening the watch.
func (m *Mesh) Watch(ctx context.Context) (*Stream[MeshPeer], error) {
	handle, err := apiMeshWatchOpen(ctx, m.node)
	if err != nil {
		return nil, err
	}
	return newStream(func(ctx context.Context) ([]MeshPeer, error) {
		peers, err := apiMeshWatchNext(ctx, handle)
		return convertAll(peers, toMeshPeer), err
	}, handle.close), nil
}

// A ConnectionEvent says that the node has lost the cluster, or has it back.
type ConnectionEvent struct {
	Connected bool
	Reason    string
}

// WatchConnection delivers an event when no member is reachable, and when one is again. The node reconnects by itself.
// The context applies only to opening the watch.
func (n *Node) WatchConnection(ctx context.Context) (*Stream[ConnectionEvent], error) {
	handle, err := apiConnectionWatchOpen(ctx, n)
	if err != nil {
		return nil, err
	}
	return newStream(func(ctx context.Context) ([]ConnectionEvent, error) {
		events, err := apiConnectionWatchNext(ctx, handle)
		return convertAll(events, func(e apiConnectionEvent) ConnectionEvent {
			return ConnectionEvent{e.connected, e.reason}
		}), err
	}, handle.close), nil
}
