//go:build cgo

package aspen

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"time"
	"unicode/utf8"
)

// encodeJSON is json.Marshal, except that it refuses a value that would not arrive as it is, and names the field.
func encodeJSON(value any) ([]byte, error) {
	var check valueCheck
	data, fault := check.write(value)
	if fault == nil {
		return data, nil
	}
	if fault.Fault == tooDeep {
		return nil, fault.asError(ErrLimitExceeded, "cannot encode as JSON: ")
	}
	return nil, fault.asError(ErrInvalidArgument, "cannot encode as JSON: ")
}

// A valueCheck visits what encoding/json will write.
type valueCheck struct {
	frames      int            // bounds cycles of pointers, which add no level
	marshalers  bool           // some value writes its own JSON
	probe       bool           // call such values, to find the one that fails
	largeFloats map[string]int // how often each text of an integer stands for a float
}

func (c *valueCheck) write(value any) ([]byte, *FieldError) {
	if fault := c.visit(reflect.ValueOf(value), payloadDepthMax); fault != nil {
		return nil, fault
	}
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false) // as in the other languages
	if err := encoder.Encode(value); err != nil {
		c.probe = true
		if fault := c.visit(reflect.ValueOf(value), payloadDepthMax); fault != nil {
			return nil, fault
		}
		return nil, &FieldError{Fault: err.Error()}
	}
	data := bytes.TrimSuffix(text.Bytes(), []byte("\n"))
	if !c.marshalers && c.largeFloats == nil {
		return data, nil
	}
	integers, fault := scanJSON(data, payloadDepthMax)
	return c.withExponents(data, integers), fault
}

// withExponents rewrites the large floats. In plain digits each would be read as an integer, and as another one.
func (c *valueCheck) withExponents(data []byte, integers []textSpan) (rewritten []byte) {
	if c.largeFloats == nil {
		return data
	}
	counts, done := map[string]int{}, 0
	for _, span := range integers {
		counts[string(data[span.start:span.end])]++
	}
	for _, span := range integers {
		if text := string(data[span.start:span.end]); counts[text] <= c.largeFloats[text] { // else one is an integer
			number, _ := strconv.ParseFloat(text, 64)
			rewritten = strconv.AppendFloat(append(rewritten, data[done:span.start]...), number, 'e', -1, 64)
			done = span.end
		}
	}
	return append(rewritten, data[done:]...)
}

func (c *valueCheck) visit(value reflect.Value, depthLeft int) (fault *FieldError) {
	if c.frames++; c.frames > payloadFramesMax {
		fault = &FieldError{Fault: tooDeep}
	} else if value.IsValid() {
		fault = c.visitValid(value, depthLeft)
	}
	c.frames--
	return fault
}

func (c *valueCheck) visitValid(value reflect.Value, depthLeft int) *FieldError {
	kind := value.Kind()
	if kind == reflect.Pointer || kind == reflect.Interface {
		return c.visit(value.Elem(), depthLeft)
	}
	layout := layoutOf(value.Type())
	if layout.marshals || layout.pointerMarshals && value.CanAddr() {
		return c.visitMarshaler(value)
	}
	switch kind {
	case reflect.String:
		return checkText(value.String(), "the text")
	case reflect.Float32, reflect.Float64:
		return c.visitFloat(value.Float(), value.Type().Bits())
	case reflect.Complex64, reflect.Complex128, reflect.Chan, reflect.Func, reflect.UnsafePointer:
		return &FieldError{Fault: fmt.Sprintf("%s has no JSON form; convert it, or tag the field with json:\"-\"", value.Type())}
	case reflect.Slice, reflect.Map:
		if value.IsNil() || kind == reflect.Slice && value.Type().Elem().Kind() == reflect.Uint8 {
			return nil
		}
	case reflect.Struct:
		if fault := checkFragile(value, layout.fragile); fault != nil {
			return fault
		}
		if layout.opaque && (layout.pointerMarshals || !value.IsZero()) && (layout.fragile == nil || !checksMessages()) {
			remedy := "convert it, or pass a pointer to a type with MarshalJSON"
			return &FieldError{Fault: fmt.Sprintf("%s has no exported fields, and would arrive empty; %s", value.Type(), remedy)}
		}
	case reflect.Array:
	default:
		return nil
	}
	if depthLeft == 0 {
		return &FieldError{Fault: tooDeep}
	}
	return c.visitMembers(value, depthLeft-1)
}

func (c *valueCheck) visitMembers(value reflect.Value, depthLeft int) *FieldError {
	switch value.Kind() {
	case reflect.Struct:
		return eachField(value, func(field reflect.Value) *FieldError { return c.visit(field, depthLeft) })
	case reflect.Map:
		if keys := value.Type().Key(); !layoutOf(keys).isKey {
			return &FieldError{Fault: fmt.Sprintf("keys of type %s have no JSON form; use strings", keys)}
		}
		for entry := value.MapRange(); entry.Next(); {
			key := entry.Key()
			if key.Kind() == reflect.String && !utf8.ValidString(key.String()) {
				return checkText(key.String(), "a key")
			}
			if fault := c.visit(entry.Value(), depthLeft); fault != nil {
				return fault.under(fmt.Sprint(".", key))
			}
		}
	default:
		for i := 0; i < value.Len(); i++ {
			if fault := c.visit(value.Index(i), depthLeft); fault != nil {
				return fault.under(fmt.Sprintf("[%d]", i))
			}
		}
	}
	return nil
}

func checkText(text, what string) *FieldError {
	if utf8.ValidString(text) {
		return nil
	}
	return &FieldError{Fault: what + " is not UTF-8; correct it, or send bytes"}
}

func (c *valueCheck) visitFloat(number float64, bits int) *FieldError {
	if math.IsNaN(number) || math.IsInf(number, 0) {
		return &FieldError{Fault: fmt.Sprint(number, " has no JSON form; send nil or text")}
	}
	if math.Abs(number) > exactIntegerMax {
		if c.largeFloats == nil {
			c.largeFloats = map[string]int{}
		}
		c.largeFloats[strconv.FormatFloat(number, 'f', -1, bits)]++
	}
	return nil
}

func (c *valueCheck) visitMarshaler(value reflect.Value) *FieldError {
	if value.Type() == reflect.TypeOf(time.Time{}) && value.CanInterface() {
		instant := value.Interface().(time.Time)
		if _, offset := instant.Zone(); offset%60 != 0 || instant.Year() < 1 || instant.Year() > 9999 {
			return &FieldError{Fault: "RFC 3339 needs a year from 1 to 9999 and an offset in whole minutes; try UTC()"}
		}
	} else {
		c.marshalers = true
	}
	if value.CanAddr() {
		value = value.Addr()
	}
	if c.probe && value.CanInterface() {
		if _, err := json.Marshal(value.Interface()); err != nil {
			return &FieldError{Fault: err.Error()}
		}
	}
	return nil
}
