//go:build cgo

package aspen

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
)

// An actorClass makes the objects of one kind, each with its own copy of the defaults.
type actorClass struct {
	create    func() any
	shared    sharedFields
	singleton bool // create always returns the same pointer
	locked    lockedDefaults
	losses    lossCheck
}

// An actorState is the object of one call, and what is needed to save it.
type actorState struct {
	actor    reflect.Value // a pointer
	defaults reflect.Value // a copy from before the state was loaded
	stored   storedFields
	class    *actorClass
	bytes    int    // of the loaded state
	restored []byte // the loaded state of an ActorFormat
	nested   *nestedFields
}

// newActorClass reports a type of which no call could be stored as it is.
func newActorClass(create func() any, losses lossCheck) (*actorClass, error) {
	class := &actorClass{create: create, shared: sharedFields{}, locked: lockedDefaults{}, losses: losses}
	first, second := reflect.ValueOf(create()), reflect.ValueOf(create())
	if _, custom := first.Interface().(ActorFormat); custom {
		return class, nil
	}
	class.singleton = class.shared.find(first, second, sharingDepthMax)
	fault := checkDeclaration(first.Type(), losses.onlyDeclared, map[reflect.Type]bool{})
	if fault == nil {
		fault = class.check(first, second, declaredField{}, &losses, sharingDepthMax)
	}
	if fault != nil {
		return nil, class.withRemedy(fault).asError(ErrInvalidArgument, fmt.Sprintf("cannot store %s: ", first.Type()))
	}
	losses.warn()
	return class, nil
}

// check looks at the stored fields of two new objects.
func (c *actorClass) check(a, b reflect.Value, at declaredField, losses *lossCheck, depthLeft int) *FieldError {
	if !a.IsValid() || !b.IsValid() || a.Type() != b.Type() || depthLeft == 0 {
		return nil
	}
	switch layout := stateLayoutOf(a.Type()); a.Kind() {
	case reflect.Pointer, reflect.Interface:
		if isSameReference(a, b) && holdsLock(a.Type().Elem()) && len(stateLayoutOf(a.Type().Elem()).fields) > 0 {
			fault := "all actors would share it, and its lock cannot be copied; make a new one for each, "
			c.locked[a.Interface()] = true
			return losses.note(at, &FieldError{Fault: fault + tagItRemedy})
		}
		return c.check(a.Elem(), b.Elem(), at, losses, depthLeft-1)
	case reflect.Func, reflect.Chan, reflect.Complex64, reflect.Complex128:
		if !layout.custom() {
			return losses.note(at, noJSONForm(a.Type()))
		}
	case reflect.Struct:
		for _, field := range layout.fields {
			if layout.custom() || !a.CanAddr() || field.omittable && isZeroOrAbsent(field.in(a)) {
				continue
			}
			if fault := c.check(field.in(a), field.in(b), declaredField{a.Type(), field.Name}, losses, depthLeft-1); fault != nil {
				return fault.under("." + field.name)
			}
		}
	}
	return nil
}

func holdsLock(declared reflect.Type) bool {
	for i := 0; declared.Kind() == reflect.Struct && i < declared.NumField(); i++ {
		if holdsLock(declared.Field(i).Type) {
			return true
		}
	}
	return declared.PkgPath() == "sync"
}

func (c *actorClass) newState() *actorState {
	state := &actorState{actor: reflect.ValueOf(c.create()), class: c}
	if _, custom := state.actor.Interface().(ActorFormat); custom {
		return state
	}
	if c.locked.has(state.actor) {
		state.defaults = state.actor.Elem()
		return state
	}
	if c.singleton {
		declared := state.actor.Type()
		if stateLayoutOf(declared).dependency && stateLayoutOf(declared.Elem()).opaque() {
			return state // a service, which has no state
		}
		state.actor = addressable(state.actor.Elem()).Addr()
	}
	(&defaultsCopier{shared: c.shared, locked: c.locked, root: state.actor}).detachRoot(state.actor.Elem(), c.singleton)
	state.defaults = addressable(state.actor.Elem())
	copier := defaultsCopier{shared: c.shared, locked: c.locked, root: state.actor, unstored: true}
	copier.detachRoot(state.defaults, c.singleton)
	return state
}

// load reads a stored state. With keepUnknown, save also writes the fields that only other code knows.
func (s *actorState) load(data []byte, keepUnknown bool) error {
	if format, ok := s.actor.Interface().(ActorFormat); ok {
		s.restored = data
		return format.Restore(data)
	}
	if !json.Valid(data) {
		return &FieldError{Fault: notValidJSON}
	}
	var fault *FieldError
	s.bytes = len(data)
	reader, value := &stateReader{jsonCursor: jsonCursor{data: data}, locked: s.class.locked}, s.actor.Elem()
	layout := stateLayoutOf(value.Type())
	if value.Kind() == reflect.Struct && !layout.readsItself && reader.peek() == '{' {
		s.stored.present = make([]bool, len(layout.fields))
		fault = reader.readStruct(value, layout, &s.stored)
		for i, field := range layout.fields {
			if !s.stored.present[i] && field.omittable && len(field.Index) == 1 && !s.class.losses.onlyDeclared {
				emptyMap(field.in(value)) // earlier releases leave out a map whose defaults were all deleted
			}
		}
	} else {
		fault = reader.read(value)
	}
	if fault != nil {
		return withPath(fault)
	}
	if !keepUnknown {
		s.stored.unknown = nil
	} else if layout.custom() {
		s.stored.unknown = unknownToMarshaler(s.actor.Interface(), data)
	} else if reader.unknown != nil {
		if known, err := s.saveKnown(); err == nil { // otherwise the call's own save reports it
			s.nested = &nestedFields{reader.unknown, jsonTree(data), jsonTree(known), s.class.losses.owner,
				s.class.losses.onlyDeclared}
		}
	}
	return nil
}

// unknownToMarshaler returns the stored fields that an actor with its own marshaler does not write again.
func unknownToMarshaler(actor any, data []byte) map[string]json.RawMessage {
	var stored, known map[string]json.RawMessage
	loaded, err := json.Marshal(actor)
	if err != nil || string(loaded) == string(data) ||
		json.Unmarshal(data, &stored) != nil || json.Unmarshal(loaded, &known) != nil {
		return nil
	}
	for name := range known {
		delete(stored, name)
	}
	return stored
}

func (s *actorState) snapshot(format ActorFormat) ([]byte, error) {
	state, err := format.Snapshot()
	if err != nil || s.restored != nil && bytes.Equal(state, s.restored) {
		return state, err
	}
	if other, ok := s.class.create().(ActorFormat); ok {
		if err = other.Restore(append(state[:0:0], state...)); err != nil {
			return nil, fmt.Errorf("its state would not load again; Restore failed: %w", err)
		}
	}
	return state, nil
}

func (s *actorState) save() ([]byte, error) {
	state, err := s.saveKnown()
	if err != nil || s.nested == nil {
		return state, err
	}
	return s.nested.addTo(state, s.actor.Type().Elem())
}

func (s *actorState) saveKnown() ([]byte, error) {
	if format, ok := s.actor.Interface().(ActorFormat); ok {
		return s.snapshot(format)
	}
	writer := s.newWriter()
	fault := s.write(&writer)
	if fault == nil {
		fault = s.checkAliases(&writer)
	}
	if fault != nil && (writer.lose(fault) != nil || !s.writePlainly(&writer)) {
		return nil, fmt.Errorf("cannot store the state: %w", withPath(s.class.withRemedy(fault)))
	}
	writer.losses.warn()
	if len(s.stored.unknown) == 0 {
		return writer.out, nil
	}
	var all map[string]json.RawMessage
	if err := json.Unmarshal(writer.out, &all); err != nil || all == nil {
		return writer.out, err
	}
	for name, text := range s.stored.unknown {
		if _, written := all[name]; !written {
			all[name] = text
		}
	}
	return json.Marshal(all)
}

func (s *actorState) newWriter() stateWriter {
	copier := defaultsCopier{shared: s.class.shared, root: s.actor}
	return stateWriter{out: make([]byte, 0, s.bytes+256), losses: s.class.losses, copier: copier}
}

func (s *actorState) write(w *stateWriter) *FieldError {
	switch value, layout := s.actor.Elem(), stateLayoutOf(s.actor.Type().Elem()); {
	case !s.defaults.IsValid():
		w.out = append(w.out, "{}"...)
		return nil
	case value.Kind() == reflect.Struct && !layout.custom():
		w.depth++
		w.noteSpan(s.actor) // a field may point to another field
		return w.writeStruct(value, s.defaults, layout, s.wantedFields(layout))
	case layout.custom():
		if fault := w.marshal(s.actor.Interface()); fault != nil {
			return fault
		}
		return s.checkCustom(w, layout)
	default:
		return w.write(value, s.defaults)
	}
}

// writePlainly replaces the output of a writer that has failed with that of encoding/json, and reports whether it loads.
// It is not for declared state, because encoding/json writes transient fields and drops undeclared ones.
func (s *actorState) writePlainly(w *stateWriter) bool {
	w.out = w.out[:0]
	return !s.class.losses.onlyDeclared && w.marshal(s.actor.Interface()) == nil && s.class.newState().load(w.out, false) == nil
}

// checkCustom loads what an actor's own marshaler wrote. An unexported field is lost if it is back at its default.
func (s *actorState) checkCustom(w *stateWriter, layout *stateLayout) *FieldError {
	value, loaded := s.actor.Elem(), s.class.newState().actor.Elem()
	if fault := w.checkReload(value, w.out, loaded); fault != nil {
		return fault
	}
	unstored := layout.unstored
	if w.losses.onlyDeclared {
		unstored = layout.undeclared
	}
	for _, field := range unstored {
		if field.differs(value, loaded) && !field.differs(loaded, s.defaults) && !isProtobuf(value.Type()) {
			loss := &FieldError{"." + field.Name, "the marshaler leaves it out, so its value would be lost; write it, " + tagItRemedy}
			if fault := w.losses.note(declaredField{value.Type(), field.Name}, loss); fault != nil {
				return fault
			}
		}
	}
	return nil
}

// wantedFields are written even if they are zero, because another host may have another default. A field that the
// stored state lacks is not, so that a call that changes nothing writes nothing.
func (s *actorState) wantedFields(layout *stateLayout) []bool {
	if s.stored.present != nil {
		return s.stored.present
	}
	all := make([]bool, len(layout.fields))
	for i := range all {
		all[i] = true
	}
	return all
}

func withPath(fault *FieldError) error {
	fault.Field = strings.TrimPrefix(fault.Field, ".")
	return fault
}
