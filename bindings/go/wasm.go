//go:build cgo

package aspen

import (
	"context"
	"time"
)

// WasmGrant is what a guest may do and use; for a host, the most that a guest can ask for. A limit of 0 is the default.
type WasmGrant struct {
	Pool        string        // the group of hosts; "" means "wasm"
	Allow       []string      // permissions such as "kv-read:app/"
	MemoryBytes uint64        // of each instance
	Fuel        uint64        // of each job, call or event; an instruction takes about one unit
	Children    uint32        // instances that a guest may spawn, at a time; for a guest, 0 means none
	TimeLimit   time.Duration // for each job or call
	// For a host "[NAME=]PATH[:rw]"; for a guest "NAME" or "NAME:rw".
	Directories []string
}

// WasmHostOptions are those of a host.
type WasmHostOptions struct {
	WasmGrant
	Concurrency uint32 // runs at a time, of each job kind and service; 0 means 32
	Instances   uint32 // in all, with daemons and children; 0 means 1,024
	Library     string // the path of Wasmtime's C library; "" means ASPEN_WASMTIME, or libwasmtime.so
	// Hosts only the daemons whose names start with one of these prefixes; empty means any.
	Names []string
	// The directory of compiled modules, or "off"; "" means ASPEN_WASM_CACHE, or ~/.cache/aspen/wasm.
	Cache            string
	CompileTimeLimit time.Duration // for one module; 0 means five minutes
}

// WasmRunOptions are those of a run.
type WasmRunOptions struct {
	WasmGrant
	Entry string   // the exported function; "" means "run", or else a WASI command's "_start"
	Local bool     // run it on this node's host of the pool, without a job
	Args  []string // WASI's arguments, after the program's name
	Env   []string // WASI's environment, as NAME=VALUE
}

// WasmDeployOptions are those of a deployment.
type WasmDeployOptions struct {
	WasmGrant
	Version uint32   // of a daemon kind
	Args    []string // WASI's arguments, after the program's name
	Env     []string // WASI's environment, as NAME=VALUE
}

// WasmResult is what a guest wrote.
type WasmResult struct {
	Output Body
	Fuel   uint64 // used by the guest and its children
	Job    string // the id of the job, which has the guest's log; "" for a local run
}

// WasmRole is what a deployment provides.
type WasmRole string

// The roles of deployments.
const (
	WasmJob     WasmRole = "job"
	WasmService WasmRole = "service"
	WasmDaemon  WasmRole = "daemon"
)

// WasmDeployment is a module that a pool provides under a name.
type WasmDeployment struct {
	Name   string
	Role   WasmRole
	Digest string
	WasmGrant
	Methods []string // of a service
	Hosts   int      // the live hosts of the pool that have seen it
	Version uint32   // of a daemon kind
}

func toWasmDeployment(d apiWasmDeployment) WasmDeployment {
	grant := WasmGrant{d.pool, d.allow, d.memoryBytes, d.fuel, d.children, d.timeLimit, append([]string(nil), d.directories...)}
	return WasmDeployment{d.name, WasmRole(d.role), d.digest, grant, d.methods, int(d.hosts), d.version}
}

// Wasm runs sandboxed WebAssembly guests. A code argument is a module's bytes, or the text of its blob's digest.
type Wasm struct{ node *Node }

// Wasm gives access to the guests of the node's network.
func (n *Node) Wasm() *Wasm { return &Wasm{node: n} }

// WasmHost runs a pool's guests until it or its node is closed. Its daemons then move to other hosts.
type WasmHost struct{ handle *apiWasmHost }

// Close does not wait. It can be repeated.
func (h *WasmHost) Close() {
	h.handle.close()
	h.handle.node.releaseHandle(h.handle)
}

// Host lets this node run a pool's guests.
func (w *Wasm) Host(ctx context.Context, o WasmHostOptions) (*WasmHost, error) {
	handle, err := apiWasmStartHost(ctx, w.node, o.Pool, o.Allow, o.MemoryBytes, o.Fuel, o.Children, o.TimeLimit,
		o.Concurrency, o.Instances, o.Library, o.Names, o.Directories, o.Cache, o.CompileTimeLimit)
	if err != nil {
		return nil, err
	}
	w.node.hostsDaemons.Store(true)
	w.node.retainHandle(handle)
	return &WasmHost{handle}, nil
}

// Run runs a module once, as a job of the pool. A []byte input is sent raw, nil as no bytes, and any other value as
// JSON. Without a deadline it waits for a host. Error: ErrRemote if the guest fails.
func (w *Wasm) Run(ctx context.Context, code []byte, input any, o WasmRunOptions) (WasmResult, error) {
	if input == nil {
		input = []byte{}
	}
	body, err := encodeBody(input)
	if err != nil {
		return WasmResult{}, err
	}
	r, err := apiWasmRun(ctx, w.node, code, body.data, o.Pool, o.Allow, o.MemoryBytes, o.Fuel, o.Children, o.TimeLimit,
		o.Entry, o.Local, o.Args, o.Env, o.Directories)
	return WasmResult{Body{r.output, r.json}, r.fuel, r.job}, err
}

// Deploy has the pool's hosts provide a module as the job kind, service or daemon kind name. It needs admin.
func (w *Wasm) Deploy(ctx context.Context, name string, code []byte, role WasmRole, g WasmGrant) (WasmDeployment, error) {
	return w.DeployWith(ctx, name, code, role, WasmDeployOptions{WasmGrant: g})
}

// DeployWith is Deploy with all options.
func (w *Wasm) DeployWith(ctx context.Context, name string, code []byte, role WasmRole, o WasmDeployOptions) (WasmDeployment, error) {
	d, err := apiWasmDeploy(ctx, w.node, name, code, string(role), o.Pool, o.Allow, o.MemoryBytes, o.Fuel, o.Children,
		o.TimeLimit, o.Version, o.Args, o.Env, o.Directories)
	return toWasmDeployment(d), err
}

// DeployDaemon is Deploy for a daemon kind with a version, as in Daemons.RegisterVersion. Another module needs another
// version.
func (w *Wasm) DeployDaemon(ctx context.Context, name string, code []byte, version uint32, g WasmGrant) (WasmDeployment, error) {
	return w.DeployWith(ctx, name, code, WasmDaemon, WasmDeployOptions{WasmGrant: g, Version: version})
}

// Remove removes a deployment, and returns whether it existed.
func (w *Wasm) Remove(ctx context.Context, name string) (bool, error) {
	removed, err := apiWasmRemove(ctx, w.node, name)
	return removed.existed, err
}

// Deployments lists those of all pools, by name.
func (w *Wasm) Deployments(ctx context.Context) ([]WasmDeployment, error) {
	rows, err := apiWasmDeployments(ctx, w.node)
	all := make([]WasmDeployment, len(rows))
	for i, row := range rows {
		all[i] = toWasmDeployment(row)
	}
	return all, err
}
