package aspen

import (
	"net"
	"testing"
)

func TestNodesThatCannotDialEachOtherUseTheRelay(t *testing.T) {
	ctx := background(t)
	_, nodes, ticket := network(t, 1)
	relay := meshClient(t, ticket, ClientOptions{Network: NetworkOptions{Relay: true}})
	mute := must(net.ListenPacket("udp", anyPort))
	t.Cleanup(func() { _ = mute.Close() })
	hidden := ClientOptions{Advertise: mute.LocalAddr().String(), Network: NetworkOptions{NAT: "off"}}
	a, b := meshClient(t, ticket, hidden), meshClient(t, ticket, hidden)
	must(b.Mesh().NAT(ctx))

	ping := must(a.Mesh().Ping(ctx, b.ID()))
	wantEqual(t, ping, Ping{Node: b.ID(), RoundTrip: ping.RoundTrip, Path: PathRelayed, Relays: []string{relay.ID()}})
	wantEqual(t, must(a.Mesh().Ping(ctx, nodes[0].ID())).Path, PathDirect)
	status := must(a.Mesh().NAT(ctx))
	wantEqual(t, status.NAT, NATOpen)
	wantEqual(t, status.Relays, []string{relay.ID()})
	wantEqual(t, status.RelayedConnections, uint64(1))
}

func TestAGatewayAdvertisesItsURL(t *testing.T) {
	ctx := background(t)
	_, nodes, ticket := network(t, 1)
	mute := must(net.Listen("tcp", anyPort))
	t.Cleanup(func() { _ = mute.Close() })
	url := "wss://" + mute.Addr().String() + "/aspen"
	gateway := meshClient(t, ticket, ClientOptions{Network: NetworkOptions{ListenTCP: anyPort, AdvertiseTCP: url}})

	peers := map[string]MeshPeer{}
	for _, peer := range must(gateway.Mesh().Peers(ctx)) {
		peers[peer.ID] = peer
	}
	addresses := peers[gateway.ID()].Addresses
	wantEqual(t, addresses[len(addresses)-1], url)
	wantEqual(t, peers[nodes[0].ID()].Path, PathDirect)
}
