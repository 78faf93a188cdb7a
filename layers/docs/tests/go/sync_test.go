// A module of its own, so that the binding does not depend on automerge-go.
package docs

import (
	"aspen"
	"context"
	"testing"

	"github.com/automerge/automerge-go"
)

func TestEditsMadeOfflineConverge(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := context.Background()
	node, err := aspen.Connect(ctx, "")
	check(err)
	defer node.Close(ctx)
	document, ada, bob := node.Docs().Open("plan"), automerge.New(), automerge.New()
	sync := func(copies ...*automerge.Doc) {
		for _, local := range copies {
			check(aspen.SyncDocument(ctx, document, automerge.NewSyncState(local)))
		}
	}

	check(ada.Path("text").Set(automerge.NewText("We meet on Monday.")))
	sync(ada, bob)
	check(ada.Path("text").Text().Splice(11, 3, "Fri"))
	check(bob.Path("text").Text().Splice(3, 4, "eat"))
	sync(ada, bob, ada)

	var stored struct{ Text string }
	check(document.JSON(ctx, &stored))
	for _, local := range []*automerge.Doc{ada, bob} {
		text, err := local.Path("text").Text().Get()
		check(err)
		if text != "We eat on Friday." || stored.Text != text {
			t.Errorf("a copy has %q, and the cluster %q", text, stored.Text)
		}
	}
}
