//go:build cgo

package aspen

import (
	"context"
	"time"
)

// An Endpoint is one instance of a service.
type Endpoint struct {
	Address  string
	Metadata map[string]string
	Healthy  bool
	Removed  bool   // in a watch: it was deregistered, or its lease expired
	Service  string // in a lookup or a watch by prefix
}

func toEndpoint(e apiEndpoint) Endpoint {
	return Endpoint{Address: e.address, Metadata: e.metadata, Healthy: e.healthy, Removed: e.removed, Service: e.service}
}

// Registry holds the addresses of services outside the mesh.
type Registry struct{ node *Node }

// Registry returns the network's service registry.
func (n *Node) Registry() *Registry { return &Registry{node: n} }

// EndpointOptions describe an endpoint.
type EndpointOptions struct {
	Metadata  map[string]string
	Unhealthy bool
	TTL       time.Duration // how long the endpoint outlasts a dead node; 0: 10 s
}

// Register adds or replaces an endpoint, until it is deregistered or this node closes.
func (r *Registry) Register(ctx context.Context, service, address string, options EndpointOptions) error {
	r.node.retain()
	return apiRegistryRegister(ctx, r.node, service, address, options.Metadata, options.Unhealthy, options.TTL, "", 0)
}

// A Probe is a health check that the registering node runs.
type Probe struct {
	Target   string        // "tcp", "http", or a tcp:// or http:// URL
	Interval time.Duration // 0: 5 s
}

// RegisterWithProbe is Register for an endpoint whose health this node checks.
func (r *Registry) RegisterWithProbe(ctx context.Context, service, address string, probe Probe, options EndpointOptions) error {
	r.node.retain()
	return apiRegistryRegister(ctx, r.node, service, address, options.Metadata, options.Unhealthy, options.TTL,
		probe.Target, probe.Interval)
}

// Deregister removes an endpoint. Errors: ErrNotFound (this node did not register it).
func (r *Registry) Deregister(ctx context.Context, service, address string) error {
	return apiRegistryDeregister(ctx, r.node, service, address)
}

// LookupOptions configure a lookup.
type LookupOptions struct {
	IncludeUnhealthy bool
	Local            bool // needs no quorum and may be stale
}

// Lookup returns the healthy endpoints, sorted by address.
func (r *Registry) Lookup(ctx context.Context, service string, options LookupOptions) ([]Endpoint, error) {
	endpoints, err := apiRegistryLookup(ctx, r.node, service, options.IncludeUnhealthy, options.Local)
	return convertAll(endpoints, toEndpoint), err
}

// LookupPrefix is Lookup for all services whose names start with prefix, sorted by service first.
func (r *Registry) LookupPrefix(ctx context.Context, prefix string, options LookupOptions) ([]Endpoint, error) {
	endpoints, err := apiRegistryLookupPrefix(ctx, r.node, prefix, options.IncludeUnhealthy, options.Local)
	return convertAll(endpoints, toEndpoint), err
}

// Watch delivers the current endpoints, and then each one that is added, changed or removed. The context applies only
// to opening the watch.
func (r *Registry) Watch(ctx context.Context, service string) (*Stream[Endpoint], error) {
	return endpointStream(apiRegistryWatchOpen(ctx, r.node, service))
}

// WatchPrefix is Watch for all services whose names start with prefix, including later ones.
func (r *Registry) WatchPrefix(ctx context.Context, prefix string) (*Stream[Endpoint], error) {
	return endpointStream(apiRegistryWatchPrefix(ctx, r.node, prefix))
}

func endpointStream(handle *apiRegistryWatch, err error) (*Stream[Endpoint], error) {
	if err != nil {
		return nil, err
	}
	return newStream(func(ctx context.Context) ([]Endpoint, error) {
		endpoints, err := apiRegistryWatchNext(ctx, handle)
		return convertAll(endpoints, toEndpoint), err
	}, handle.close), nil
}
