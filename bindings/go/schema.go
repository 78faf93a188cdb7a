//go:build cgo

package aspen

import (
	"bytes"
	"encoding"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"reflect"
	"regexp"
	"sort"
	"strconv"
	"strings"
	"time"
)

// A FieldError is the cause of an ErrBadRequest for a value that does not have the declared type, and of an
// ErrInvalidArgument for one that cannot be encoded. Get it with errors.As.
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

func (e *FieldError) asError(code Code, prefix string) *Error {
	e.Field = fmt.Sprintf("%.200s", strings.TrimPrefix(e.Field, "."))
	err := localError(code, prefix+e.Error())
	err.cause = e
	return err
}

func (e *FieldError) badRequest() error { return e.asError(ErrBadRequest, "") }

// decodeTyped is json.Unmarshal with the rules that all languages share (docs/concepts/payloads.md): a field is
// required unless it is a pointer, an interface or tagged omitempty, and an error has the field's whole path.
func decodeTyped[T any](data []byte) (T, error) {
	var value, zero T
	if fault := decodeInto(data, &value); fault != nil {
		return zero, fault.badRequest()
	}
	return value, nil
}

func decodeInto(data []byte, into any) *FieldError {
	if _, untyped := into.(*any); untyped {
		return asFieldError(unmarshalExact(data, into, true))
	}
	if _, fault := scanJSON(data, math.MaxInt); fault != nil {
		return fault
	}
	data, fault := conformMessages(data, into)
	if fault != nil {
		return fault
	}
	var plain any
	parser := json.NewDecoder(bytes.NewReader(data))
	parser.UseNumber()
	err := parser.Decode(&plain)
	if _, rest := parser.Token(); err != nil || rest != io.EOF {
		return &FieldError{Fault: notValidJSON}
	}
	if plain, fault = conform(plain, reflect.TypeOf(into).Elem()); fault != nil {
		return fault
	}
	return unmarshalPlain(plain, into)
}

func unmarshalPlain(plain, into any) *FieldError {
	text, err := json.Marshal(plain)
	if err == nil {
		err = unmarshalExact(text, into, true)
	}
	return asFieldError(err)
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
	case *time.Time:
		return plain, conformInstant(plain)
	case json.Unmarshaler, *json.Number:
		return plain, unmarshalPlain(plain, target.Interface())
	case encoding.TextUnmarshaler:
		if fault := expectKind("a string", plain); fault != nil && (plain != nil || declared.Kind() != reflect.Slice) {
			return nil, fault
		}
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
		return plain, conformFloat(plain, declared.Bits())
	case target.Elem().CanInt() || target.Elem().CanUint():
		return conformInteger(plain, target.Interface())
	case kind == reflect.Slice && declared.Elem().Kind() == reflect.Uint8:
		if !isBase64(plain) {
			return nil, expectKind("base64 text", plain)
		}
	case kind == reflect.Slice || kind == reflect.Array:
		if items, isList := plain.([]any); isList && kind == reflect.Array && len(items) != declared.Len() {
			return nil, &FieldError{Fault: fmt.Sprintf("expected %d items, got %d", declared.Len(), len(items))}
		}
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

var instantForm = regexp.MustCompile(`^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,9})?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$`)

// conformInstant is stricter than time.Parse, which drops digits beyond nanoseconds.
func conformInstant(plain any) *FieldError {
	text, _ := plain.(string)
	if instant, err := time.Parse(time.RFC3339, text); err != nil || instant.Year() == 0 || !instantForm.MatchString(text) {
		return expectKind("an RFC 3339 instant", plain)
	}
	return nil
}

func conformFloat(plain any, bits int) *FieldError {
	number, isNumber := plain.(json.Number)
	text := string(number)
	if !isNumber {
		return expectKind("a number", plain)
	}
	if len(text) > exactDigitsMax && !strings.ContainsAny(text, ".eE") && !fitsFloat(text) {
		return &FieldError{Fault: inexactFloat}
	}
	if bits == 32 {
		if _, err := strconv.ParseFloat(text, bits); err != nil {
			return &FieldError{Fault: "out of range"}
		}
	}
	return nil
}

func conformInteger(plain, target any) (any, *FieldError) {
	number, _ := plain.(json.Number)
	rounded, err := number.Float64()
	if err != nil || rounded != math.Trunc(rounded) {
		return nil, expectKind("an integer", plain)
	}
	if rounded == 0 {
		number = "0" // not -0
	} else if strings.ContainsAny(string(number), ".eE") {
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
