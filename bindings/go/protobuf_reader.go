//go:build cgo

package aspen

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"strings"
	"sync"
)

// Protobuf's own JSON has camelCase names, and the members of a oneof beside the other fields. encoding/json would skip
// both as unknown. So the names are translated first, and what a generated struct cannot take is refused.

const protoJSONRemedy = "take it as a Body or []byte, and read that with protojson.Unmarshal"

// A messageLayout is what reading JSON must know of the protobuf messages in a type.
type messageLayout struct {
	holdsMessage bool            // at any depth
	isMessage    bool            // or embeds one
	isDynamic    bool            // it has no Go fields for any of its own
	unreadable   map[string]bool // both names of the fields that have no exported Go field
}

var messageLayouts sync.Map

func messageLayoutOf(declared reflect.Type) *messageLayout {
	if known, ok := messageLayouts.Load(declared); ok {
		return known.(*messageLayout)
	}
	layout := &messageLayout{holdsMessage: holdsMessage(declared, map[reflect.Type]bool{})}
	if layout.holdsMessage && declared.Kind() == reflect.Struct {
		layout.unreadable = map[string]bool{}
		for _, message := range messagesIn(declared, nil) {
			layout.isMessage = true
			layout.addUnreadable(message.Type)
		}
	}
	messageLayouts.Store(declared, layout)
	return layout
}

func holdsMessage(declared reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[declared] {
		return false
	}
	seen[declared] = true
	switch declared.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return holdsMessage(declared.Elem(), seen)
	case reflect.Struct:
		for i := 0; i < declared.NumField(); i++ {
			if isVisible(declared.Field(i)) && holdsMessage(declared.Field(i).Type, seen) {
				return true
			}
		}
		return isProtobuf(declared)
	}
	return false
}

// addUnreadable asks the message for its fields. The names of methods are constants, so the linker can drop all others.
func (l *messageLayout) addUnreadable(declared reflect.Type) {
	result := func(method reflect.Value, arguments ...reflect.Value) reflect.Value { return method.Call(arguments)[0] }
	message := reflect.New(declared)
	if wrappers := message.MethodByName("XXX_OneofWrappers"); wrappers.IsValid() { // of older generators
		for _, wrapper := range result(wrappers).Interface().([]any) {
			tag := reflect.TypeOf(wrapper).Elem().Field(0).Tag.Get("protobuf")
			l.unreadable[tagOption(tag, "name")], l.unreadable[tagOption(tag, "json")] = true, true
		}
	}
	l.isDynamic = l.isDynamic || strings.HasSuffix(declared.PkgPath(), "/dynamicpb")
	if state, _ := declared.FieldByName("state"); state.Type == nil || state.Type.Name() != "MessageState" {
		return // only the zero value of a generated message has a descriptor
	}
	descriptor := result(result(message.MethodByName("ProtoReflect")).MethodByName("Descriptor"))
	exported := map[string]bool{}
	for _, field := range reflect.VisibleFields(declared) {
		exported[strings.ToLower(tagOption(field.Tag.Get("protobuf"), "name"))] = field.IsExported()
	}
	fields := result(descriptor.MethodByName("Fields"))
	for i := 0; i < int(result(fields.MethodByName("Len")).Int()); i++ {
		field := result(fields.MethodByName("Get"), reflect.ValueOf(i))
		if name := result(field.MethodByName("Name")).String(); !exported[strings.ToLower(name)] {
			l.unreadable[name], l.unreadable[result(field.MethodByName("JSONName")).String()] = true, true
		}
	}
}

// rawMessageRemedy ends the error for raw bytes whose target is a message.
func rawMessageRemedy(into any) string {
	if declared := withoutPointer(reflect.TypeOf(into).Elem()); !isProtobuf(declared) {
		return ""
	}
	return "; take it as []byte, and read that with proto.Unmarshal"
}

// conformMessages returns data with the names that encoding/json expects for the messages in *into. It leaves other faults
// to the decoder.
func conformMessages(data []byte, into any) ([]byte, *FieldError) {
	declared := reflect.TypeOf(into)
	if !messageLayoutOf(declared).holdsMessage || !checksMessages() {
		return data, nil
	}
	var plain any
	if _, fault := scanJSON(data, math.MaxInt); fault != nil || !json.Valid(data) || unmarshalNumbers(data, &plain) != nil {
		return data, nil
	}
	var reader messageReader
	fault := reader.visit(plain, declared, false)
	if fault != nil {
		warnOfConflict(protobufRelease(), "a protobuf message that JSON would change is refused")
	}
	if fault != nil || !reader.renamed {
		return data, fault
	}
	data, err := json.Marshal(plain)
	return data, asFieldError(err)
}

type messageReader struct{ renamed bool }

func (r *messageReader) visit(plain any, declared reflect.Type, inMessage bool) *FieldError {
	if plain == nil || stateLayoutOf(declared).readsItself {
		return nil
	}
	object, isObject := plain.(map[string]any)
	switch kind := declared.Kind(); kind {
	case reflect.Pointer:
		return r.visit(plain, declared.Elem(), inMessage)
	case reflect.Slice, reflect.Array:
		items, _ := plain.([]any)
		for i, item := range items {
			if fault := r.visit(item, declared.Elem(), inMessage); fault != nil {
				return fault.under(fmt.Sprintf("[%d]", i))
			}
		}
	case reflect.Map:
		for key, item := range object {
			if fault := r.visit(item, declared.Elem(), inMessage); fault != nil {
				return fault.under("." + key)
			}
		}
	case reflect.Struct:
		if layout := messageLayoutOf(declared); layout.isMessage && !isObject { // such as a Timestamp as text
			return &FieldError{Fault: "expected an object, got " + jsonKind(plain) + "; if it is protobuf's JSON, " + protoJSONRemedy}
		} else if layout.holdsMessage {
			return r.visitStruct(object, declared, layout)
		}
	default:
		if _, isText := plain.(string); isText && inMessage && kind >= reflect.Int && kind <= reflect.Float64 {
			return &FieldError{Fault: "expected a number, got a string; if it is protobuf's JSON, " + protoJSONRemedy}
		}
	}
	return nil
}

func (r *messageReader) visitStruct(object map[string]any, declared reflect.Type, layout *messageLayout) *FieldError {
	record := stateLayoutOf(declared)
	for _, field := range record.fields {
		alias := tagOption(field.Tag.Get("protobuf"), "json")
		_, taken := record.names.exact[alias]
		_, given := object[field.name]
		if item, aliased := object[alias]; aliased && alias != "" && !taken && !given {
			delete(object, alias)
			object[field.name], r.renamed = item, true
		}
	}
	for key, item := range object {
		i, exact := record.names.find(key)
		// An extension's name is in brackets, and an Any has the fields of its content.
		isSpecial := layout.isMessage && (strings.HasPrefix(key, "[") || key == "@type" && declared.Name() == "Any")
		var fault *FieldError
		switch {
		case item == nil:
		case !exact && (layout.unreadable[key] || layout.isDynamic || isSpecial):
			fault = &FieldError{Fault: fmt.Sprintf("the protobuf message %s would lose it; %s", declared, protoJSONRemedy)}
		case i == noMember || record.fields[i].quoted:
		case record.fields[i].Tag.Get("protobuf_oneof") != "":
			fault = &FieldError{Fault: "a protobuf oneof cannot be read from JSON; " + messageRemedy}
		default:
			fault = r.visit(item, record.fields[i].Type, record.fields[i].Tag.Get("protobuf") != "")
		}
		if fault != nil {
			return fault.under("." + key)
		}
	}
	return nil
}
