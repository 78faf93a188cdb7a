//go:build cgo

package aspen

import (
	"context"
	"time"
)

// A PathKind is how packets reach a peer.
type PathKind string

// The kinds of path.
const (
	PathDirect  PathKind = "direct"
	PathRelayed PathKind = "relayed"
	PathTCP     PathKind = "tcp"   // in a WebSocket between the two nodes
	PathLocal   PathKind = "local" // the peer is this node
)

var pathKinds = map[int32]PathKind{
	apiPathKindDirect:  PathDirect,
	apiPathKindRelayed: PathRelayed,
	apiPathKindTcp:     PathTCP,
	apiPathKindLocal:   PathLocal,
}

// A NATClass is how a node's NAT maps its address.
type NATClass string

// The classes of NAT.
const (
	NATUnknown   NATClass = "unknown"   // too few peers have observed the node
	NATOpen      NATClass = "open"      // peers see its own address
	NATCone      NATClass = "cone"      // all peers see the same public port
	NATSymmetric NATClass = "symmetric" // each peer sees another port
)

var natClasses = map[int32]NATClass{
	apiNatClassUnknown:   NATUnknown,
	apiNatClassOpen:      NATOpen,
	apiNatClassCone:      NATCone,
	apiNatClassSymmetric: NATSymmetric,
}

// A Ping is one round trip to a peer.
type Ping struct {
	Node      string
	RoundTrip time.Duration // without the time to connect
	Path      PathKind
	Address   string   // the "host:port" of a direct path, or the URL at which this node reaches the first hop
	Relays    []string // the node ids of a relayed path, the nearest first
}

// Ping connects to a node if necessary, and measures one round trip. If the node is unreachable, the error lists the
// paths that were tried.
func (m *Mesh) Ping(ctx context.Context, node string) (Ping, error) {
	p, err := apiMeshPing(ctx, m.node, node)
	if err != nil {
		return Ping{}, err
	}
	return Ping{Node: p.node, RoundTrip: p.roundTrip, Path: pathKinds[p.path], Address: p.address, Relays: p.relays}, nil
}

// A NATStatus is how other nodes see this one. The counters start when the node opens.
type NATStatus struct {
	NAT                NATClass
	Manual             bool // the class was set by NetworkOptions.NAT
	LocalAddresses     []string
	ObservedAddresses  []string
	Relays             []string // the home relays, through which any peer reaches this node
	PortMapping        string   // off, searching, nat-pmp, upnp, or "failed: " and the cause
	MappedAddress      string
	RelayedConnections uint64
	Fallbacks          uint64 // moves of a connection to a relay, or to another one
	PunchAttempts      uint64
	PunchSuccesses     uint64
	ForwardedBytes     uint64
	DroppedPackets     uint64 // over the relay's rate, or for a full queue
}

// NAT asks peers where they see this node, and classifies its NAT. It waits at most a second for them.
func (m *Mesh) NAT(ctx context.Context) (NATStatus, error) {
	s, err := apiMeshNat(ctx, m.node)
	if err != nil {
		return NATStatus{}, err
	}
	return NATStatus{
		NAT:                natClasses[s.nat],
		Manual:             s.manual,
		LocalAddresses:     s.localAddresses,
		ObservedAddresses:  s.observedAddresses,
		Relays:             s.relays,
		PortMapping:        s.portMapping,
		MappedAddress:      s.mappedAddress,
		RelayedConnections: s.relayedConnections,
		Fallbacks:          s.fallbacks,
		PunchAttempts:      s.punchAttempts,
		PunchSuccesses:     s.punchSuccesses,
		ForwardedBytes:     s.forwardedBytes,
		DroppedPackets:     s.droppedPackets,
	}, nil
}
