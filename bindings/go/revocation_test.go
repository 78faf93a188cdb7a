package aspen

import (
	"strings"
	"testing"
	"time"
)

func TestRevocation(t *testing.T) {
	ctx := background(t)
	_, nodes, ticket := network(t, 2)
	client := connect(t, ticket)
	job := must(client.Jobs().SubmitWith(ctx, "k", nil, SubmitOptions{Delay: time.Hour}))
	if left, err := nodes[0].Belongings(ctx, ticket); err != nil || len(left) != 1 || !strings.HasPrefix(left[0].Name, job.ID) {
		t.Fatalf("got %+v, %v", left, err)
	}
	if all, err := nodes[0].Admin().Objects(ctx, ""); err != nil || len(all) != 1 || all[0].Kind != "job-kind" {
		t.Fatalf("got %+v, %v", all, err)
	}
	_ = wantCode(t, nodes[0].Admin().RemoveObject(ctx, "lock", "k"), ErrNotFound)
	_ = wantCode(t, nodes[0].Admin().Protect(ctx, "", "owner"), ErrInvalidArgument)
	if err := nodes[0].Admin().Protect(ctx, "copy/", "owner"); err != nil {
		t.Fatal(err)
	}
	entry, err := nodes[0].Revoke(ctx, client.ID())
	if err != nil || entry.ID != client.ID() || entry.By != nodes[0].ID() {
		t.Fatalf("got %+v, %v", entry, err)
	}
	_ = wantCode(t, client.WaitRevoked(ctx), ErrPermissionDenied)
	_, err = client.Status(ctx)
	_ = wantCode(t, err, ErrPermissionDenied)
	if all, err := nodes[0].Revocations(ctx); err != nil || len(all) != 1 || all[0] != entry {
		t.Fatalf("got %+v, %v", all, err)
	}
	info, err := InspectTicket(ticket)
	if err != nil {
		t.Fatal(err)
	}
	member, err := nodes[0].RevokeMember(ctx, nodes[1].ID())
	if err != nil || len(member.Revoked) != 2 || member.Revoked[1] != info.ID {
		t.Fatalf("got %+v, %v", member, err)
	}
}
