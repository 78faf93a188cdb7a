package aspen

import "testing"

// An olderMessage has the form that gogo/protobuf generates. grpc/payload_test.go has the messages of today's generator.
type olderMessage struct {
	UserID           int32     `protobuf:"varint,1,opt,name=user_id,json=userId,proto3" json:"user_id,omitempty"`
	Kind             olderKind `protobuf_oneof:"kind"`
	XXX_unrecognized []byte    `json:"-"`
}

type olderKind interface{ isKind() }

type olderText struct {
	PlainText string `protobuf:"bytes,2,opt,name=plain_text,json=plainText,proto3,oneof"`
}

func (*olderText) isKind()                     {}
func (*olderMessage) ProtoMessage()            {}
func (*olderMessage) XXX_OneofWrappers() []any { return []any{(*olderText)(nil)} }

func TestAMessageOfAnOlderGeneratorArrivesWholeOrIsRefused(t *testing.T) {
	data := must(Encode(&olderMessage{UserID: 7}))
	wantEqual(t, string(data), `{"user_id":7,"Kind":null}`)
	for _, text := range []string{string(data), `{"userId":7,"added_later":1}`} {
		wantEqual(t, must(Decode[olderMessage]([]byte(text))), olderMessage{UserID: 7})
	}
	wantFailure(t, errorOf(Encode(&olderMessage{Kind: &olderText{"x"}})), ErrInvalidArgument, "oneof kind")
	wantFailure(t, errorOf(Encode(&olderMessage{XXX_unrecognized: []byte{24, 1}})), ErrInvalidArgument, "unknown fields")
	wantFailure(t, errorOf(Decode[olderMessage]([]byte(`{"plainText":"x"}`))), ErrBadRequest, "protojson.Unmarshal")
}

func TestOtherStructsKeepTheirNames(t *testing.T) {
	type plain struct {
		UserID int `json:"user_id,omitempty"`
	}
	wantEqual(t, must(Decode[plain]([]byte(`{"userId":7}`))), plain{})
}
