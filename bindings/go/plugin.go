//go:build cgo

package aspen

import (
	"context"
	"time"
)

// PluginOptions are those of Plugins.Load. The zero value searches for any version, with default settings.
type PluginOptions struct {
	Settings map[string]string // values for the settings that the plug-in declares
	Version  string            // only this version; "1.2" also accepts 1.2.3
	Path     string            // this file, instead of a search
	Alias    string            // another name for targets, to load it more than once
}

// PluginInfo describes a loaded plug-in.
type PluginInfo struct {
	Name    string // in targets: the alias, if it has one
	Version string
	Summary string
	Path    string
	Methods []string
}

// Plugins loads shared libraries into a node, and calls their methods with the node's ticket.
type Plugins struct {
	node *Node
	// AutoLoad makes a call load its plug-in with default settings, if it is not loaded.
	AutoLoad bool
}

// Plugins gives access to the node's plug-ins.
func (n *Node) Plugins() Plugins { return Plugins{node: n} }

// Load finds aspen-NAME.so in ASPEN_PLUGIN_PATH or beside libaspen, and starts it. It runs until it is unloaded or the
// node closes. Errors: ErrUnsupported if it is missing or of another version, ErrAlreadyExists if it is loaded with
// other options, and those of its start.
func (p Plugins) Load(ctx context.Context, name string, o PluginOptions) (PluginInfo, error) {
	info, err := apiPluginLoad(ctx, p.node, name, o.Settings, o.Version, o.Path, o.Alias)
	if err == nil {
		p.node.retain()
	}
	return PluginInfo{info.name, info.version, info.summary, info.path, info.methods}, err
}

// Unload cancels a plug-in's calls, waits for them and stops it.
func (p Plugins) Unload(ctx context.Context, name string) error {
	return apiPluginUnload(ctx, p.node, name)
}

// Call calls "plugin.method". The request, the reply and the context are as for Node.Call.
func (p Plugins) Call(ctx context.Context, target string, request, reply any) error {
	body, err := encodeBody(request)
	if err == nil && reply != nil {
		err = checkPointer(reply)
	}
	if err != nil {
		return err
	}
	result, err := apiPluginCall(ctx, p.node, target, body.data, body.encoding == apiEncodingJson, p.AutoLoad, 0)
	if err != nil || reply == nil {
		return err
	}
	return pluginBody(result).Decode(reply)
}

// CallStream calls a method that replies in parts. The context governs the whole call.
func (p Plugins) CallStream(ctx context.Context, target string, request any) (*Stream[Body], error) {
	body, err := encodeBody(request)
	if err != nil {
		return nil, err
	}
	handle, err := apiPluginCallStream(ctx, p.node, target, body.data, body.encoding == apiEncodingJson, p.AutoLoad,
		time.Duration(timeout(ctx)))
	if err != nil {
		return nil, err
	}
	return callStream(ctx, p.node, target, func(ctx context.Context) ([]Body, error) {
		parts, err := apiPluginStreamNext(ctx, handle)
		return convertAll(parts, pluginBody), err
	}, handle.close), nil
}

func pluginBody(b apiPluginBody) Body { return Body{Data: b.data, JSON: b.json} }
