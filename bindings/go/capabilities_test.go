package aspen

import (
	"fmt"
	"testing"
)

func TestPredicateFixtures(t *testing.T) {
	ctx := background(t)
	var rows struct {
		MeshOptions
		Valid, Invalid []struct {
			Where, Reason, Error string
			Position             int
		}
	}
	fixture(t, "predicate.json", &rows)
	wantEqual(t, len(rows.Valid) > 0 && len(rows.Invalid) > 0, true)
	node, err := Open(ctx, t.TempDir(), NodeOptions{Mesh: &rows.MeshOptions})
	mesh := closing(t, node, err).Mesh()
	for _, row := range rows.Valid {
		query := FindOptions{Where: row.Where}
		wantEqual(t, must(mesh.Explain(ctx, query)), []PeerVerdict{{node.ID(), row.Reason == "", row.Reason}})
		wantEqual(t, must(mesh.Best(ctx, query)) != nil, row.Reason == "")
	}
	for _, row := range rows.Invalid {
		_, err := mesh.Find(ctx, FindOptions{Where: row.Where})
		wantFailure(t, err, codeNamed(row.Error), fmt.Sprintf("position %d:", row.Position))
	}
}

func TestPredicatesFixedTagsAndSubnets(t *testing.T) {
	ctx := background(t)
	_, nodes, _ := network(t, 1)
	node := nodes[0]
	ticket := must(node.Ticket(ctx, 0, WithTags("+region=eu")))
	wantEqual(t, must(InspectTicket(ticket)).Tags, []string{"+region=eu"})
	wantFailure(t, errorOf(ConnectWith(ctx, ticket, ClientOptions{Tags: []string{"gpu"}})), ErrPermissionDenied, "gpu")
	worker := meshClient(t, ticket, ClientOptions{Capabilities: Capabilities{"spot": true}})
	wantEqual(t, worker.Mesh().SetCapabilities(ctx, Capabilities{"gpu": Capabilities{"count": 2}}), nil)
	wantEqual(t, must(node.Mesh().Best(ctx, FindOptions{Where: "gpu and spot"})).Capabilities["gpu.count"], 2.0)

	must(worker.Daemons().Register(ctx, "counter", newCounter))
	daemons := node.Daemons()
	wantFailure(t, errorOf(daemons.Spawn(ctx, "counter", "a", RequireMatch("tpu"))), ErrNotFound, "tpu is not set")
	wantFailure(t, errorOf(daemons.ReplicaGroup(ctx, "counter", "b", 1, DaemonGroupOptions{Where: "tpu"})),
		ErrNotFound, "tpu is not set")

	wantEqual(t, node.Mesh().SetSubnetRules(ctx, []string{"region=eu:1"}), nil)
	wantEqual(t, must(node.Mesh().SubnetRules(ctx)), []string{"region=eu:1"})
	wantEqual(t, must(node.Mesh().Subnets(ctx))[worker.ID()], "1.0.0.0")
	defer must(worker.Subscribe(ctx, "news")).Close()
	for delivered, policy := range []ChannelPolicy{
		{Pattern: "news", Visibility: VisibilitySubnetLocal},
		{Pattern: "news", Visibility: VisibilityExported, ExportTo: []string{"1"}, SubscribeWhere: "gpu"},
	} {
		wantEqual(t, node.SetChannelPolicy(ctx, policy), nil)
		wantEqual(t, must(node.ChannelPolicies(ctx))[0].Visibility, policy.Visibility)
		wantEqual(t, int(must(node.PublishReport(ctx, "news", nil)).Delivered), delivered)
	}
}
