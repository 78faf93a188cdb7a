//go:build cgo

package aspen

import (
	"context"
	"encoding/json"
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
	text, err := json.Marshal(c)
	if err != nil {
		return "", localError(ErrInvalidArgument, "the capabilities cannot be encoded: "+err.Error())
	}
	return string(text), nil
}

// A MeshPeer is a node of the mesh.
type MeshPeer struct {
	ID        string
	State     PeerState
	Tags      []string
	Addresses []string // each is "host:port"
}

func toMeshPeer(p apiPeer) MeshPeer {
	return MeshPeer{ID: p.id, State: peerStates[p.state], Tags: p.tags, Addresses: p.addresses}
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
	Tags []string // a peer must have all of them
}

// Find returns the live peers that match options.
func (m *Mesh) Find(ctx context.Context, options FindOptions) ([]MeshPeer, error) {
	peers, err := apiMeshFind(ctx, m.node, options.Tags)
	return convertAll(peers, toMeshPeer), err
}

// Watch delivers a peer when its state, addresses or tags change. A slow reader gets only the latest state of each.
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
