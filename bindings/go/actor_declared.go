//go:build cgo

package aspen

// With actor_state = "declared", each field of an actor is stored or transient. OnLoad rebuilds the transient ones.

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
)

const transientRemedy = `or tag the field with aspen:"transient" if it need not last`

// checkDeclaration applies checkTags to each struct that a value of the type stores.
func checkDeclaration(declared reflect.Type, onlyDeclared bool, seen map[reflect.Type]bool) *FieldError {
	if seen[declared] {
		return nil
	}
	seen[declared] = true
	layout := stateLayoutOf(declared)
	if fault := checkTags(declared, layout, onlyDeclared); fault != nil || layout.custom() {
		return fault
	}
	switch declared.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return checkDeclaration(declared.Elem(), onlyDeclared, seen)
	}
	for _, field := range layout.fields {
		if inner := withoutPointer(field.Type); onlyDeclared && isSealed(inner) {
			return &FieldError{"." + field.name, fmt.Sprintf("%s has no exported field; convert it, %s", inner, transientRemedy)}
		}
		if fault := checkDeclaration(field.Type, onlyDeclared, seen); fault != nil {
			return fault.under("." + field.name)
		}
	}
	return nil
}

// isSealed is true for a struct such as a lock or a client.
func isSealed(declared reflect.Type) bool {
	layout := stateLayoutOf(declared)
	return layout.opaque() && len(layout.undeclared) > 0 && !isProtobuf(declared)
}

// checkTags refuses a struct's first field that the defaults do not allow. A marshaler decides what its type stores.
func checkTags(record reflect.Type, layout *stateLayout, onlyDeclared bool) *FieldError {
	for _, field := range layout.transient {
		if !onlyDeclared {
			return &FieldError{"." + field.Name, `a transient field needs the defaults of 0.5; set Defaults to "0.5"`}
		}
		if layout.custom() && field.IsExported() && field.Tag.Get("json") != "-" {
			return &FieldError{"." + field.Name, `its type's marshaler may store it; also tag it with json:"-"`}
		}
	}
	if onlyDeclared && len(layout.undeclared) > 0 && !layout.custom() && !isProtobuf(record) {
		const fault = `it is unexported, shadowed or tagged json:"-", so it would not be stored; export it under its own name, `
		return &FieldError{"." + layout.undeclared[0].Name, fault + transientRemedy}
	}
	return nil
}

// withRemedy makes the fault name the tag that the class's defaults allow.
func (c *actorClass) withRemedy(fault *FieldError) *FieldError {
	if c.losses.onlyDeclared {
		fault.Fault = strings.Replace(fault.Fault, tagItRemedy, transientRemedy, 1)
	}
	return fault
}

// loadHookOf is nil if the actor has no OnLoad of a known form.
func loadHookOf(actor any) func(context.Context) error {
	switch hooked := actor.(type) {
	case interface{ OnLoad(context.Context) error }:
		return hooked.OnLoad
	case interface{ OnLoad() error }:
		return func(context.Context) error { return hooked.OnLoad() }
	case interface{ OnLoad() }:
		return func(context.Context) error { hooked.OnLoad(); return nil }
	}
	return nil
}

// runLoadHook calls OnLoad, and refuses a change of the stored fields.
func (s *actorState) runLoadHook(ctx context.Context) error {
	hook := loadHookOf(s.actor.Interface())
	if hook == nil || !s.class.losses.onlyDeclared {
		return nil
	}
	before, err := s.saveKnown()
	if err != nil {
		return err
	}
	if err := hook(ctx); err != nil {
		return fmt.Errorf("OnLoad failed: %w", err)
	}
	after, err := s.saveKnown()
	if err != nil || bytes.Equal(before, after) {
		return err
	}
	return &FieldError{changedField(before, after),
		"OnLoad has changed it, but a stored value always wins; set it in the constructor or in a method, " + transientRemedy}
}

// changedField names a member in which two JSON objects differ. It is empty for other states.
func changedField(before, after []byte) (first string) {
	var old, changed map[string]json.RawMessage
	_, _ = json.Unmarshal(before, &old), json.Unmarshal(after, &changed)
	for _, members := range []map[string]json.RawMessage{old, changed} {
		for name := range members {
			if !bytes.Equal(old[name], changed[name]) && (first == "" || name < first) {
				first = name
			}
		}
	}
	return first
}
