//go:build cgo

package aspen

import (
	"encoding"
	"encoding/json"
	"reflect"
	"strings"
	"sync"
	"time"
	"unicode"
	"unsafe"
)

// A stateLayout is how a type is stored in an actor's state. Names and tags mean what they do in encoding/json.
type stateLayout struct {
	writesItself bool
	readsItself  bool
	dependency   bool // see isDependency

	fields   []stateField
	names    memberNames  // of fields
	unstored []stateField // unexported or shadowed, without json:"-", and no dependency
	embedded []stateField // the pointers through which fields are reached

	transient  []stateField
	undeclared []stateField // neither stored nor transient
}

type stateField struct {
	reflect.StructField        // with the whole path in Index
	name                string // in JSON
	key                 []byte // the name in quotes, and a colon
	tagged              bool   // the name is from a tag
	omittable           bool   // when it is zero
	quoted              bool   // has the option "string"
}

var (
	stateLayouts        sync.Map
	jsonUnmarshalerType = reflect.TypeOf((*json.Unmarshaler)(nil)).Elem()
	textUnmarshalerType = reflect.TypeOf((*encoding.TextUnmarshaler)(nil)).Elem()
	instantType         = reflect.TypeOf(time.Time{})
	rawJSONType         = reflect.TypeOf(json.RawMessage{})
	jsonNumberType      = reflect.TypeOf(json.Number(""))
)

func (l *stateLayout) custom() bool { return l.writesItself || l.readsItself }

// opaque is true for a struct of which nothing is stored.
func (l *stateLayout) opaque() bool { return l.names.exact != nil && len(l.fields) == 0 && !l.custom() }

func stateLayoutOf(declared reflect.Type) *stateLayout {
	if known, ok := stateLayouts.Load(declared); ok {
		return known.(*stateLayout)
	}
	pointer := reflect.PointerTo(declared)
	layout := &stateLayout{
		writesItself: layoutOf(declared).pointerMarshals,
		readsItself:  pointer.Implements(jsonUnmarshalerType) || pointer.Implements(textUnmarshalerType),
		dependency:   isDependency(declared, false, map[reflect.Type]bool{}),
	}
	if declared.Kind() == reflect.Struct {
		layout.names = newMemberNames()
		candidates := layout.collect(declared, nil, map[reflect.Type]bool{declared: true})
		for i, field := range candidates {
			if isShadowed(candidates, i) {
				layout.addUnstored(field.StructField)
				continue
			}
			layout.names.add(field.name, len(layout.fields))
			layout.fields = append(layout.fields, field)
		}
	}
	stateLayouts.Store(declared, layout)
	return layout
}

// collect returns the exported fields of a struct and of those that it embeds, and notes the other fields.
func (l *stateLayout) collect(record reflect.Type, path []int, outer map[reflect.Type]bool) (exported []stateField) {
	for i := 0; i < record.NumField(); i++ {
		field := record.Field(i)
		field.Index = append(path[:len(path):len(path)], i)
		switch inner := withoutPointer(field.Type); {
		case field.Name == "_":
		case isTransient(field):
			l.transient = append(l.transient, stateField{StructField: field})
		case isLeftOut(field):
			l.undeclared = append(l.undeclared, stateField{StructField: field})
		case !isVisible(field) || isFlattened(field) && outer[inner]:
			l.addUnstored(field)
		case isFlattened(field):
			outer[inner] = true
			unstored, undeclared := len(l.unstored), len(l.undeclared)
			promoted := l.collect(inner, field.Index, outer)
			delete(outer, inner)
			if len(promoted) == 0 { // such as a lock or a client, which is judged as a whole
				hasUndeclared := len(l.undeclared) > undeclared
				l.unstored, l.undeclared = l.unstored[:unstored], l.undeclared[:undeclared]
				if l.addUnstored(field); !hasUndeclared {
					l.undeclared = l.undeclared[:undeclared]
				}
			} else if inner != field.Type {
				l.embedded = append(l.embedded, stateField{StructField: field})
			}
			exported = append(exported, promoted...)
		default:
			exported = append(exported, newStateField(field))
		}
	}
	return exported
}

func (l *stateLayout) addUnstored(field reflect.StructField) {
	if field.Type.Size() > 0 {
		l.undeclared = append(l.undeclared, stateField{StructField: field})
	}
	if !isDependency(field.Type, false, map[reflect.Type]bool{}) {
		l.unstored = append(l.unstored, stateField{StructField: field})
	}
}

func newStateField(declared reflect.StructField) stateField {
	name, options, _ := strings.Cut(declared.Tag.Get("json"), ",")
	has := func(option string) bool { return strings.Contains(","+options+",", ","+option+",") }
	invalid := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("!#$%&()*+-./:;<=>?@[]^_{|}~ ", r)
	}
	field := stateField{StructField: declared, name: declared.Name}
	if name != "" && strings.IndexFunc(name, invalid) < 0 {
		field.name, field.tagged = name, true
	}
	kind := declared.Type.Kind()
	field.key = append(appendJSONText(nil, field.name), ':')
	field.omittable = has("omitzero") || has("omitempty") && kind != reflect.Struct && kind != reflect.Array
	field.quoted = has("string") && isScalar(withoutPointer(declared.Type).Kind())
	return field
}

// isShadowed reports whether another field has the same name, and at least as good a claim to it.
func isShadowed(fields []stateField, i int) bool {
	for j, other := range fields {
		deeper := len(fields[i].Index) - len(other.Index)
		if j != i && other.name == fields[i].name && (deeper > 0 || deeper == 0 && (other.tagged || !fields[i].tagged)) {
			return true
		}
	}
	return false
}

func isTransient(field reflect.StructField) bool { return field.Tag.Get("aspen") == "transient" }

func isLeftOut(field reflect.StructField) bool {
	return field.Tag.Get("json") == "-" || isTransient(field)
}

func isVisible(field reflect.StructField) bool {
	return field.IsExported() || field.Anonymous && withoutPointer(field.Type).Kind() == reflect.Struct
}

func withoutPointer(declared reflect.Type) reflect.Type {
	if declared.Kind() == reflect.Pointer {
		return declared.Elem()
	}
	return declared
}

// isDependency is true for locks, callbacks, channels and interfaces with methods, and for a pointer to a struct that
// has any of them, such as a client. Nobody expects those to be stored, and other goroutines may be using them.
func isDependency(declared reflect.Type, behindPointer bool, seen map[reflect.Type]bool) bool {
	if seen[declared] {
		return false
	}
	seen[declared] = true
	switch declared.Kind() {
	case reflect.Func, reflect.Chan, reflect.UnsafePointer:
		return true
	case reflect.Interface:
		return declared.NumMethod() > 0
	case reflect.Pointer:
		return isDependency(declared.Elem(), true, seen)
	case reflect.Slice, reflect.Array, reflect.Map:
		return isDependency(declared.Elem(), behindPointer, seen)
	case reflect.Struct:
		for i := 0; i < declared.NumField() && behindPointer; i++ {
			if isDependency(declared.Field(i).Type, true, seen) {
				return true
			}
		}
		return declared.PkgPath() == "sync" || behindPointer && isOfSync(declared)
	}
	return false
}

// in returns the field of record. It is invalid if record is, or if an embedded pointer on the way is nil.
func (f *stateField) in(record reflect.Value) reflect.Value {
	for _, i := range f.Index {
		if record = reflect.Indirect(record); !record.IsValid() {
			break
		}
		record = exposed(record.Field(i))
	}
	return record
}

// exposed lifts the restrictions of package reflect on an unexported field. Requires: its struct is addressable.
func exposed(field reflect.Value) reflect.Value {
	if field.CanInterface() {
		return field
	}
	return reflect.NewAt(field.Type(), unsafe.Pointer(field.UnsafeAddr())).Elem()
}

// addressable returns a shallow copy that can be set.
func addressable(value reflect.Value) reflect.Value {
	copied := reflect.New(value.Type()).Elem()
	copied.Set(value)
	return copied
}
