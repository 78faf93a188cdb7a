//go:build cgo

package aspen

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
)

// A Body is an encoded request, reply or part of a reply. Given as a request or a reply, it is sent unchanged.
type Body struct {
	Data []byte
	JSON bool // false: raw bytes
}

// Decode stores the body in the value that into points to. A *[]byte or a *Body takes any body unchanged, a *any takes
// raw bytes as []byte, and every other pointer needs JSON. Missing fields keep their value, as with json.Unmarshal; BodyAs
// refuses them. In an interface, an integer beyond 2^53 is an int64, a uint64 or a *big.Int. Error: ErrInvalidArgument.
func (b Body) Decode(into any) error {
	if err := checkPointer(into); err != nil {
		return err
	}
	switch into := into.(type) {
	case *Body:
		*into = b
		return nil
	case *[]byte:
		*into = b.Data
		return nil
	case *any:
		if !b.JSON {
			*into = b.Data
			return nil
		}
	}
	if !b.JSON {
		return undecodable(fmt.Errorf("it is raw bytes, but %T needs JSON%s", into, rawMessageRemedy(into)))
	}
	data, fault := conformMessages(b.Data, into)
	if fault != nil {
		return undecodable(fault)
	}
	err := unmarshalExact(data, into, false)
	var mismatch *json.UnmarshalTypeError
	if err == nil || errors.As(err, &mismatch) && decodeInto(data, into) == nil { // which takes 1.0 for an integer
		return nil
	}
	return undecodable(err)
}

// undecodable is maybe applied, because a reply that does not decode comes from a handler that ran.
func undecodable(cause error) error {
	err := asFieldError(cause).asError(ErrInvalidArgument, "cannot decode the body: ")
	err.Applied = AppliedMaybe
	return err
}

func checkPointer(into any) error {
	if value := reflect.ValueOf(into); value.Kind() != reflect.Pointer || value.IsNil() {
		return localError(ErrInvalidArgument, fmt.Sprintf("cannot decode into %T; pass a pointer that is not nil", into))
	}
	return nil
}

func toBody(b apiRpcBody) Body { return Body{Data: b.data, JSON: b.encoding == apiEncodingJson} }

func encodeBody(value any) (apiRpcBody, error) {
	switch value := value.(type) {
	case []byte:
		return apiRpcBody{value, apiEncodingRaw}, nil
	case Body:
		if value.JSON {
			return apiRpcBody{value.Data, apiEncodingJson}, nil
		}
		return apiRpcBody{value.Data, apiEncodingRaw}, nil
	}
	data, err := encodeJSON(value)
	return apiRpcBody{data, apiEncodingJson}, err
}

// Call calls "service.method" and stores the result in reply as Body.Decode does; a nil reply discards it. A []byte
// request travels raw, anything else as JSON. Call waits for a provider until the deadline (10 s without one), and
// the deadline and cancellation of ctx reach the handler.
//
// Errors: ErrRemote or ErrBadRequest from the handler, ErrNotFound for an unknown method, ErrOverloaded if it was shed.
// Error.Applied says whether it may have run.
func (n *Node) Call(ctx context.Context, target string, request, reply any) error {
	if !n.intercepts() {
		return n.call(ctx, target, request, reply, nil)
	}
	return n.CallWith(ctx, target, request, reply, CallOptions{})
}

// CallWith is Call with options.
func (n *Node) CallWith(ctx context.Context, target string, request, reply any, o CallOptions) error {
	if !n.intercepts() {
		return n.call(ctx, target, request, reply, &o)
	}
	_, err := interceptCall(ctx, n, OperationCall, target, o, func(ctx context.Context, o CallOptions) (any, error) {
		return nil, n.call(ctx, target, request, reply, &o)
	})
	return err
}

func (n *Node) call(ctx context.Context, target string, request, reply any, o *CallOptions) error {
	body, err := encodeBody(request)
	if err == nil && reply != nil {
		err = checkPointer(reply)
	}
	if err != nil {
		return err
	}
	body, err = n.exchange(ctx, target, body, o)
	if err != nil || reply == nil {
		return err
	}
	return toBody(body).Decode(reply)
}

// ServiceInfo describes a service of the mesh.
type ServiceInfo struct {
	Name      string
	Methods   []string
	Providers []string // the ids of the live nodes that provide it
}

// Services lists the services of the mesh.
func (n *Node) Services(ctx context.Context) ([]ServiceInfo, error) {
	services, err := apiRpcServices(ctx, n)
	return convertAll(services, func(s apiServiceInfo) ServiceInfo {
		return ServiceInfo{Name: s.name, Methods: s.methods, Providers: s.providers}
	}), err
}
