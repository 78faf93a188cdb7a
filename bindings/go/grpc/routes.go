package aspengrpc

// Which servers a client's calls go to. The adapters of all languages agree on it (docs/guides/grpc.md).

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"aspen"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	readyMethod   = "grpc-ready" // replies with the server's node id
	ifServing     = "aspen-if-serving"
	callerAddress = "aspen-caller-address"
	attemptsMax   = 100
)

// isStandard is true for a service that describes the program that serves it.
func isStandard(service string) bool {
	return slices.ContainsFunc([]string{"grpc.health.", "grpc.reflection.", "grpc.channelz."},
		func(prefix string) bool { return strings.HasPrefix(service, prefix) })
}

// aliasOf names a standard service's method in each of the server's own services.
func aliasOf(service, method string) string {
	return strings.ReplaceAll(service+"."+method, ".", "-")
}

// route sets the target of a call, and what its server must fulfil.
func (c *ClientConn) route(ctx context.Context, p *plan, service, method string) error {
	p.service, p.target = service, service+"."+method
	target, standard := c.options.Target, isStandard(service)
	switch {
	case standard && target != "":
		p.target = target + "." + aliasOf(service, method)
	case standard:
		return c.requireOneProgram(ctx, service)
	case target != "":
		p.needsServing = true
	default:
		if _, known := c.called.Load(service); !known {
			c.called.Store(service, true)
		}
	}
	return nil
}

func (c *ClientConn) requireOneProgram(ctx context.Context, standard string) error {
	if c.options.Provider != "" || len(c.options.Tags) > 0 || c.options.Where != "" {
		return nil
	}
	services, err := c.node.Services(ctx)
	if err != nil {
		return toStatusError(err)
	}
	var candidates []string
	served := map[string][]string{} // by node
	for _, service := range services {
		if service.Name == standard {
			candidates = service.Providers
		}
		for _, node := range service.Providers {
			if !isStandard(service.Name) {
				served[node] = append(served[node], service.Name)
			}
		}
	}
	for _, node := range candidates {
		hasCalled, isCalled := false, false
		for service := range c.called.Range {
			hasCalled, isCalled = true, isCalled || slices.Contains(served[node], service.(string))
		}
		if hasCalled != isCalled || !slices.Equal(served[node], served[candidates[0]]) {
			return status.Errorf(codes.FailedPrecondition,
				"another program could answer %s; set ClientOptions.Target to the name of a service", standard)
		}
	}
	return nil
}

// onlyIfServing returns options with which a server that is not serving declines a call.
func onlyIfServing(options aspen.CallOptions) aspen.CallOptions {
	headers := map[string]string{ifServing: ""}
	maps.Copy(headers, options.Headers)
	options.Headers = headers
	if !options.FailFast {
		options.AttemptsMax = cmp.Or(options.AttemptsMax, attemptsMax)
	}
	return options
}

// findServing returns the id of a server that is serving, or "" for a server of an earlier release.
func (c *ClientConn) findServing(ctx context.Context, p *plan) (string, error) {
	options := p.options
	options.Headers, options.Metadata = nil, nil
	var provider []byte
	var err error = aspen.ErrConnectionLost
	for errors.Is(err, aspen.ErrConnectionLost) { // the question has no effect, and the next one avoids that server
		err = c.node.CallWith(withoutDefaultTimeout(ctx), p.service+"."+readyMethod, []byte{}, &provider, onlyIfServing(options))
	}
	if errors.Is(err, aspen.ErrNotFound) {
		return "", nil
	}
	return string(provider), toStatusError(err)
}
