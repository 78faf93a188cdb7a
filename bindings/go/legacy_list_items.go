//go:build cgo

package aspen

import (
	"encoding/json"
	"log"
	"reflect"
)

// warnOfGuess is no error, because a right program may mean either a changed item or another one.
func (n *nestedFields) warnOfGuess(class reflect.Type, name string) {
	if isFirstWarning(lossWarning{n.owner, declaredField{class, name}}) {
		log.Printf("aspen: %s: a changed item of a list may have lost the undeclared field %q, or a new item may have inherited it; "+
			"declare the field, or raise the kind's version to remove it", n.owner, name)
	}
}

// mergeSimilarItems gives an item's unknown fields to an equal item, or else to a similar one at the same index.
func (n *nestedFields) mergeSimilarItems(stored, before, after []any) (added, doubtful string) {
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
		one, _ := n.merge(stored[places[0]], before[places[0]], item)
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
			one, other := n.merge(stored[i], before[i], heir)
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
