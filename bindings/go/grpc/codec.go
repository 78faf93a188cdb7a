package aspengrpc

import (
	"reflect"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

const (
	messageBytesMax = 4 << 20
	// As in gRPC, the header content-type names a call's codec. It is left out for protobuf.
	contentTypePrefix = "application/grpc+"
)

// A codec is the part of an encoding.Codec that grpc.Codec has too.
type codec interface {
	Marshal(v any) ([]byte, error)
	Unmarshal(data []byte, v any) error
}

type codecV2 struct{ encoding.CodecV2 }

func (c codecV2) Marshal(v any) ([]byte, error) {
	buffers, err := c.CodecV2.Marshal(v)
	defer buffers.Free()
	return buffers.Materialize(), err
}

func (c codecV2) Unmarshal(data []byte, v any) error {
	return c.CodecV2.Unmarshal(mem.BufferSlice{mem.SliceBuffer(data)}, v)
}

// directCodec is gRPC's own codec for protobuf without its buffers, which would cost a copy of each message.
type directCodec struct{}

func (directCodec) Marshal(v any) ([]byte, error) {
	if message, ok := v.(proto.Message); ok {
		return proto.Marshal(message)
	}
	return codecV2{encoding.GetCodecV2(protocodec.Name)}.Marshal(v) // a message of an older generator
}

func (directCodec) Unmarshal(data []byte, v any) error {
	if message, ok := v.(proto.Message); ok {
		return proto.Unmarshal(data, message)
	}
	return codecV2{encoding.GetCodecV2(protocodec.Name)}.Unmarshal(data, v)
}

// codecNamed returns a registered codec, or nil. The empty name is protobuf.
func codecNamed(name string) codec {
	if name == "" {
		name = protocodec.Name
	}
	if found := encoding.GetCodec(name); found != nil {
		return found
	}
	found := encoding.GetCodecV2(name)
	if found == nil {
		return nil
	}
	if kind := reflect.TypeOf(found); kind.Kind() == reflect.Pointer && kind.Elem().PkgPath() == "google.golang.org/grpc/encoding/proto" {
		return directCodec{}
	}
	return codecV2{found}
}

// A format is the codec and the size limits of one end of a call.
type format struct {
	codec                         codec
	sendBytesMax, receiveBytesMax int
}

func (f *format) encode(message any) ([]byte, error) {
	data, err := f.codec.Marshal(message)
	if err != nil {
		return nil, status.Errorf(codes.Internal, "cannot marshal the message: %v", err)
	}
	if len(data) > f.sendBytesMax {
		return nil, status.Errorf(codes.ResourceExhausted, "the message to send is %d bytes; at most %d", len(data), f.sendBytesMax)
	}
	return data, nil
}

func (f *format) decode(data []byte, message any) error {
	if len(data) > f.receiveBytesMax {
		return status.Errorf(codes.ResourceExhausted, "the received message is %d bytes; at most %d", len(data), f.receiveBytesMax)
	}
	if err := f.codec.Unmarshal(data, message); err != nil {
		return status.Errorf(codes.Internal, "cannot unmarshal the message: %v", err)
	}
	return nil
}

func checkSizeLimit(option string, bytes int) error {
	if bytes > messageBytesMax {
		return status.Errorf(codes.InvalidArgument,
			"%s is %d, but aspen carries at most %d bytes; lower it, and stream larger data in parts", option, bytes, messageBytesMax)
	}
	return nil
}
