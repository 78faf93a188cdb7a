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
		wantEqual(t, made, WasmDeployment{"echo", WasmService, made.Digest, grant, []string{"run"}, 1, 0})
		wantEqual(t, must(wasm.Deployments(ctx)), []WasmDeployment{made})
		wantEqual(t, must(host.Wasm().Run(ctx, []byte(made.Digest), nil, WasmRunOptions{Local: true})).Job, "")
		wantEqual(t, []bool{must(wasm.Remove(ctx, "echo")), must(wasm.Remove(ctx, "echo"))}, []bool{true, false})
		// It exports a memory, and a function "process" that does nothing.
		const idle = "\x00asm\x01\x00\x00\x00\x01\x04\x01\x60\x00\x00\x03\x02\x01\x00\x05\x03\x01\x00\x01" +
			"\x07\x14\x02\x06memory\x02\x00\x07process\x00\x00\x0a\x04\x01\x02\x00\x0b"
		wantEqual(t, must(wasm.DeployDaemon(ctx, "kind", []byte(idle), 2, WasmGrant{})).Version, uint32(2))
	})
}
