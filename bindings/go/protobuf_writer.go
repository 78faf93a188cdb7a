//go:build cgo

package aspen

import (
	"fmt"
	"os"
	"reflect"
	"strings"
	"sync/atomic"
)

// A generated protobuf message is a struct with JSON tags, and travels like any other. Some of its contents do not
// survive encoding/json. They are found by reflection, so that this package needs no protobuf library.

const messageRemedy = "send the bytes of proto.Marshal, and read them with proto.Unmarshal"

// Encoding needs no node. So the first node that checks messages decides for the process, or else the last one.
var protobufNode atomic.Pointer[string]

func noteProtobufRelease(release string) {
	for {
		old := protobufNode.Load()
		if old != nil && defaultsOf(*old).protobufJson == "checked" || protobufNode.CompareAndSwap(old, &release) {
			return
		}
	}
}

func protobufRelease() string {
	if release := protobufNode.Load(); release != nil {
		return *release
	}
	return strings.TrimSpace(os.Getenv(defaultsVariable))
}

func checksMessages() bool { return defaultsOf(protobufRelease()).protobufJson == "checked" }

// isProtobuf is also true for a struct that embeds a message.
func isProtobuf(declared reflect.Type) bool {
	_, current := reflect.PointerTo(declared).MethodByName("ProtoReflect")
	_, older := reflect.PointerTo(declared).MethodByName("ProtoMessage")
	return current || older
}

// A fragileField is a field of a message that can hold something that JSON loses.
type fragileField struct {
	index  []int
	what   string
	isLost func(reflect.Value) bool
}

// fragileFields is nil for a struct that is no message.
func fragileFields(declared reflect.Type) (fragile []fragileField) {
	for _, record := range messagesIn(declared, nil) {
		for i := 0; i < record.Type.NumField(); i++ {
			if what, isLost := lossOf(record.Type.Field(i)); isLost != nil {
				fragile = append(fragile, fragileField{append(append([]int{}, record.Index...), i), what, isLost})
			}
		}
	}
	return fragile
}

// messagesIn returns the struct if it is a message, or else the messages whose fields JSON takes for its own.
func messagesIn(declared reflect.Type, path []int) (messages []reflect.StructField) {
	promoted := false
	for i := 0; i < declared.NumField() && len(path) < plainDepthMax; i++ {
		field := declared.Field(i)
		promoted = promoted || field.Anonymous && isProtobuf(withoutPointer(field.Type))
		if isFlattened(field) && field.Tag.Get("json") != "-" {
			messages = append(messages, messagesIn(withoutPointer(field.Type), append(append([]int{}, path...), i))...)
		}
	}
	if !promoted && isProtobuf(declared) {
		messages = append(messages, reflect.StructField{Type: declared, Index: path})
	}
	return messages
}

func lossOf(field reflect.StructField) (what string, isLost func(reflect.Value) bool) {
	tag, oneof := field.Tag.Get("protobuf"), field.Tag.Get("protobuf_oneof")
	hasPresence := tag != "" && (!strings.Contains(tag, ",proto3") || strings.Contains(tag, ",oneof"))
	switch {
	case oneof != "":
		return "the oneof " + oneof, hasContent
	case field.Name == "unknownFields", field.Name == "XXX_unrecognized", field.Name == "unknown":
		return "the unknown fields", hasContent
	case field.Name == "extensionFields", field.Name == "XXX_InternalExtensions", field.Name == "XXX_extensions":
		return "the extensions", hasContent
	case !field.IsExported() && (tag != "" || field.Name == "known"), field.Name == "XXX_presence": // opaque or dynamic
		return "the fields", hasContent
	case hasPresence && field.Type == reflect.TypeOf([]byte{}) && strings.Contains(field.Tag.Get("json"), ",omitempty"):
		return "the presence of the empty field " + tagOption(tag, "name"), func(value reflect.Value) bool {
			return !value.IsNil() && value.Len() == 0
		}
	}
	return "", nil
}

// tagOption returns an option of a tag such as "bytes,1,opt,name=user_id,json=userId"; "" if it has none.
func tagOption(tag, option string) string {
	_, rest, _ := strings.Cut(tag, ","+option+"=")
	value, _, _ := strings.Cut(rest, ",")
	return value
}

func checkFragile(message reflect.Value, fields []fragileField) *FieldError {
	for _, field := range fields {
		if value, err := message.FieldByIndexErr(field.index); err == nil && field.isLost(value) && checksMessages() {
			warnOfConflict(protobufRelease(), "a protobuf message that JSON would change is refused")
			return &FieldError{Fault: fmt.Sprintf("JSON would lose %s of the protobuf message %s; %s", field.what, message.Type(),
				messageRemedy)}
		}
	}
	return nil
}
