//go:build cgo

package aspen

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"time"
)

// checkReload reads the text that a marshaler wrote for value into loaded, and compares the two.
func (w *stateWriter) checkReload(value reflect.Value, text []byte, loaded reflect.Value) *FieldError {
	if fault := (&stateReader{jsonCursor: jsonCursor{data: text}}).read(loaded); fault != nil {
		fault.Fault = "it would not load again: " + fault.Fault + "; store a value that " + value.Type().String() + " accepts"
		return fault
	}
	path, differs := (&stateComparison{visibleOnly: true}).differs(value, loaded)
	if differs {
		differs = !claimsEqual(value, loaded)
	} else if _, inexact := (&stateComparison{}).differs(value, loaded); inexact {
		again, _ := json.Marshal(loaded.Addr().Interface())
		differs = !bytes.Equal(again, text)
	}
	if differs {
		fault := "it would come back changed; make the marshaler and unmarshaler of %s agree, %s"
		return w.lose(&FieldError{path, fmt.Sprintf(fault, value.Type(), tagItRemedy)})
	}
	return nil
}

// checkUnstored reports what the JSON of a struct cannot express.
func (c *lossCheck) checkUnstored(record, base reflect.Value, layout *stateLayout) *FieldError {
	for i := range layout.embedded {
		field := &layout.embedded[i]
		isNil, wasNil := isZeroOrAbsent(field.in(record)), isZeroOrAbsent(field.in(base))
		if isNil && !wasNil || wasNil && !isNil && !field.IsExported() {
			loss := &FieldError{"." + field.Name, "this change of an embedded pointer cannot be stored; give the field a name"}
			if fault := c.note(declaredField{record.Type(), field.Name}, loss); fault != nil {
				return fault
			}
		}
	}
	for i := range layout.unstored {
		if field := &layout.unstored[i]; field.differs(record, base) && !isProtobuf(record.Type()) {
			const reason = "it is unexported or shadowed, so its value would be lost; export it under its own name, "
			loss := &FieldError{"." + field.Name, reason + tagItRemedy}
			if fault := c.note(declaredField{record.Type(), field.Name}, loss); fault != nil {
				return fault
			}
		}
	}
	return nil
}

// differs compares the field in two structs. A struct that is invalid counts as zero.
func (f *stateField) differs(first, second reflect.Value) bool {
	a, b := f.in(first), f.in(second)
	if isZeroOrAbsent(a) && isZeroOrAbsent(b) {
		return false
	}
	if !a.IsValid() {
		a = reflect.Zero(f.Type)
	}
	if !b.IsValid() {
		b = reflect.Zero(f.Type)
	}
	_, found := (&stateComparison{}).differs(a, b)
	return found
}

// A stateComparison finds where a value differs from what the next call would see. It ignores dependencies, fields
// that a tag leaves out, and nil against empty.
type stateComparison struct {
	// visibleOnly leaves to a marshaler what only it can judge: unexported fields, and the precision of an instant.
	visibleOnly bool
	seen        map[reference]bool
}

// differs returns the path of the first difference. Requires: a and b have the same type.
func (c *stateComparison) differs(a, b reflect.Value) (path string, found bool) {
	if isSameReference(a, b) {
		return "", false
	}
	switch kind := a.Kind(); {
	case isScalar(kind):
		return "", !isSameScalar(a, b)
	case stateLayoutOf(a.Type()).dependency && !c.visibleOnly:
	case kind == reflect.Pointer || kind == reflect.Interface:
		return c.differsBehind(a, b)
	case kind == reflect.Struct:
		return c.differsInFields(a, b)
	case kind == reflect.Map:
		for entry := a.MapRange(); a.Len() == b.Len() && entry.Next(); {
			other := b.MapIndex(entry.Key())
			if !other.IsValid() {
				if isScalar(entry.Key().Kind()) || !c.visibleOnly {
					return "", true
				}
			} else if path, found := c.differs(entry.Value(), other); found {
				return fmt.Sprint(".", entry.Key(), path), true
			}
		}
		return "", a.Len() != b.Len()
	case kind == reflect.Slice || kind == reflect.Array:
		for i := 0; i < a.Len() && a.Len() == b.Len(); i++ {
			if path, found := c.differs(a.Index(i), b.Index(i)); found {
				return fmt.Sprintf("[%d]%s", i, path), true
			}
		}
		return "", a.Len() != b.Len()
	}
	return "", false
}

func (c *stateComparison) differsBehind(a, b reflect.Value) (string, bool) {
	if a.IsNil() || b.IsNil() {
		return "", a.IsNil() != b.IsNil()
	}
	if a.Elem().Type() != b.Elem().Type() {
		return "", !c.visibleOnly // the marshaler chooses the types in an interface
	}
	if a.Kind() == reflect.Pointer {
		at := reference{a.Type(), a.Pointer()}
		if c.seen[at] {
			return "", false
		}
		if c.seen == nil {
			c.seen = map[reference]bool{}
		}
		c.seen[at] = true
	}
	return c.differs(a.Elem(), b.Elem())
}

func (c *stateComparison) differsInFields(a, b reflect.Value) (string, bool) {
	if a.Type() == instantType && a.CanInterface() {
		return "", !c.visibleOnly && !a.Interface().(time.Time).Equal(b.Interface().(time.Time))
	}
	for i := 0; i < a.NumField(); i++ {
		field := a.Type().Field(i)
		if isLeftOut(field) || c.visibleOnly && !isVisible(field) {
			continue
		}
		if path, found := c.differs(a.Field(i), b.Field(i)); found {
			return "." + field.Name + path, true
		}
	}
	return "", false
}

func isSameScalar(a, b reflect.Value) bool {
	switch {
	case a.CanInt():
		return a.Int() == b.Int()
	case a.CanUint():
		return a.Uint() == b.Uint()
	case a.CanFloat():
		return a.Float() == b.Float() || math.IsNaN(a.Float()) && math.IsNaN(b.Float())
	case a.CanComplex():
		return a.Complex() == b.Complex()
	case a.Kind() == reflect.Bool:
		return a.Bool() == b.Bool()
	}
	return a.String() == b.String()
}

// claimsEqual asks a type such as net.IP, which has several forms of one value.
func claimsEqual(a, b reflect.Value) bool {
	equal := a.MethodByName("Equal")
	shape := reflect.FuncOf([]reflect.Type{a.Type()}, []reflect.Type{reflect.TypeOf(true)}, false)
	return equal.IsValid() && equal.Type() == shape && equal.Call([]reflect.Value{b})[0].Bool()
}
