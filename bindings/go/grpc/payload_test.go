package aspengrpc

// Generated messages as payloads of package aspen, which has no protobuf library to test them with.

import (
	"context"
	"errors"
	"strings"
	"testing"

	"aspen"

	pb "google.golang.org/grpc/interop/grpc_testing"
	reflectionpb "google.golang.org/grpc/reflection/grpc_reflection_v1"
	opaquepb "google.golang.org/protobuf/cmd/protoc-gen-go/testdata/nameclash/test_name_clash_opaque3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/gofeaturespb"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

var withOneof = &reflectionpb.ServerReflectionRequest{
	MessageRequest: &reflectionpb.ServerReflectionRequest_FileByFilename{FileByFilename: "a.proto"},
}

func wantRefusal(t *testing.T, err error, field string, texts ...string) {
	t.Helper()
	fault, ok := errors.AsType[*aspen.FieldError](err)
	if !ok || fault.Field != field {
		t.Fatalf("got %v, want a refusal of the field %q", err, field)
	}
	for _, text := range texts {
		if !strings.Contains(fault.Fault, text) {
			t.Fatalf("%v does not mention %q", err, text)
		}
	}
}

func TestMessagesThatSurviveJSONKeepTheirEncoding(t *testing.T) {
	plain := &pb.SimpleRequest{ResponseSize: 7, Payload: &pb.Payload{Body: []byte{1}}}
	wantEqual(t, string(must(aspen.Encode(plain))), `{"response_size":7,"payload":{"body":"AQ=="}}`)
	for _, message := range []proto.Message{
		plain, &reflectionpb.ServerReflectionRequest{Host: "no oneof"}, &emptypb.Empty{}, timestamppb.Now(), must(anypb.New(withOneof)),
		must(structpb.NewStruct(map[string]any{"a": []any{1.5, "b"}})),
	} {
		must(proto.Marshal(message)) // fills its caches
		copied := message.ProtoReflect().New().Interface()
		wantEqual(t, aspen.Body{Data: must(aspen.Encode(message)), JSON: true}.Decode(copied), nil)
		wantEqual(t, proto.Equal(copied, message), true)
	}
}

func TestWhatJSONWouldLoseIsRefused(t *testing.T) {
	newer, extended, dynamic := &pb.Empty{}, &descriptorpb.FeatureSet{}, dynamicpb.NewMessage(withOneof.ProtoReflect().Descriptor())
	must(0, proto.Unmarshal([]byte{8, 1}, newer))
	proto.SetExtension(extended, gofeaturespb.E_Go, &gofeaturespb.GoFeatures{})
	dynamic.Set(dynamic.Descriptor().Fields().ByName("host"), protoreflect.ValueOfString("a"))
	for loss, message := range map[string]proto.Message{
		"oneof message_request": withOneof, "unknown fields": newer, "extensions": extended, "the fields": dynamic,
		"fields of the protobuf message test_name_clash_opaque3.M1": opaquepb.M1_builder{Foo: &opaquepb.M0{}}.Build(),
		"empty field string_value":                                  &descriptorpb.UninterpretedOption{StringValue: []byte{}},
	} {
		wantRefusal(t, errorOf(aspen.Encode(message)), "", loss, "proto.Marshal")
		wantRefusal(t, errorOf(aspen.Encode(map[string][]any{"all": {1, message}})), "all[1]", loss)
	}
	type embedding struct {
		*reflectionpb.ServerReflectionRequest
	}
	wantRefusal(t, errorOf(aspen.Encode(embedding{withOneof})), "", "oneof")
	wantEqual(t, string(must(aspen.Encode(embedding{}))), "{}")
	wantRefusal(t, errorOf(aspen.Decode[embedding]([]byte(`{"listServices":""}`))), "listServices", "protojson")
}

func TestCamelCaseNamesAreRead(t *testing.T) {
	message := &pb.StreamingOutputCallRequest{ResponseParameters: []*pb.ResponseParameters{{Size: 1, IntervalUs: 2}}}
	data := []byte(`{"all": {"a": ` + string(must(protojson.Marshal(message))) + `}, "big": 9007199254740993}`)
	type batch struct {
		All map[string]*pb.StreamingOutputCallRequest
		Big int64
	}
	var lenient batch
	wantEqual(t, aspen.Body{Data: data, JSON: true}.Decode(&lenient), nil)
	for _, got := range []batch{lenient, must(aspen.Decode[batch](data))} {
		wantEqual(t, []any{proto.Equal(got.All["a"], message), got.Big}, []any{true, int64(9007199254740993)})
	}
	wantEqual(t, must(aspen.Decode[*pb.SimpleRequest]([]byte(`{"responseSize": 7, "addedLater": 1}`))).ResponseSize, int32(7))
}

func TestProtobufsJSONThatAStructCannotTakeIsRefused(t *testing.T) {
	for _, row := range []struct {
		text, field, remedy string
		into                proto.Message
	}{
		{`{"fileByFilename": "a"}`, "fileByFilename", "protojson", &reflectionpb.ServerReflectionRequest{}},
		{`{"originalRequest": {"list_services": ""}}`, "original_request.list_services", "protojson", &reflectionpb.ServerReflectionResponse{}},
		{`{"MessageRequest": {"ListServices": ""}}`, "MessageRequest", "proto.Marshal", &reflectionpb.ServerReflectionRequest{}},
		{`{"responseType": "COMPRESSABLE"}`, "response_type", "protojson", &pb.SimpleRequest{}},
		{`"2020-01-01T00:00:00Z"`, "", "protojson", &timestamppb.Timestamp{}},
		{`{"@type": "type.googleapis.com/grpc.testing.Empty"}`, "@type", "protojson", &anypb.Any{}},
		{`{"[pb.go]": {}}`, "[pb.go]", "protojson", &descriptorpb.FeatureSet{}},
		{`{"getFoo": {}}`, "getFoo", "protojson", &opaquepb.M1{}},
		{`{"host": "a"}`, "host", "protojson", dynamicpb.NewMessage(withOneof.ProtoReflect().Descriptor())},
	} {
		wantRefusal(t, aspen.Body{Data: []byte(row.text), JSON: true}.Decode(row.into), row.field, row.remedy)
	}
	wantRefusal(t, aspen.Body{Data: []byte{8, 1}}.Decode(&pb.Empty{}), "", "proto.Unmarshal")
}

func TestMessagesInCallsAndStreams(t *testing.T) {
	type request = reflectionpb.ServerReflectionRequest
	ctx, node := background(t), embedded(t)
	must(node.Serve(ctx, "s", aspen.Methods{"host": aspen.Unary(func(_ context.Context, r *request) (string, error) { return r.Host, nil })}))
	wantEqual(t, must(aspen.CallAs[string](ctx, node, "s.host", &request{Host: "a"})), "a")
	wantRefusal(t, node.Call(ctx, "s.host", withOneof, nil), "", "oneof")
	for remedy, body := range map[string]aspen.Body{
		"protojson.Unmarshal": {Data: must(protojson.Marshal(withOneof)), JSON: true},
		"proto.Unmarshal":     {Data: must(proto.Marshal(withOneof))},
	} {
		failed := node.Call(ctx, "s.host", body, nil).(*aspen.Error)
		wantEqual(t, []any{failed.Code, strings.Contains(failed.Message, remedy)}, []any{aspen.ErrBadRequest, true})
	}
	wantRefusal(t, must(aspen.Produce[*request](ctx, node, "requests")).Send(ctx, withOneof), "", "oneof")
}
