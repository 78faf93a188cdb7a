//go:build cgo

package aspen

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"time"
)

const plainDepthMax = 8 // ends a recursive type

// checkRecordable refuses a step's value that cannot be read from body, and reports lost fields to losses.
//
// Requires: body is the encoded value, which therefore has no cycle.
func checkRecordable[T any](value T, body Body, losses lossCheck) error {
	fault := losses.findLostField(reflect.ValueOf(&value).Elem())
	if fault == nil {
		var copied T
		if err := body.Decode(&copied); err != nil {
			fault = &FieldError{Fault: err.Error()}
			var mismatch *json.UnmarshalTypeError
			if errors.As(json.Unmarshal(body.Data, &copied), &mismatch) {
				fault = &FieldError{mismatch.Field, fmt.Sprintf("a JSON %s cannot be read back as %s", mismatch.Value, mismatch.Type)}
			}
		}
	}
	if fault != nil {
		return fault.asError(ErrInvalidArgument, "cannot record the step's value: ")
	}
	losses.warn()
	return nil
}

// findLostField finds data in an unexported field. It does not look into an interface, which declares no type.
func (c *lossCheck) findLostField(value reflect.Value) *FieldError {
	switch value.Kind() {
	case reflect.Pointer:
		return c.findLostField(value.Elem())
	case reflect.Struct:
		return c.findLostInStruct(value)
	case reflect.Slice, reflect.Array:
		for i := 0; i < value.Len() && mayLoseFields(value.Type()); i++ {
			if fault := c.findLostField(value.Index(i)); fault != nil {
				return fault.under(fmt.Sprintf("[%d]", i))
			}
		}
	case reflect.Map:
		for entry := value.MapRange(); entry.Next() && mayLoseFields(value.Type()); {
			if fault := c.findLostField(entry.Value()); fault != nil {
				return fault.under(fmt.Sprint(".", entry.Key()))
			}
		}
	}
	return nil
}

func mayLoseFields(container reflect.Type) bool {
	return !isScalar(container.Elem().Kind()) && !convertsItself(container)
}

func convertsItself(declared reflect.Type) bool {
	return layoutOf(declared).pointerMarshals ||
		reflect.PointerTo(declared).Implements(reflect.TypeOf((*json.Unmarshaler)(nil)).Elem())
}

func (c *lossCheck) findLostInStruct(record reflect.Value) *FieldError {
	declared := record.Type()
	if convertsItself(declared) || isOfSync(declared) {
		return nil
	}
	for i := 0; i < declared.NumField(); i++ {
		field, value := declared.Field(i), record.Field(i)
		switch {
		case field.Tag.Get("json") == "-":
		case field.IsExported() || field.Anonymous && reflect.Indirect(value).Kind() == reflect.Struct:
			if fault := c.findLostField(value); fault != nil {
				return fault.under("." + field.Name)
			}
		case hasContent(value) && isPlainData(field.Type, plainDepthMax) && !isProtobuf(declared): // a message has caches
			loss := &FieldError{"." + field.Name, `it is unexported, and would come back empty; export it, or tag it with json:"-"`}
			if fault := c.note(declaredField{declared, field.Name}, loss); fault != nil {
				return fault
			}
		}
	}
	return nil
}

func hasContent(value reflect.Value) bool {
	if kind := value.Kind(); kind == reflect.Slice || kind == reflect.Map {
		return value.Len() > 0
	}
	return !value.IsZero()
}

func isOfSync(declared reflect.Type) bool {
	return declared.PkgPath() == "sync" || declared.PkgPath() == "sync/atomic"
}

func isScalar(kind reflect.Kind) bool {
	return kind >= reflect.Bool && kind <= reflect.Complex128 || kind == reflect.String
}

// isPlainData is false for locks, clients, callbacks and the like, which nobody expects to be recorded.
func isPlainData(declared reflect.Type, depthLeft int) bool {
	if depthLeft == 0 || isOfSync(declared) {
		return false
	}
	switch declared.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return isPlainData(declared.Elem(), depthLeft-1)
	case reflect.Struct:
		for i := 0; i < declared.NumField() && declared != reflect.TypeOf(time.Time{}); i++ {
			if !isPlainData(declared.Field(i).Type, depthLeft-1) {
				return false
			}
		}
		return true
	}
	return isScalar(declared.Kind())
}
