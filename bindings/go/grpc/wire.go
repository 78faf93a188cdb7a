// Package aspengrpc runs the clients and servers that grpc-go generates over aspen's RPC. It is a module of its own, so
// aspen has no dependencies.
//
//	server := aspengrpc.NewServer(node, aspengrpc.ServerOptions{})
//	pb.RegisterStockServer(server, handlers)
//	err := server.Serve()
//
//	client := pb.NewStockClient(aspengrpc.NewClient(node, aspengrpc.ClientOptions{}))
//
// It does not speak HTTP/2, and takes no credentials: the node's ticket authenticates and encrypts every call.
package aspengrpc

import (
	"encoding/base64"
	"errors"
	"strings"
	"unicode/utf8"

	"aspen"

	spb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

const (
	detailsKey     = "grpc-status-details-bin"
	headersMax     = 64 // aspen's limits
	headerBytesMax = 16 << 10
)

var codeOf = map[aspen.Code]codes.Code{
	aspen.ErrCancelled:        codes.Canceled,
	aspen.ErrDeadlineExceeded: codes.DeadlineExceeded,
	aspen.ErrPermissionDenied: codes.PermissionDenied,
	aspen.ErrOverloaded:       codes.ResourceExhausted,
	aspen.ErrLimitExceeded:    codes.ResourceExhausted,
	aspen.ErrNotFound:         codes.Unimplemented,
	aspen.ErrBadRequest:       codes.Internal,
	aspen.ErrInvalidArgument:  codes.Internal,
	aspen.ErrInternal:         codes.Internal,
	aspen.ErrUnavailable:      codes.Unavailable,
	aspen.ErrConnectionLost:   codes.Unavailable,
	aspen.ErrShutdown:         codes.Unavailable,
}

// An Addr is the address of a peer.Peer. On a server before the defaults of 0.5, it is the caller's node id.
// A client is not told which node has answered, so there it is ClientOptions.Provider, or else the name of the service.
type Addr string

// Network is "aspen".
func (Addr) Network() string  { return "aspen" }
func (a Addr) String() string { return string(a) }

// isReserved is true for the keys that gRPC's transport owns. It leaves them out of what a program sends.
func isReserved(key string) bool {
	switch key {
	case "content-type", "user-agent", "te", "grpc-message-type", "grpc-encoding", "grpc-message", "grpc-status", "grpc-timeout":
		return true
	}
	return strings.HasPrefix(key, ":")
}

func isRequestText(value string) bool {
	return !strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r > '~' })
}

// isReplyText is wider than isRequestText, because gRPC checks only requests.
func isReplyText(value string) bool {
	return utf8.ValidString(value) && !strings.ContainsAny(value, "\x00\n")
}

// toHeaders returns the valid values, and an error if there are others. The result is nil without metadata.
func toHeaders(md metadata.MD, isText func(string) bool) (headers map[string]string, err error) {
	if len(md) == 0 {
		return nil, nil
	}
	headers = make(map[string]string, len(md))
	for key, values := range md {
		if isReserved(key) || len(values) == 0 {
			continue
		}
		if key == "" || strings.Trim(key, "abcdefghijklmnopqrstuvwxyz0123456789-_.") != "" {
			err = status.Errorf(codes.Internal, "metadata key %q is invalid; use only 0-9, a-z, '-', '_' and '.'", key)
			continue
		}
		texts := make([]string, 0, len(values))
		for _, value := range values {
			switch {
			case strings.HasSuffix(key, "-bin"):
				texts = append(texts, base64.StdEncoding.EncodeToString([]byte(value)))
			case isText(value):
				texts = append(texts, value)
			default:
				err = status.Errorf(codes.Internal, "metadata %q is not printable ASCII; use a key that ends in -bin", key)
			}
		}
		if len(texts) > 0 {
			headers[key] = strings.Join(texts, "\n")
		}
	}
	return headers, err
}

func fits(headers map[string]string) bool {
	size := 0
	for key, value := range headers {
		size += len(key) + len(value)
	}
	return len(headers) <= headersMax && size <= headerBytesMax
}

// toMetadata returns the valid values, and an error if there are others.
func toMetadata(headers map[string]string) (md metadata.MD, err error) {
	md = make(metadata.MD, len(headers))
	for key, joined := range headers {
		if key = strings.ToLower(key); key == ifServing || key == callerAddress {
			continue
		}
		for value := range strings.SplitSeq(joined, "\n") {
			if strings.HasSuffix(key, "-bin") {
				data, fault := base64.RawStdEncoding.DecodeString(strings.TrimRight(value, "="))
				if fault != nil {
					err = status.Errorf(codes.Internal, "metadata %q is not base64: %v", key, fault)
					continue
				}
				value = string(data)
			}
			md[key] = append(md[key], value)
		}
	}
	return md, err
}

// toReplyMetadata leaves out invalid values, so that the call keeps its status.
func toReplyMetadata(headers map[string]string) metadata.MD {
	md, _ := toMetadata(headers)
	return md
}

func statusOf(err error) *status.Status {
	if known, ok := status.FromError(err); ok {
		return known
	}
	return status.FromContextError(err)
}

// toStatusError returns what a gRPC caller gets for an error of aspen, which may be nil.
func toStatusError(err error) error {
	if err == nil {
		return nil
	}
	failed, ok := errors.AsType[*aspen.Error](err)
	if !ok {
		return statusOf(err).Err()
	}
	if code, known := codeOf[failed.Code]; known {
		return status.Error(code, failed.Message)
	}
	if failed.Code != aspen.ErrRemote {
		return status.Error(codes.Unknown, failed.Message)
	}
	if failed.Status == 0 || failed.Status > int(codes.Unauthenticated) {
		return status.Error(codes.Unknown, failed.RemoteMessage)
	}
	var detailed spb.Status
	data, _ := base64.RawStdEncoding.DecodeString(strings.TrimRight(failed.Trailers()[detailsKey], "="))
	if proto.Unmarshal(data, &detailed) == nil && int(detailed.Code) == failed.Status {
		return status.ErrorProto(&detailed)
	}
	return status.Error(codes.Code(failed.Status), failed.RemoteMessage)
}

// fromStatusError returns the answer for a gRPC handler's error, and its details as a trailer's value; nil without any.
func fromStatusError(err error) (_ *aspen.StatusError, details []byte) {
	failure := statusOf(err).Proto()
	code := codes.Code(failure.GetCode())
	if code == codes.OK || code > codes.Unauthenticated {
		return &aspen.StatusError{Status: uint16(codes.Unknown), Message: failure.GetMessage()}, nil
	}
	if len(failure.Details) > 0 {
		failure.Message = strings.ToValidUTF8(failure.Message, "\uFFFD")
		details, _ = proto.Marshal(failure) // the code and the message arrive even so
	}
	return &aspen.StatusError{Status: uint16(code), Message: failure.Message}, details
}
