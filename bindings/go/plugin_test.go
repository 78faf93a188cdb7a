package aspen

import (
	"context"
	"regexp"
	"strings"
	"testing"
)

func TestPluginIsLoadedCalledAndStopped(t *testing.T) {
	ctx, node := background(t), embedded(t)
	plugins := node.Plugins()
	_, err := plugins.Load(ctx, "absent", PluginOptions{})
	if message := wantCode(t, err, ErrUnsupported).Error(); !strings.Contains(message, "aspen-absent.so") {
		t.Errorf("%q does not name the file", message)
	}
	info := must(plugins.Load(ctx, "probe", PluginOptions{Version: "1", Settings: map[string]string{"fail_in": "stop"}}))
	wantEqual(t, info.Version, "1.2.3")
	var reply []int
	wantEqual(t, []any{plugins.Call(ctx, "probe.echo", []int{1, 2}, &reply), reply}, []any{nil, []int{1, 2}})

	calling, cancel := context.WithCancel(ctx)
	stream := must(plugins.CallStream(calling, "probe.count", []byte{}))
	wantEqual(t, must(stream.Next(ctx)), Body{[]byte("0"), true})
	cancel()
	until(t, "the method has returned", func() bool {
		return regexp.MustCompile(`aspen_plugins_calls_running\S+ 0\n`).MatchString(must(node.Metrics(ctx)))
	})

	wantCode(t, plugins.Unload(ctx, "probe"), ErrRemote)
	wantValue(t, node.KV(), "probe", "stop")
	plugins.AutoLoad = true
	wantCode(t, plugins.Call(ctx, "probe.fail", nil, nil), ErrNotFound)
}
