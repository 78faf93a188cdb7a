//go:build cgo

package aspen

import (
	"fmt"
	"reflect"
)

// checkFoldState reports to losses what a checkpoint in JSON would change. Requires: state has no cycle.
func checkFoldState[S any](state S, losses lossCheck) error {
	value := reflect.ValueOf(&state).Elem()
	fault := losses.findLostField(value)
	if fault == nil {
		fault = losses.note(declaredField{}, findRetyped(value))
	}
	if fault != nil {
		return fault.asError(ErrInvalidArgument, "JSON would change the state: ")
	}
	losses.warn()
	return nil
}

// findRetyped finds a value in an interface that would come back with another type, as an int does.
func findRetyped(value reflect.Value) (fault *FieldError) {
	if !value.IsValid() || isScalar(value.Kind()) || convertsItself(value.Type()) {
		return nil
	}
	switch value.Kind() {
	case reflect.Interface:
		switch held := value.Interface(); held.(type) {
		case nil, bool, float64, string, []any, map[string]any:
			return findRetyped(value.Elem())
		default:
			return &FieldError{Fault: fmt.Sprintf("the %T in an interface would come back with another type; declare its type", held)}
		}
	case reflect.Pointer:
		return findRetyped(value.Elem())
	case reflect.Struct:
		for i := 0; i < value.NumField() && fault == nil; i++ {
			if field := value.Type().Field(i); field.IsExported() && field.Tag.Get("json") != "-" {
				fault = findRetyped(value.Field(i))
			}
		}
	case reflect.Slice, reflect.Array:
		for i := 0; i < value.Len() && fault == nil && mayLoseFields(value.Type()); i++ {
			fault = findRetyped(value.Index(i))
		}
	case reflect.Map:
		for entry := value.MapRange(); fault == nil && entry.Next() && mayLoseFields(value.Type()); {
			fault = findRetyped(entry.Value())
		}
	}
	return fault
}
