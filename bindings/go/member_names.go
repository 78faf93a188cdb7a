//go:build cgo

package aspen

import "strings"

// memberNames finds a method or a field by the rule that all languages share. An exact name wins. Otherwise underscores
// and the case of ASCII letters do not count, unless that leaves two members.
type memberNames struct{ exact, folded map[string]int }

const noMember = -1

func newMemberNames() memberNames { return memberNames{map[string]int{}, map[string]int{}} }

func (n memberNames) add(name string, member int) {
	n.exact[name] = member
	if other, taken := n.folded[foldedName(name)]; taken && other != member {
		member = noMember
	}
	n.folded[foldedName(name)] = member
}

func (n memberNames) find(name string) (member int, exact bool) {
	if member, found := n.exact[name]; found {
		return member, true
	}
	if member, found := n.folded[foldedName(name)]; found {
		return member, false
	}
	return noMember, false
}

func foldedName(name string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '_':
			return -1
		case r >= 'A' && r <= 'Z':
			return r - 'A' + 'a'
		}
		return r
	}, name)
}
