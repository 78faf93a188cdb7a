package aspen

import (
	"path/filepath"
	"reflect"
	"testing"
	"time"
)

func ticketOf(t testing.TB, node *Node, options ...TicketOption) string {
	t.Helper()
	ticket, err := node.Ticket(background(t), time.Hour, options...)
	if err != nil {
		t.Fatal(err)
	}
	return ticket
}

func TestTicketsWithPermissions(t *testing.T) {
	_, nodes, _ := network(t, 1)
	ticket := ticketOf(t, nodes[0], WithAllow("kv-read:app/"), WithAllow("call"))
	wantEqual(t, must(InspectTicket(ticket)).Allow, []string{"kv-read:app/", "call"})
	wantCode(t, errorOf(nodes[0].Ticket(background(t), 0, WithAllow())), ErrInvalidArgument)
}

func TestTicketsThatAllowLess(t *testing.T) {
	ctx := background(t)
	dir, nodes, _ := network(t, 1)
	prefix := []byte("app/\xff")
	for _, c := range []struct {
		options []TicketOption
		roles   []string
		prefix  []byte
	}{
		{nil, []string{"client", "member"}, []byte{}},
		{[]TicketOption{WithRoles("member", "client")}, []string{"client", "member"}, []byte{}},
		{[]TicketOption{WithRoles("client")}, []string{"client"}, []byte{}},
		{[]TicketOption{WithPrefix(nil)}, []string{"client"}, []byte{}},
		{[]TicketOption{WithPrefix(prefix)}, []string{"client"}, prefix},
		{[]TicketOption{WithPrefix(prefix), WithRoles("client")}, []string{"client"}, prefix},
	} {
		info, err := InspectTicket(ticketOf(t, nodes[0], c.options...))
		if err != nil || !reflect.DeepEqual(info.Roles, c.roles) || !reflect.DeepEqual(info.Prefix, c.prefix) {
			t.Errorf("got %+v, %v, want %v, %q", info, err, c.roles, c.prefix)
		}
	}

	client := connect(t, ticketOf(t, nodes[0], WithPrefix([]byte("app/"))))
	put(t, client.KV(), "app/x", "v")
	_, err := client.KV().Put(ctx, []byte("other"), nil)
	wantCode(t, err, ErrPermissionDenied)
	_, err = Join(ctx, MemberOptions{Dir: filepath.Join(dir, "none"), Listen: anyPort}, ticketOf(t, nodes[0], WithRoles("client")))
	wantCode(t, err, ErrPermissionDenied)

	// A client hands on what it has, or less.
	inner := connect(t, ticketOf(t, client, WithPrefix([]byte("app/x/"))))
	put(t, inner.KV(), "app/x/y", "v")
	_, err = inner.KV().Get(ctx, []byte("app/x"))
	wantCode(t, err, ErrPermissionDenied)
	_, err = client.Ticket(ctx, 0, WithRoles("member"))
	wantCode(t, err, ErrPermissionDenied)

	_, err = nodes[0].Ticket(ctx, 0, WithRoles("owner"))
	wantCode(t, err, ErrInvalidArgument)
	_, err = nodes[0].Ticket(ctx, 0, WithPrefix(make([]byte, 256)))
	wantCode(t, err, ErrLimitExceeded)
}
