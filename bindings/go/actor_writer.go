//go:build cgo

package aspen

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"net/netip"
	"reflect"
	"sort"
	"strconv"
	"time"
)

const (
	stateDepthMax = 10000 // encoding/json reads no more
	tagItRemedy   = `or tag the field with json:"-" if it need not last`
)

// alwaysReloads has the common types whose marshalers need no trial.
var alwaysReloads = map[reflect.Type]bool{
	rawJSONType: true, reflect.TypeOf(big.Int{}): true, reflect.TypeOf(netip.Addr{}): true,
}

// A stateWriter writes what json.Marshal would, and reports a value that a stateReader would not bring back. It also
// writes a field with omitempty or omitzero if leaving it out would change it.
//
// Each value comes with its base: the default that the reader will start from, which is invalid for a zero value.
type stateWriter struct {
	out    []byte
	depth  int
	copier defaultsCopier
	losses lossCheck
	field  declaredField // the innermost one that is being written, or that has failed
	spans  []span
}

// lose is for a value that was written, and that will load in another form.
func (w *stateWriter) lose(loss *FieldError) *FieldError { return w.losses.note(w.field, loss) }

// Requires: a struct, an array or a type with a marshaler is addressable.
func (w *stateWriter) write(value, base reflect.Value) *FieldError {
	kind, layout := value.Kind(), stateLayoutOf(value.Type())
	switch {
	case layout.custom():
		return w.writeCustom(value, base)
	case isScalar(kind):
		return w.writeScalar(value)
	case kind == reflect.Chan || kind == reflect.Func || kind == reflect.UnsafePointer:
		return noJSONForm(value.Type())
	case kind != reflect.Struct && kind != reflect.Array && value.IsNil():
		w.out = append(w.out, "null"...)
		return nil
	case kind == reflect.Interface:
		return w.writeInterface(value.Elem(), base, value.NumMethod() == 0)
	case kind == reflect.Pointer:
		return w.writePointer(value, base)
	}
	return w.writeMembers(value, base, layout)
}

func noJSONForm(declared reflect.Type) *FieldError {
	return &FieldError{Fault: fmt.Sprintf("%s has no JSON form; convert it, %s", declared, tagItRemedy)}
}

func (w *stateWriter) writeMembers(value, base reflect.Value, layout *stateLayout) (fault *FieldError) {
	if w.depth++; w.depth >= stateDepthMax {
		return &FieldError{Fault: "it is circular or nested too deeply; refer to values by a key instead"}
	}
	switch kind := value.Kind(); {
	case kind == reflect.Struct:
		fault = w.writeStruct(value, base, layout, nil)
	case kind == reflect.Map:
		w.noteSpan(value)
		fault = w.writeMap(value)
	case kind == reflect.Slice && value.Type().Elem().Kind() == reflect.Uint8 && !stateLayoutOf(value.Type().Elem()).writesItself:
		fault = w.marshal(value.Bytes())
	case kind == reflect.Slice:
		w.noteSpan(value)
		fallthrough
	default:
		fault = w.writeList(value, base)
	}
	w.depth--
	return fault
}

func (w *stateWriter) marshal(value any) *FieldError {
	text, err := json.Marshal(value)
	if err != nil {
		return &FieldError{Fault: err.Error() + "; store another value"}
	}
	w.out = append(w.out, text...)
	return nil
}

func (w *stateWriter) writeScalar(value reflect.Value) *FieldError {
	switch kind := value.Kind(); {
	case value.CanInt():
		w.out = strconv.AppendInt(w.out, value.Int(), 10)
	case value.CanUint():
		w.out = strconv.AppendUint(w.out, value.Uint(), 10)
	case kind == reflect.Bool:
		w.out = strconv.AppendBool(w.out, value.Bool())
	case kind == reflect.String && value.Type() != jsonNumberType:
		w.out = appendJSONText(w.out, value.String())
		return w.lose(checkText(value.String(), "the text"))
	case kind == reflect.Float64 && math.Abs(value.Float()) >= 1e-6 && math.Abs(value.Float()) < 1e21:
		w.out = strconv.AppendFloat(w.out, value.Float(), 'f', -1, 64)
	default:
		return w.marshal(value.Interface())
	}
	return nil
}

func appendJSONText(out []byte, text string) []byte {
	for i := 0; i < len(text); i++ {
		if c := text[i]; c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			escaped, _ := json.Marshal(text)
			return append(out, escaped...)
		}
	}
	return append(append(append(out, '"'), text...), '"')
}

func (w *stateWriter) writePointer(pointer, base reflect.Value) *FieldError {
	start, target := len(w.out), stateLayoutOf(pointer.Type().Elem())
	if target.opaque() && !w.losses.onlyDeclared && base.IsValid() && isSameReference(pointer, base) { // a dependency in an exported field
		w.out = append(w.out, "{}"...)
		return nil
	}
	w.noteSpan(pointer)
	fault := w.write(pointer.Elem(), reflect.Indirect(base))
	if fault == nil && string(w.out[start:]) == "null" {
		return w.lose(&FieldError{Fault: "it points to a null, and would come back nil; make it nil, or point to a value"})
	}
	return fault
}

// writeInterface accepts the types of JSON, or a pointer like the default's. A number comes back as a json.Number.
func (w *stateWriter) writeInterface(inner, base reflect.Value, open bool) *FieldError {
	if holdsPointer(base) {
		if inner.Type() == base.Elem().Type() && !inner.IsNil() {
			return w.writePointer(inner, base.Elem())
		}
		open = false
	}
	switch inner.Interface().(type) {
	case bool, string, json.Number:
		if open {
			return w.writeScalar(inner)
		}
	case float32, float64, int, int8, int16, int32, int64, uint, uint8, uint16, uint32, uint64:
		if open {
			return w.writeUntypedNumber(inner)
		}
	case *big.Int:
		if open && !inner.IsNil() {
			return w.writeUntypedNumber(inner)
		}
	case []any, map[string]any:
		if open && !inner.IsNil() {
			return w.write(inner, reflect.Value{})
		}
	}
	fault := "an interface would not bring back this %s; declare the field with that type, %s"
	loss := &FieldError{Fault: fmt.Sprintf(fault, inner.Type(), tagItRemedy)}
	if !open || w.lose(loss) != nil {
		return loss
	}
	return w.marshal(inner.Interface())
}

func (w *stateWriter) writeUntypedNumber(number reflect.Value) *FieldError {
	if w.losses.onlyDeclared {
		const fault = "this %s would come back as a json.Number; store a json.Number, or declare a number type or json.RawMessage"
		if refused := w.lose(&FieldError{Fault: fmt.Sprintf(fault, number.Type())}); refused != nil {
			return refused
		}
	}
	if number.Kind() == reflect.Pointer {
		return w.marshal(number.Interface())
	}
	return w.writeScalar(number)
}

// writeCustom writes a type that has a marshaler or an unmarshaler, and tries whether it loads again.
func (w *stateWriter) writeCustom(value, base reflect.Value) *FieldError {
	start := len(w.out)
	if fault := w.marshal(value.Addr().Interface()); fault != nil || alwaysReloads[value.Type()] {
		return fault
	}
	if instant, ok := value.Addr().Interface().(*time.Time); ok {
		if _, offset := instant.Zone(); offset%60 != 0 {
			return w.lose(&FieldError{Fault: "RFC 3339 needs an offset in whole minutes; try UTC()"})
		}
		return nil
	}
	loaded := reflect.New(value.Type()).Elem()
	if base.IsValid() {
		loaded.Set(base)
		w.copier.copies = nil
		w.copier.detach(loaded, copyPlace{shared: true})
	}
	return w.checkReload(value, w.out[start:], loaded)
}

// writeStruct also writes a zero field for which wanted, if given, is true.
func (w *stateWriter) writeStruct(record, base reflect.Value, layout *stateLayout, wanted []bool) *FieldError {
	if fault := checkTags(record.Type(), layout, w.losses.onlyDeclared); fault != nil { // it may be in an interface
		return fault
	}
	if fault := w.losses.checkUnstored(record, base, layout); fault != nil {
		return fault
	}
	w.out = append(w.out, '{')
	outer, declared, refuses := w.field, record.Type(), w.losses.refuses
	for i := range layout.fields {
		field := &layout.fields[i]
		value, initial := field.in(record), field.in(base)
		if !value.IsValid() {
			continue
		}
		optional := field.omittable && value.IsZero() && isZeroOrAbsent(initial)
		createsEmbedded := len(field.Index) > 1 && len(layout.embedded) > 0
		if optional && !createsEmbedded && (wanted == nil || !wanted[i]) {
			continue
		}
		start, depth := len(w.out), w.depth
		w.field, w.losses.refuses = declaredField{declared, field.Name}, refuses || optional // leaving it out loses nothing
		fault := w.writeField(field, value, initial)
		if w.losses.refuses = refuses; fault != nil {
			if !optional {
				return fault.under("." + field.name)
			}
			w.out, w.depth = w.out[:start], depth // such as the zero of an enumeration, which has no name
		}
	}
	w.field = outer
	w.closeWith('}')
	return nil
}

func isZeroOrAbsent(value reflect.Value) bool { return !value.IsValid() || value.IsZero() }

func (w *stateWriter) writeField(field *stateField, value, base reflect.Value) *FieldError {
	w.out = append(w.out, field.key...)
	start := len(w.out)
	fault := w.write(value, base)
	if text := w.out[start:]; field.quoted && string(text) != "null" && !stateLayoutOf(withoutPointer(field.Type)).writesItself {
		w.out = appendJSONText(w.out[:start], string(text))
	}
	w.out = append(w.out, ',')
	return fault
}

func (w *stateWriter) writeList(list, base reflect.Value) *FieldError {
	w.out = append(w.out, '[')
	for i := 0; i < list.Len(); i++ {
		var initial reflect.Value
		if base.Kind() == reflect.Array {
			initial = base.Index(i)
		}
		if fault := w.write(list.Index(i), initial); fault != nil {
			return fault.under(fmt.Sprintf("[%d]", i))
		}
		w.out = append(w.out, ',')
	}
	w.closeWith(']')
	return nil
}

func (w *stateWriter) writeMap(table reflect.Value) *FieldError {
	declared := table.Type()
	key := reflect.New(declared.Key()).Elem()
	items := reflect.MakeSlice(reflect.SliceOf(declared.Elem()), table.Len(), table.Len()) // can be addressed
	names, positions := make([]string, 0, table.Len()), make(map[string]int, table.Len())
	for entry := table.MapRange(); entry.Next(); {
		key.SetIterKey(entry)
		name, fault := mapKeyName(key)
		if _, taken := positions[name]; taken && fault == nil {
			fault = &FieldError{Fault: fmt.Sprintf("two keys are written as %q; use strings as keys", name)}
		}
		if fault != nil {
			return fault
		}
		items.Index(len(names)).SetIterValue(entry)
		positions[name], names = len(names), append(names, name)
	}
	sort.Strings(names)
	w.out = append(w.out, '{')
	for _, name := range names {
		w.out = append(appendJSONText(w.out, name), ':')
		if fault := w.write(items.Index(positions[name]), reflect.Value{}); fault != nil {
			return fault.under("." + name)
		}
		w.out = append(w.out, ',')
	}
	w.closeWith('}')
	return nil
}

func mapKeyName(key reflect.Value) (name string, _ *FieldError) {
	layout := stateLayoutOf(key.Type())
	switch {
	case key.Kind() == reflect.String:
		name = key.String()
	case key.Type().Implements(textMarshalerType):
		text, err := key.Interface().(encoding.TextMarshaler).MarshalText()
		if name = string(text); err != nil {
			return "", faultOf(err)
		}
	case key.CanInt():
		name = strconv.FormatInt(key.Int(), 10)
	case key.CanUint():
		name = strconv.FormatUint(key.Uint(), 10)
	default:
		return "", noJSONForm(key.Type())
	}
	if layout.custom() || !isScalar(key.Kind()) {
		loaded := reflect.New(key.Type()).Elem()
		fault := readMapKey(name, loaded)
		if _, differs := (&stateComparison{visibleOnly: true}).differs(key, loaded); differs || fault != nil {
			return "", &FieldError{Fault: fmt.Sprintf("the key %q would not come back as it is; use strings as keys", name)}
		}
	}
	return name, checkText(name, "a key")
}

// closeWith ends a list or an object, whose members each end with a comma.
func (w *stateWriter) closeWith(bracket byte) {
	w.out = append(bytes.TrimSuffix(w.out, []byte(",")), bracket)
}
