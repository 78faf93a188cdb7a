//go:build cgo

package aspen

import (
	"bytes"
	"encoding"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
)

// A stateReader loads a state into an actor's defaults. It differs from json.Unmarshal in two ways: a stored map or
// slice replaces the default instead of being merged with it, and fields are found by memberNames.
type stateReader struct {
	jsonCursor
	locked  lockedDefaults
	unknown map[string]bool // the names that nested structs lack
}

// storedFields is what a state had at its top level.
type storedFields struct {
	present []bool // for each of the layout's fields
	unknown map[string]json.RawMessage
}

func (r *stateReader) read(value reflect.Value) *FieldError {
	first, kind := r.peek(), value.Kind()
	if kind == reflect.Pointer && first != 'n' {
		if r.locked.has(value) { // merges, which keeps what other actors have added
			decoder := json.NewDecoder(bytes.NewReader(r.skip()))
			decoder.UseNumber()
			return faultOf(decoder.Decode(value.Interface()))
		}
		if value.IsNil() {
			value.Set(reflect.New(value.Type().Elem()))
		}
		return r.read(value.Elem())
	}
	if kind == reflect.Interface && first != 'n' && holdsPointer(value) {
		return r.read(value.Elem())
	}
	switch layout := stateLayoutOf(value.Type()); {
	case layout.readsItself:
		return readCustom(r.skip(), value)
	case kind == reflect.Struct && first == '{':
		return r.readStruct(value, layout, nil)
	case kind == reflect.Map && first == '{':
		return r.readMap(value)
	case (kind == reflect.Slice || kind == reflect.Array) && first == '[':
		return r.readList(value)
	case kind == reflect.Interface && first != 'n' && value.NumMethod() == 0:
		value.Set(reflect.ValueOf(r.readAny()))
		return nil
	}
	return readLeaf(r.skip(), value)
}

func holdsPointer(value reflect.Value) bool {
	return value.IsValid() && value.Elem().Kind() == reflect.Pointer && !value.Elem().IsNil()
}

func (r *stateReader) readStruct(record reflect.Value, layout *stateLayout, stored *storedFields) *FieldError {
	var few [32]bool // avoids an allocation
	loaded := append(few[:0], make([]bool, len(layout.fields))...)
	for r.next() {
		name := r.key()
		i, exact := layout.names.find(name)
		if i == noMember || !exact && (loaded[i] || r.hasLater(layout.fields[i].name)) {
			if text := r.skip(); i == noMember && stored != nil {
				stored.keep(name, text)
			} else if i == noMember {
				if r.unknown == nil {
					r.unknown = map[string]bool{}
				}
				r.unknown[name] = true
			}
			continue
		}
		if loaded[i] = true; stored != nil {
			stored.present[i] = true
		}
		if fault := r.readField(record, &layout.fields[i]); fault != nil {
			return fault.under("." + name)
		}
	}
	return nil
}

func (s *storedFields) keep(name string, text []byte) {
	if s.unknown == nil {
		s.unknown = map[string]json.RawMessage{}
	}
	s.unknown[name] = text
}

func (r *stateReader) readField(value reflect.Value, field *stateField) *FieldError {
	for _, i := range field.Index {
		if value.Kind() == reflect.Pointer && value.IsNil() {
			value.Set(reflect.New(value.Type().Elem()))
		}
		value = exposed(reflect.Indirect(value).Field(i))
	}
	if !field.quoted || r.peek() != '"' || stateLayoutOf(withoutPointer(field.Type)).writesItself {
		return r.read(value)
	}
	return faultOf(json.Unmarshal([]byte(unquoteJSON(r.skip())), value.Addr().Interface()))
}

func (r *stateReader) readMap(table reflect.Value) *FieldError {
	declared := table.Type()
	table.Set(reflect.MakeMap(declared))
	key, item := reflect.New(declared.Key()).Elem(), reflect.New(declared.Elem()).Elem()
	for r.next() {
		name := r.key()
		item.Set(reflect.Zero(declared.Elem()))
		fault := readMapKey(name, key)
		if fault == nil {
			fault = r.read(item)
		}
		if fault != nil {
			return fault.under("." + name)
		}
		table.SetMapIndex(key, item)
	}
	return nil
}

func readMapKey(name string, key reflect.Value) *FieldError {
	if _, isText := key.Addr().Interface().(encoding.TextUnmarshaler); isText {
		key.Set(reflect.Zero(key.Type()))
		return readCustom(appendJSONText(nil, name), key)
	}
	if key.Kind() == reflect.String {
		key.SetString(name)
		return nil
	}
	if !setInteger(key, name) {
		return &FieldError{Fault: fmt.Sprintf("the key cannot be read as %s", key.Type())}
	}
	return nil
}

func (r *stateReader) readList(list reflect.Value) *FieldError {
	count, zero := 0, reflect.Zero(list.Type().Elem())
	if list.Kind() == reflect.Slice {
		list.Set(reflect.MakeSlice(list.Type(), 0, 0))
	}
	for ; r.next(); count++ {
		if list.Kind() == reflect.Slice {
			if count == list.Cap() {
				list.Set(reflect.AppendSlice(reflect.MakeSlice(list.Type(), 0, 2*count+2), list))
			}
			list.SetLen(count + 1)
		}
		if count >= list.Len() {
			r.skip()
		} else if fault := r.read(list.Index(count)); fault != nil {
			return fault.under(fmt.Sprintf("[%d]", count))
		}
	}
	for ; count < list.Len(); count++ {
		list.Index(count).Set(zero)
	}
	return nil
}

// readCustom lets a type read itself. Its maps are emptied first, because an unmarshaler usually adds to them.
func readCustom(text []byte, value reflect.Value) *FieldError {
	if value.Type() == rawJSONType && string(text) == "null" {
		value.SetBytes(nil)
		return nil
	}
	emptyMap(value)
	for _, field := range stateLayoutOf(value.Type()).fields {
		emptyMap(field.in(value))
	}
	if reader, ok := value.Addr().Interface().(json.Unmarshaler); ok {
		return faultOf(reader.UnmarshalJSON(text))
	}
	if reader, ok := value.Addr().Interface().(encoding.TextUnmarshaler); ok && text[0] == '"' {
		return faultOf(reader.UnmarshalText([]byte(unquoteJSON(text))))
	}
	return faultOf(json.Unmarshal(text, value.Addr().Interface()))
}

func emptyMap(value reflect.Value) {
	if value.Kind() == reflect.Map && value.Len() > 0 {
		value.Set(reflect.MakeMap(value.Type()))
	}
}

// readLeaf reads the common scalars itself, which is faster than json.Unmarshal.
func readLeaf(text []byte, value reflect.Value) *FieldError {
	switch kind := value.Kind(); {
	case kind == reflect.String && text[0] == '"' && value.Type() != jsonNumberType:
		value.SetString(unquoteJSON(text))
		return nil
	case kind == reflect.Bool && (text[0] == 't' || text[0] == 'f'):
		value.SetBool(text[0] == 't')
		return nil
	case value.Type() == reflect.TypeOf([]byte{}) && text[0] == '"':
		data, err := base64.StdEncoding.DecodeString(unquoteJSON(text))
		value.SetBytes(data)
		return faultOf(err)
	case kind == reflect.Float64:
		if number, err := strconv.ParseFloat(string(text), 64); err == nil {
			value.SetFloat(number)
			return nil
		}
	case (value.CanInt() || value.CanUint()) && setInteger(value, string(text)):
		return nil
	}
	return faultOf(json.Unmarshal(text, value.Addr().Interface()))
}

func setInteger(value reflect.Value, digits string) bool {
	if value.CanInt() {
		number, err := strconv.ParseInt(digits, 10, value.Type().Bits())
		if err == nil {
			value.SetInt(number)
		}
		return err == nil
	}
	if value.CanUint() {
		number, err := strconv.ParseUint(digits, 10, value.Type().Bits())
		if err == nil {
			value.SetUint(number)
		}
		return err == nil
	}
	return false
}

func faultOf(err error) *FieldError {
	if err == nil {
		return nil
	}
	return &FieldError{Fault: err.Error()}
}
