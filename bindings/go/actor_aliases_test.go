//go:build cgo

package aspen

import (
	"strings"
	"testing"
	"time"
)

type aliasLine struct{ Count int }

type aliasCart struct {
	Lines, Recent    []aliasLine
	Own              aliasLine
	Current, Last    *aliasLine
	Index            map[string]*aliasLine
	Extra            []any
	Created, Updated *time.Time
	Title, Label     *string
	Data, Copy       []byte
	Cache            *aliasLine `json:"-"`
}

func TestAliasInAStateIsReported(t *testing.T) {
	for places, change := range map[string]func(*aliasCart){
		"Current and Last":      func(c *aliasCart) { c.Current = &aliasLine{}; c.Last = c.Current },
		"Lines and Index.tea":   func(c *aliasCart) { c.Index = map[string]*aliasLine{"tea": &c.Lines[1]} },
		"Lines and Recent":      func(c *aliasCart) { c.Recent = c.Lines[2:] },
		"the actor and Current": func(c *aliasCart) { c.Current = &c.Own },
		"Extra[1] and Extra[2]": func(c *aliasCart) { row := map[string]any{}; c.Extra = []any{0, row, row, row} },
	} {
		change := change
		method := func(c *aliasCart) { c.Lines = make([]aliasLine, 3); change(c) }
		refusal := afterCallWith(lossCheck{refuses: true}, zeroOf[aliasCart], "", method)
		if !strings.Contains(refusal, places+" share memory") || !strings.Contains(refusal, "refer to it by a key") {
			t.Errorf("%s: got %s", places, refusal)
		}
		warned := warnedFields(func() {
			for call := 0; call < 2; call++ {
				wantEqual(t, afterCallWith(lossCheck{}, zeroOf[aliasCart], "", method)[:9], `{"Lines":`)
			}
		})
		wantEqual(t, len(warned), 1)
	}
}

func TestAliasThatLosesNothingIsStored(t *testing.T) {
	saved := afterCallWith(lossCheck{refuses: true}, zeroOf[aliasCart], "", func(c *aliasCart) {
		now, text, data, lines := time.Now(), "tea", []byte("tea"), make([]aliasLine, 4)
		c.Created, c.Updated, c.Title, c.Label, c.Data, c.Copy = &now, &now, &text, &text, data, data
		c.Lines, c.Recent, c.Cache = lines[:2], lines[2:], &lines[0]
	})
	wantEqual(t, saved[:9], `{"Lines":`)
}

func TestAliasThatALoadMakesAgainIsStored(t *testing.T) {
	type pair struct{ One, Other *aliasLine }
	create := func() *pair { line := &aliasLine{}; return &pair{line, line} }
	const stored = `{"One":{"Count":1},"Other":{"Count":1}}`
	saved := afterCallWith(lossCheck{refuses: true}, create, stored, func(p *pair) { p.One.Count++ })
	wantEqual(t, saved, `{"One":{"Count":2},"Other":{"Count":2}}`)
}
