package aspen

import (
	"context"
	"testing"
	"time"
)

// The Python tests cover the engine's rules.
func TestLayerOperations(t *testing.T) {
	ctx, node := background(t), embedded(t)
	digest := must(node.Blobs().Put(ctx, []byte("pack"), BlobOptions{Pin: marked("default")}))
	must(node.KV().Batch().Pin(digest, "a", time.Minute).Pin(digest, "b", 0).Unpin(digest, "").Apply(ctx))
	wantEqual(t, node.KV().Transact(ctx, func(txn *Txn) error {
		wantEqual(t, txn.Pin(digest, "c", 0), nil)
		return txn.Unpin(digest, "b")
	}), nil)
	wantEqual(t, must(node.Blobs().Stat(ctx, digest)).Pins, []string{marked("a"), marked("c")})

	must(node.Serve(ctx, "s", Methods{"may": Unary(func(ctx context.Context, permission string) (bool, error) {
		return CallerAllows(ctx, permission, "key")
	})}))
	var allowed bool
	wantEqual(t, []any{node.Call(ctx, "s.may", "kv-read", &allowed), allowed}, []any{nil, true})
	wantFailure(t, node.Call(ctx, "s.may", "read", nil), ErrRemote, "unknown permission")
	wantFailure(t, errorOf(CallerPrefixes(ctx, "kv-read")), ErrInvalidArgument, "no caller")

	signature := must(node.Sign(ctx, "app/1", nil))
	wantEqual(t, VerifySignature(node.ID(), "app/1", nil, signature), true)
	wantEqual(t, VerifySignature(node.ID(), "app/2", nil, signature), false)

	watch := must(node.Registry().WatchPrefix(ctx, "d"))
	defer watch.Close()
	wantEqual(t, node.Registry().Register(ctx, "db", "a:1", EndpointOptions{}), nil)
	wantEqual(t, must(watch.Next(ctx)).Service, "db")
	wantEqual(t, must(node.Registry().LookupPrefix(ctx, "", LookupOptions{}))[0].Service, "db")
}
