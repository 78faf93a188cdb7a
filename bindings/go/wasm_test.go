package aspen

import (
	"encoding/hex"
	"runtime"
	"strings"
	"testing"
	"time"
)

func TestWasmGuestsFollowTheFixturesAndAreDeployed(t *testing.T) {
	var cases struct {
		Guests []struct {
			Hex, Output, Error, Reason string
			JSON                       bool
			Fuel                       uint64
		}
	}
	fixture(t, "wasm.json", &cases)
	everywhere(t, func(t *testing.T, host, node *Node) {
		ctx, wasm := background(t), node.Wasm()
		must(host.Wasm().Host(ctx, WasmHostOptions{WasmGrant: WasmGrant{Allow: []string{"call"}}}))
		runtime.GC()
		limits := WasmRunOptions{WasmGrant: WasmGrant{Fuel: 100_000, MemoryBytes: 1 << 20}}
		for _, guest := range cases.Guests {
			result, err := wasm.Run(ctx, must(hex.DecodeString(guest.Hex)), 42, limits)
			if guest.Error == "" {
				want := []any{Body{[]byte(guest.Output), guest.JSON}, guest.Fuel, nil}
				wantEqual(t, []any{result.Output, result.Fuel, err}, want)
				continue
			}
			wantCode(t, err, codeNamed(guest.Error))
			if !strings.Contains(err.Error(), guest.Reason) {
				t.Errorf("%v lacks %q", err, guest.Reason)
			}
		}

		grant := WasmGrant{Pool: "wasm", Allow: []string{"call:a"}, TimeLimit: time.Second}
		made := must(wasm.Deploy(ctx, "echo", must(hex.DecodeString(cases.Guests[0].Hex)), WasmService, grant))
		wantEqual(t, made, WasmDeployment{"echo", WasmService, made.Digest, grant, []string{"run"}, 1})
		wantEqual(t, must(wasm.Deployments(ctx)), []WasmDeployment{made})
		wantEqual(t, must(host.Wasm().Run(ctx, []byte(made.Digest), nil, WasmRunOptions{Local: true})).Job, "")
		wantEqual(t, []bool{must(wasm.Remove(ctx, "echo")), must(wasm.Remove(ctx, "echo"))}, []bool{true, false})
	})
}
