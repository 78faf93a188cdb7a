package aspen

import (
	"encoding/hex"
	"errors"
	"regexp"
	"testing"
)

func TestSignedHistories(t *testing.T) {
	var all struct {
		Identity   string
		ForkedFrom string `json:"forked_from"`
		Histories  []struct {
			Name, Network, Error       string
			Certificates, Causes, Data []string
			Partial                    bool
		}
	}
	fixture(t, "signed_daemon.json", &all)
	fromHex := func(text string) []byte { return must(hex.DecodeString(text)) }
	everywhere(t, func(t *testing.T, host, user *Node) {
		ctx := background(t)
		for _, row := range all.Histories {
			history := SignedHistory{Certificates: convertAll(row.Certificates, fromHex), Partial: row.Partial}
			for i, cause := range row.Causes {
				history.Outputs = append(history.Outputs, DaemonOutput{fromHex(cause), []byte(row.Data[i])})
			}
			links, err := user.Daemons().VerifyHistory(ctx, history, row.Network)
			if row.Error == "" {
				wantEqual(t, must(links, err)[0].Identity, all.Identity)
				wantEqual(t, links[0].ForkedFrom, all.ForkedFrom)
			} else if !errors.Is(err, ErrCorrupt) || !regexp.MustCompile(row.Error).MatchString(err.Error()) {
				t.Errorf("%s: got %v", row.Name, err)
			}
		}

		must(host.Daemons().WithSigning().Register(ctx, "counter", func() Daemon { return &counter{} }))
		daemon := must(user.Daemons().Spawn(ctx, "counter", "d"))
		wantEqual(t, len(must(daemon.Identity(ctx))), len(all.Identity))
		history := SignedHistory{Certificates: [][]byte{must(daemon.Certificate(ctx))}}
		must(user.Daemons().VerifyHistory(ctx, history, must(user.Status(ctx)).NetworkID))
	})
}
