//go:build cgo

package aspen

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"sort"
	"strings"
)

// A span is the memory behind one stored pointer, slice or map. JSON stores a copy for each, so after a load a change
// through one of two spans that overlap would no longer show in the other.
type span struct {
	start, end uintptr
	offset     int // of its value in the JSON
	field      declaredField
}

// An alias is two spans that overlap, in the order of the JSON.
type alias struct{ first, second span }

// noteSpan is for a reference that is written next. Text, bytes and instants count as immutable.
func (w *stateWriter) noteSpan(value reflect.Value) {
	size := uintptr(1)
	switch target := value.Type().Elem(); value.Kind() {
	case reflect.Pointer:
		if size = target.Size(); target == instantType || target.Kind() == reflect.String || stateLayoutOf(target).opaque() {
			return
		}
	case reflect.Slice:
		size = target.Size() * uintptr(value.Len())
	}
	if size > 0 {
		w.spans = append(w.spans, span{value.Pointer(), value.Pointer() + size, len(w.out), w.field})
	}
}

type byAddress []span

func (s byAddress) Len() int      { return len(s) }
func (s byAddress) Swap(i, j int) { s[i], s[j] = s[j], s[i] }
func (s byAddress) Less(i, j int) bool {
	return s[i].start < s[j].start || s[i].start == s[j].start && s[i].offset < s[j].offset
}

// findAliases sorts spans, and returns their aliases in the order of the JSON.
func findAliases(spans []span) (found []alias) {
	if len(spans) < 2 {
		return nil
	}
	sort.Sort(byAddress(spans))
	furthest := spans[0]
	for _, next := range spans[1:] {
		if next.start < furthest.end && next.offset < furthest.offset {
			found = append(found, alias{next, furthest})
		} else if next.start < furthest.end {
			found = append(found, alias{furthest, next})
		}
		if next.end > furthest.end {
			furthest = next
		}
	}
	sort.Slice(found, func(i, j int) bool { return found[i].second.offset < found[j].second.offset })
	return found
}

// checkAliases reports the first alias of each field, unless a load makes it again.
func (s *actorState) checkAliases(w *stateWriter) *FieldError {
	if w.losses.isPartial {
		return nil
	}
	aliases := findAliases(w.spans)
	if len(aliases) == 0 {
		return nil
	}
	w.losses.hint = "" // release 0.3 stored an alias too
	restored, reported := s.class.restoredAliases(w.out), map[declaredField]bool{}
	for _, found := range aliases {
		field := found.second.field
		if reported[field] || restored[[2]int{found.first.offset, found.second.offset}] || w.losses.hasWarned(field) {
			continue
		}
		reported[field] = true
		const problem = "%s and %s share memory, and would load as two values; store it once and refer to it by a key, or store a copy"
		first, second := pathAt(w.out, found.first.offset), pathAt(w.out, found.second.offset)
		if fault := w.losses.note(field, &FieldError{second, fmt.Sprintf(problem, first, second)}); fault != nil {
			return fault
		}
	}
	return nil
}

// restoredAliases returns the offsets of the aliases that state has after a load. Only the constructor can make any,
// because a load reads through its pointers.
func (c *actorClass) restoredAliases(state []byte) map[[2]int]bool {
	next, restored := c.newState(), map[[2]int]bool{}
	aliases := func() []alias {
		writer := next.newWriter()
		_ = next.write(&writer) // the save has reported its faults
		return findAliases(writer.spans)
	}
	if len(aliases()) > 0 && next.load(state, false) == nil {
		for _, found := range aliases() {
			restored[[2]int{found.first.offset, found.second.offset}] = true
		}
	}
	return restored
}

// pathAt names the value that begins at an offset of valid JSON.
func pathAt(document []byte, offset int) string {
	path := ""
	for start := 0; start < offset; {
		members := json.NewDecoder(bytes.NewReader(document[start:]))
		bracket, _ := members.Token()
		for index := 0; ; index++ {
			step := fmt.Sprintf("[%d]", index)
			if bracket == json.Delim('{') {
				key, _ := members.Token()
				step = fmt.Sprint(".", key)
			}
			var member json.RawMessage
			if members.Decode(&member) != nil {
				return strings.TrimPrefix(path, ".")
			}
			if end := start + int(members.InputOffset()); offset < end {
				path, start = path+step, end-len(member)
				break
			}
		}
	}
	return statedOr(strings.TrimPrefix(path, "."), "the actor")
}
