package aspen

import (
	"context"
	"slices"
	"testing"
	"time"
)

func TestASignedFreezeIsAudited(t *testing.T) {
	ctx := background(t)
	_, nodes, _ := network(t, 1)
	admin := nodes[0].Admin()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	key, secret, err := admin.GenerateKey(ctx)
	check(err)
	_, err = nodes[0].Store("").Admin().Force(ctx, "operators", ForceOptions{Required: 1, Keys: []string{key}})
	check(err)
	_, err = admin.Force(ctx, "freeze", ForceOptions{})
	_ = wantCode(t, err, ErrPermissionDenied)
	plan, err := admin.Force(ctx, "freeze", ForceOptions{Duration: time.Minute, DryRun: true})
	check(err)
	if shown, err := admin.Inspect(ctx, plan.Request); err != nil || shown.Arguments != "for 60 s" {
		t.Fatalf("got %+v, %v", shown, err)
	}
	signature, err := admin.Sign(ctx, plan.Request, secret)
	check(err)
	if checked, err := admin.Check(ctx, plan.Request, signature); err != nil || checked.Applied {
		t.Fatalf("got %+v, %v", checked, err)
	}
	_, err = admin.Submit(context.WithValue(ctx, inDaemonKey{}, true), plan.Request, signature)
	_ = wantCode(t, err, ErrPermissionDenied)
	_, err = admin.Submit(ctx, plan.Request, signature)
	check(err)
	_, keys, err := admin.Operators(ctx)
	check(err)
	entries, err := admin.Audit(ctx)
	check(err)
	if last := entries[len(entries)-1]; last.Action != "freeze" || !slices.Equal(last.Signers, keys) {
		t.Fatalf("got %+v, %v", entries, err)
	}
}
