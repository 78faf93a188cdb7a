//go:build cgo

package aspen

import (
	"encoding"
	"encoding/json"
	"reflect"
	"strings"
	"sync"
)

// payloadFramesMax bounds the recursion through a value. A level can take an interface, a pointer and a container.
const payloadFramesMax = 8 * payloadDepthMax

// A typeLayout is what encoding/json makes of a type.
type typeLayout struct {
	marshals        bool // it writes itself
	pointerMarshals bool
	isKey           bool // of a map
	opaque          bool // a struct whose contents are all unexported
	fields          []fieldLayout
	fragile         []fragileField // of a protobuf message
}

type fieldLayout struct {
	index    []int // through embedded structs
	name     string
	omitZero bool
}

var (
	typeLayouts       sync.Map
	jsonMarshalerType = reflect.TypeOf((*json.Marshaler)(nil)).Elem()
	textMarshalerType = reflect.TypeOf((*encoding.TextMarshaler)(nil)).Elem()
)

func layoutOf(declared reflect.Type) *typeLayout {
	if known, ok := typeLayouts.Load(declared); ok {
		return known.(*typeLayout)
	}
	marshals := func(t reflect.Type) bool { return t.Implements(jsonMarshalerType) || t.Implements(textMarshalerType) }
	zero := reflect.Zero(declared)
	layout := &typeLayout{
		marshals:        marshals(declared) || declared == reflect.TypeOf(json.Number("")),
		pointerMarshals: marshals(reflect.PointerTo(declared)),
		isKey:           zero.Kind() == reflect.String || zero.CanInt() || zero.CanUint() || marshals(declared),
	}
	if declared.Kind() == reflect.Struct {
		hidden := false
		for _, field := range reflect.VisibleFields(declared) {
			hidden = hidden || !field.IsExported()
			if one, written := layoutOfField(declared, field); written {
				layout.fields = append(layout.fields, one)
			}
		}
		layout.opaque = hidden && len(layout.fields) == 0
		layout.fragile = fragileFields(declared)
	}
	typeLayouts.Store(declared, layout)
	return layout
}

// isFlattened reports whether the fields of an embedded struct are written as the outer one's.
func isFlattened(field reflect.StructField) bool {
	inner := field.Type
	if inner.Kind() == reflect.Pointer {
		inner = inner.Elem()
	}
	name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
	return field.Anonymous && name == "" && inner.Kind() == reflect.Struct
}

func layoutOfField(declared reflect.Type, field reflect.StructField) (_ fieldLayout, written bool) {
	tag := field.Tag.Get("json")
	written = field.IsExported() && tag != "-" && !isFlattened(field)
	for depth := 1; depth < len(field.Index); depth++ {
		written = written && isFlattened(declared.FieldByIndex(field.Index[:depth]))
	}
	name, options, _ := strings.Cut(tag, ",")
	if name == "" {
		name = field.Name
	}
	return fieldLayout{field.Index, name, strings.Contains(options, "omitzero")}, written
}

// eachField visits the fields of a struct that are in its JSON, until one is at fault.
func eachField(record reflect.Value, visit func(reflect.Value) *FieldError) *FieldError {
	for _, field := range layoutOf(record.Type()).fields {
		value, err := record.FieldByIndexErr(field.index)
		if err != nil || field.omitZero && value.IsZero() { // the error is an embedded pointer that is nil
			continue
		}
		if fault := visit(value); fault != nil {
			return fault.under("." + field.name)
		}
	}
	return nil
}
