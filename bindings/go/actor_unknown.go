//go:build cgo

package aspen

import (
	"bytes"
	"encoding/json"
	"log"
	"reflect"
)

// nestedFields keeps the stored fields of nested structs that only other code of the same version declares, as during
// a rolling deploy. A struct has no identity, so they stay at their place. In a list they stay with an equal item,
// or else with a similar one at the same index.
type nestedFields struct {
	names  map[string]bool
	stored any
	known  any // what this code would have saved before the call
	owner  string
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
	// Never an error: a right program may mean either a changed item or another one.
	if _, name := n.graft(n.stored, n.known, saved); name != "" && isFirstWarning(lossWarning{n.owner, declaredField{class, name}}) {
		log.Printf("aspen: %s: a changed item of a list may have lost the undeclared field %q, or a new item may have inherited it; "+
			"declare the field, or raise the kind's version to remove it", n.owner, name)
	}
	return json.Marshal(saved)
}

// graft adds the unknown fields to saved. It returns the name of one that it added, and of one whose place is in doubt.
func (n *nestedFields) graft(stored, known, saved any) (added, doubtful string) {
	if items, isList := stored.([]any); isList {
		before, _ := known.([]any)
		after, _ := saved.([]any)
		return n.graftItems(items, before, after)
	}
	members, _ := stored.(map[string]any)
	before, _ := known.(map[string]any)
	after, _ := saved.(map[string]any)
	if after == nil {
		return "", ""
	}
	for name, value := range members {
		if own, found := spellingIn(before, name); found {
			one, other := n.graft(value, before[own], after[own])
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

func (n *nestedFields) graftItems(stored, before, after []any) (added, doubtful string) {
	unmatched := map[string][]int{}
	for i := 0; i < len(before) && i < len(stored); i++ {
		text := treeText(before[i])
		unmatched[text] = append(unmatched[text], i)
	}
	changed := map[int]any{}
	for i, item := range after {
		text := treeText(item)
		places := unmatched[text]
		if len(places) == 0 {
			changed[i] = item
			continue
		}
		one, _ := n.graft(stored[places[0]], before[places[0]], item)
		added, unmatched[text] = statedOr(added, one), places[1:]
	}
	// Without a new item, which may be a changed one, the unmatched items were removed.
	if len(changed) == 0 {
		return added, ""
	}
	counts := map[itemTrait]int{}
	for _, item := range before {
		for trait := range traitsOf(item) {
			counts[trait]++
		}
	}
	for text, places := range unmatched {
		for _, i := range places {
			heir := changed[i]
			if !sharesUniqueTrait(before[i], heir, counts) {
				heir = jsonTree([]byte(text)) // only to learn what is dropped
			}
			one, other := n.graft(stored[i], before[i], heir)
			doubtful = statedOr(doubtful, statedOr(one, other))
		}
	}
	return added, doubtful
}

// An itemTrait is a member that could identify an item of a list.
type itemTrait struct {
	name  string
	value any
}

func traitsOf(item any) map[itemTrait]bool {
	members, _ := item.(map[string]any)
	traits := map[itemTrait]bool{}
	for name, value := range members {
		switch value.(type) {
		case string, json.Number:
			if value != "" && value != json.Number("0") {
				traits[itemTrait{name, value}] = true
			}
		}
	}
	return traits
}

func sharesUniqueTrait(before, after any, counts map[itemTrait]int) bool {
	kept := traitsOf(after)
	for trait := range traitsOf(before) {
		if kept[trait] && counts[trait] == 1 {
			return true
		}
	}
	return false
}
