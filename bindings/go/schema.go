//go:build cgo

package aspen

import (
	"bytes"
	"encoding"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"sort"
	"strconv"
	"strings"
)

// A FieldError is the cause of an ErrBadRequest for a value that does not have the declared type. Get it with
// errors.As.
type FieldError struct {
	Field string // the path, such as "items[2].price"; empty for the whole value
	Fault string
}

func (e *FieldError) Error() string {
	if e.Field == "" {
		return "the value: " + e.Fault
	}
	return fmt.Sprintf("field %.200q: %s", e.Field, e.Fault)
}

func (e *FieldError) under(step string) *FieldError {
	e.Field = step + e.Field
	return e
}

func (e *FieldError) badRequest() error {
	e.Field = strings.TrimPrefix(e.Field, ".")
	err := localError(ErrBadRequest, e.Error())
	err.cause = e
	return err
}

// decodeTyped is json.Unmarshal with the rules that all languages share (docs/streams.md): a field is required unless
// it is a pointer, an interface or tagged omitempty, and an error has the field's whole path.
func decodeTyped[T any](data []byte) (T, error) {
	var value, zero T
	var plain any
	parser := json.NewDecoder(bytes.NewReader(data))
	parser.UseNumber()
	if err := parser.Decode(&plain); err != nil {
		return zero, (&FieldError{Fault: "not valid JSON"}).badRequest()
	}
	plain, fault := conform(plain, reflect.TypeOf(&value).Elem())
	if fault == nil {
		fault = unmarshalPlain(plain, &value)
	}
	if fault != nil {
		return zero, fault.badRequest()
	}
	return value, nil
}

func unmarshalPlain(plain, into any) *FieldError {
	text, err := json.Marshal(plain)
	if err == nil {
		err = json.Unmarshal(text, into)
	}
	if err != nil {
		return &FieldError{Fault: err.Error()}
	}
	return nil
}

func jsonKind(plain any) string {
	switch plain.(type) {
	case nil:
		return "null"
	case bool:
		return "a boolean"
	case json.Number:
		return "a number"
	case string:
		return "a string"
	case []any:
		return "a list"
	}
	return "an object"
}

func expectKind(wanted string, plain any) *FieldError {
	if jsonKind(plain) == wanted {
		return nil
	}
	return &FieldError{Fault: "expected " + wanted + ", got " + jsonKind(plain)}
}

// conform checks a parsed value, and returns it without unknown fields and with integers in plain digits.
func conform(plain any, declared reflect.Type) (any, *FieldError) {
	target := reflect.New(declared)
	switch target.Interface().(type) {
	case json.Unmarshaler, encoding.TextUnmarshaler, *json.Number:
		return plain, unmarshalPlain(plain, target.Interface())
	}
	switch kind := declared.Kind(); {
	case plain == nil && (kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map):
	case kind == reflect.Pointer:
		return conform(plain, declared.Elem())
	case kind == reflect.Bool:
		return plain, expectKind("a boolean", plain)
	case kind == reflect.String:
		return plain, expectKind("a string", plain)
	case target.Elem().CanFloat():
		return plain, expectKind("a number", plain)
	case target.Elem().CanInt() || target.Elem().CanUint():
		return conformInteger(plain, target.Interface())
	case kind == reflect.Slice && declared.Elem().Kind() == reflect.Uint8:
		if !isBase64(plain) {
			return nil, expectKind("base64 text", plain)
		}
	case kind == reflect.Slice || kind == reflect.Array:
		return plain, conformList(plain, declared.Elem())
	case kind == reflect.Map:
		return plain, conformMap(plain, declared.Elem())
	case kind == reflect.Struct:
		known := map[string]any{}
		return known, conformStruct(plain, declared, known)
	}
	return plain, nil
}

// isBase64 accepts only the canonical form, as the other languages do. The decoder ignores newlines and spare bits.
func isBase64(plain any) bool {
	text, isText := plain.(string)
	data, err := base64.StdEncoding.DecodeString(text)
	return isText && err == nil && base64.StdEncoding.EncodeToString(data) == text
}

func conformInteger(plain, target any) (any, *FieldError) {
	number, _ := plain.(json.Number)
	rounded, err := number.Float64()
	if err != nil || rounded != math.Trunc(rounded) {
		return nil, expectKind("an integer", plain)
	}
	if strings.ContainsAny(string(number), ".eE") {
		number = json.Number(strconv.FormatFloat(rounded, 'f', 0, 64))
	}
	if json.Unmarshal([]byte(number), target) != nil {
		return nil, &FieldError{Fault: "out of range"}
	}
	return number, nil
}

func conformList(plain any, item reflect.Type) (fault *FieldError) {
	items, _ := plain.([]any)
	for i := range items {
		if items[i], fault = conform(items[i], item); fault != nil {
			return fault.under(fmt.Sprintf("[%d]", i))
		}
	}
	return expectKind("a list", plain)
}

func conformMap(plain any, item reflect.Type) (fault *FieldError) {
	items, _ := plain.(map[string]any)
	keys := make([]string, 0, len(items))
	for key := range items {
		keys = append(keys, key)
	}
	sort.Strings(keys)
	for _, key := range keys {
		if items[key], fault = conform(items[key], item); fault != nil {
			return fault.under("." + key)
		}
	}
	return expectKind("an object", plain)
}

func conformStruct(plain any, declared reflect.Type, known map[string]any) *FieldError {
	given, _ := plain.(map[string]any)
	fault := expectKind("an object", plain)
	for i := 0; i < declared.NumField() && fault == nil; i++ {
		field := declared.Field(i)
		tag, kind := field.Tag.Get("json"), field.Type.Kind()
		switch {
		case field.Anonymous && tag == "" && kind == reflect.Struct:
			fault = conformStruct(plain, field.Type, known)
		case field.Anonymous && tag == "" && kind == reflect.Pointer: // optional as a whole: left to json.Unmarshal
			for key, item := range given {
				if _, checked := known[key]; !checked {
					known[key] = item
				}
			}
		case field.IsExported() && tag != "-":
			fault = conformField(given, field, known)
		}
	}
	return fault
}

func conformField(given map[string]any, field reflect.StructField, known map[string]any) (fault *FieldError) {
	name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
	if name == "" { // without a tag, the case does not matter
		name = field.Name
		for key := range given {
			if strings.EqualFold(key, name) && (given[name] == nil || key < name) {
				name = key
			}
		}
	}
	item, present := given[name]
	kind := field.Type.Kind()
	switch {
	case item == nil && (kind == reflect.Pointer || kind == reflect.Interface || strings.Contains(options, "omit")):
	case !present:
		fault = &FieldError{Fault: "missing"}
	case strings.Contains(options, "string"):
		known[name] = item
	default:
		known[name], fault = conform(item, field.Type)
	}
	if fault != nil {
		return fault.under("." + name)
	}
	return nil
}
