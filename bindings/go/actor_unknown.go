//go:build cgo

package aspen

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
)

// nestedFields keeps the stored fields of nested structs that only other code of the same version declares, as during
// a rolling deploy. A struct has no identity, so they stay at their place.
type nestedFields struct {
	names  map[string]bool
	stored any
	known  any // what this code would have saved before the call
	owner  string

	onlyDeclared bool
}

// Requires: valid JSON.
func jsonTree(data []byte) (tree any) {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	_ = decoder.Decode(&tree)
	return tree
}

func treeText(tree any) string {
	text, _ := json.Marshal(tree) // it came from JSON
	return string(text)
}

func (n *nestedFields) addTo(state []byte, class reflect.Type) ([]byte, error) {
	saved := jsonTree(state)
	_, doubtful := n.merge(n.stored, n.known, saved)
	if doubtful != "" && n.onlyDeclared {
		return nil, fmt.Errorf("cannot store the state: an item of a list has the undeclared field %q, and was changed, moved or removed; "+
			"declare the field, or raise the kind's version to remove it", doubtful)
	}
	if doubtful != "" {
		n.warnOfGuess(class, doubtful)
	}
	return json.Marshal(saved)
}

// merge adds the unknown fields to saved. It returns the name of one that it added, and of one whose place is in doubt.
func (n *nestedFields) merge(stored, known, saved any) (added, doubtful string) {
	if items, isList := stored.([]any); isList {
		before, _ := known.([]any)
		after, _ := saved.([]any)
		if n.onlyDeclared {
			return n.mergeItems(items, before, after)
		}
		return n.mergeSimilarItems(items, before, after)
	}
	members, _ := stored.(map[string]any)
	before, _ := known.(map[string]any)
	after, _ := saved.(map[string]any)
	if after == nil {
		return "", ""
	}
	for name, value := range members {
		if own, found := spellingIn(before, name); found {
			one, other := n.merge(value, before[own], after[own])
			added, doubtful = statedOr(added, one), statedOr(doubtful, other)
		} else if _, written := after[name]; !written && n.names[name] {
			after[name], added = value, name
		}
	}
	return added, doubtful
}

func spellingIn(members map[string]any, name string) (string, bool) {
	if _, found := members[name]; found {
		return name, true
	}
	for own := range members {
		if foldedName(own) == foldedName(name) {
			return own, true
		}
	}
	return "", false
}

// mergeItems keeps the unknown fields of each item that is unchanged at its index. Those of another are in doubt.
func (n *nestedFields) mergeItems(stored, before, after []any) (added, doubtful string) {
	for i := 0; i < len(stored) && i < len(before) && len(after) > 0; i++ {
		if i < len(after) && reflect.DeepEqual(before[i], after[i]) {
			one, _ := n.merge(stored[i], before[i], after[i])
			added = statedOr(added, one)
		} else if lost, _ := n.merge(stored[i], before[i], jsonTree([]byte(treeText(before[i])))); lost != "" {
			return added, lost
		}
	}
	return added, ""
}
