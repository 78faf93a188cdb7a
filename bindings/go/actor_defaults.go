//go:build cgo

package aspen

import "reflect"

const sharingDepthMax = 12 // ends a cycle

// sharedFields are the fields in which all objects of a constructor refer to the same memory. A stored one holds a
// default, of which each actor needs its own copy. Any other holds something outside the actor, such as a cache.
// An entry that is false marks a pointer that the constructor allocates for each object.
type sharedFields map[fieldOfType]bool

type fieldOfType struct {
	record reflect.Type
	index  int
}

// lockedDefaults are stored pointers that all objects of a constructor go on sharing, because their struct has a lock.
type lockedDefaults map[any]bool

func (l lockedDefaults) has(pointer reflect.Value) bool { return len(l) > 0 && l[pointer.Interface()] }

// find compares two new objects, and reports whether a and b themselves share memory.
func (s sharedFields) find(a, b reflect.Value, depthLeft int) (shared bool) {
	if !a.IsValid() || !b.IsValid() || a.Type() != b.Type() || depthLeft == 0 {
		return false
	}
	if isSameReference(a, b) {
		return true
	}
	switch a.Kind() {
	case reflect.Pointer, reflect.Interface:
		return s.find(a.Elem(), b.Elem(), depthLeft-1)
	case reflect.Slice, reflect.Array:
		for i := 0; i < a.Len() && i < b.Len() && !shared; i++ {
			shared = s.find(a.Index(i), b.Index(i), depthLeft-1)
		}
	case reflect.Map:
		for entry := a.MapRange(); !shared && entry.Next(); {
			shared = s.find(entry.Value(), b.MapIndex(entry.Key()), depthLeft-1)
		}
	case reflect.Struct:
		for i := 0; i < a.NumField(); i++ {
			field := a.Type().Field(i)
			ignored := isLeftOut(field) || !isVisible(field) && stateLayoutOf(field.Type).dependency
			if ignored {
				continue
			}
			if at := (fieldOfType{a.Type(), i}); s.find(a.Field(i), b.Field(i), depthLeft-1) {
				s[at] = true
			} else if field.Type.Kind() == reflect.Pointer && a.Field(i).Pointer() != b.Field(i).Pointer() && !s[at] {
				s[at] = false
			}
		}
	}
	return shared
}

func isSameReference(a, b reflect.Value) bool {
	switch a.Kind() {
	case reflect.Pointer, reflect.Map:
		return !a.IsNil() && a.Pointer() == b.Pointer()
	case reflect.Slice:
		return a.Cap() > 0 && a.Pointer() == b.Pointer() && a.Len() == b.Len()
	}
	return false
}

// A defaultsCopier replaces what a value refers to with copies. It leaves dependencies as they are.
type defaultsCopier struct {
	shared   sharedFields
	locked   lockedDefaults
	unstored bool // also copy unexported data, to see later whether a method changed it
	copies   map[reference]reflect.Value
	root     reflect.Value // points to the actor; a pointer back to it stays
}

type reference struct {
	declared reflect.Type
	address  uintptr
}

// A copyPlace says where a value is.
type copyPlace struct {
	shared   bool // in one of the sharedFields
	own      bool // it is a pointer that the constructor allocates for each object
	hidden   bool // in an unexported field
	inCustom bool // in a type with its own marshaler, whose unexported fields are its state
}

// deepCopy returns a pointer to a copy of what pointer refers to.
func deepCopy(pointer any) any {
	copied := addressable(reflect.ValueOf(pointer).Elem())
	(&defaultsCopier{root: copied.Addr(), unstored: true}).detach(copied, copyPlace{})
	return copied.Addr().Interface()
}

func (c *defaultsCopier) detach(value reflect.Value, place copyPlace) {
	if isScalar(value.Kind()) || value.IsZero() || value.Type() == instantType {
		return
	}
	switch value.Kind() {
	case reflect.Interface:
		inner := addressable(value.Elem())
		c.detach(inner, place)
		value.Set(inner)
	case reflect.Pointer:
		if c.follows(value, place) && !c.reuse(value) {
			target := value.Elem()
			// The actor's own struct stays in place, because callbacks and unexported fields may refer to it.
			if c.unstored || place.shared || !place.own && !stateLayoutOf(value.Type()).dependency {
				target = addressable(target)
			}
			c.replace(value, target.Addr())
			place.own = false
			c.detach(target, place)
		}
	case reflect.Map:
		if entry := addressable(value).MapRange(); !c.reuse(value) {
			c.replace(value, reflect.MakeMapWithSize(value.Type(), value.Len()))
			for entry.Next() {
				item := addressable(entry.Value())
				c.detach(item, place)
				value.SetMapIndex(entry.Key(), item)
			}
		}
	case reflect.Slice:
		value.Set(reflect.AppendSlice(reflect.MakeSlice(value.Type(), 0, value.Cap()), value))
		fallthrough
	case reflect.Array:
		for i := 0; i < value.Len() && !isScalar(value.Type().Elem().Kind()); i++ {
			c.detach(value.Index(i), place)
		}
	case reflect.Struct:
		place.inCustom = place.inCustom || stateLayoutOf(value.Type()).custom()
		c.detachFields(value, place)
	}
}

func (c *defaultsCopier) detachFields(record reflect.Value, outer copyPlace) {
	for i := 0; i < record.NumField(); i++ {
		if value := record.Field(i); isScalar(value.Kind()) || value.IsZero() {
			continue
		}
		field, place := record.Type().Field(i), outer
		shared, compared := c.shared[fieldOfType{record.Type(), i}]
		place.shared, place.own = place.shared || shared, compared && !shared
		place.hidden = place.hidden || !isVisible(field)
		wanted := !place.hidden || !stateLayoutOf(field.Type).dependency && (place.inCustom || c.unstored && !place.shared)
		if wanted && !isLeftOut(field) {
			c.detach(exposed(record.Field(i)), place)
		}
	}
}

func (c *defaultsCopier) follows(pointer reflect.Value, place copyPlace) bool {
	dependency := stateLayoutOf(pointer.Type()).dependency
	switch {
	case pointer.Type() == c.root.Type() && isSameReference(pointer, c.root), c.locked.has(pointer):
		return false
	case place.hidden: // the address itself may have a meaning, as in netip.Addr
		return c.unstored && !dependency && !place.shared
	case stateLayoutOf(pointer.Type().Elem()).opaque():
		return !dependency && !place.shared
	}
	return true
}

func (c *defaultsCopier) reuse(value reflect.Value) bool {
	copied, found := c.copies[reference{value.Type(), value.Pointer()}]
	if found {
		value.Set(copied)
	}
	return found
}

func (c *defaultsCopier) replace(value, copied reflect.Value) {
	if c.copies == nil {
		c.copies = map[reference]reflect.Value{}
	}
	c.copies[reference{value.Type(), value.Pointer()}] = copied
	value.Set(copied)
}

// detachRoot is detach for the actor itself, whose unexported fields are never copied for the sake of a marshaler.
func (c *defaultsCopier) detachRoot(value reflect.Value, shared bool) {
	if value.Kind() == reflect.Struct {
		c.detachFields(value, copyPlace{shared: shared})
	} else {
		c.detach(value, copyPlace{shared: shared})
	}
}
