//go:build cgo

package aspen

import (
	"strings"
	"testing"
)

func TestAClientReportsHealthAndMetrics(t *testing.T) {
	_, _, ticket := network(t, 1)
	node, ctx := connect(t, ticket), background(t)
	if health, err := node.Health(ctx); err != nil || health.State != Healthy || len(health.Problems) != 0 {
		t.Fatal(health, err)
	}
	if err := node.CheckReady(ctx); err != nil {
		t.Fatal(err)
	}
	if found, err := node.Diagnose(ctx); err != nil || found[0].Check != "quorum" || found[0].Verdict != VerdictOK {
		t.Fatal(found, err)
	}
	if text, err := node.Metrics(ctx); err != nil || !strings.Contains(text, `role="client"} 1`) {
		t.Fatal(text, err)
	}
	if text, err := node.MetricsOf(ctx, "members"); err != nil || !strings.Contains(text, `role="leader"} 1`) {
		t.Fatal(text, err)
	}
}
