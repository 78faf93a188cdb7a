//go:build cgo

package aspen

import (
	"errors"
	"log"
	"math"
	"os"
	"regexp"
	"sort"
	"strings"
	"sync"
	"testing"
)

// warnedFields returns the field of each warning that run causes.
func warnedFields(run func()) (fields []string) {
	lossWarningsMu.Lock()
	lossWarnings = map[lossWarning]bool{}
	lossWarningsMu.Unlock()
	var logged strings.Builder
	log.SetOutput(&logged)
	run()
	log.SetOutput(os.Stderr)
	for _, match := range regexp.MustCompile(`: field (\S+): .*LossyValues`).FindAllStringSubmatch(logged.String(), -1) {
		fields = append(fields, match[1])
	}
	sort.Strings(fields)
	return fields
}

func TestLossyStateIsStoredWithOneWarningForEachField(t *testing.T) {
	type guests struct {
		Coupon string `json:",omitempty"`
		Lines  map[int]receiptLine
		Extra  []any
		Secret formMasked
		known  bool
	}
	create := func() *guests { return &guests{Coupon: "WELCOME"} }
	fill := func(g *guests) {
		*g = guests{"", map[int]receiptLine{1: {"a", 1}, 2: {"b", 2}}, []any{[]int{1}, []int{2}}, "ab", true}
	}
	const stored = `{"Coupon":"","Lines":{"1":{"Name":"a"},"2":{"Name":"b"}},"Extra":[[1],[2]],"Secret":"**"}`
	wantEqual(t, warnedFields(func() {
		wantEqual(t, afterCallWith(lossCheck{}, create, "", fill), stored)
		wantEqual(t, afterCallWith(lossCheck{}, create, stored, fill), stored)
	}), []string{"guests.Extra", "guests.Secret", "guests.known", "receiptLine.cents"})
}

func TestLossyStateThatCannotLoadIsAlwaysRefused(t *testing.T) {
	type state struct {
		Failure error
		Even    formEven
		Ratio   float64
		Any     any
		Next    *state
	}
	for field, change := range map[string]func(*state){
		"Failure": func(s *state) { s.Failure = errors.New("failed") },
		"Even":    func(s *state) { s.Even = 3 },
		"Ratio":   func(s *state) { s.Ratio = math.NaN() },
		"Any":     func(s *state) { s.Any = make(chan int) },
		"Next":    func(s *state) { s.Next = s },
	} {
		warned := warnedFields(func() { wantRefusal(t, afterCallWith(lossCheck{}, zeroOf[state], "", change), field) })
		wantEqual(t, len(warned), 0)
	}
}

// viewOnly cannot read what it writes. encoding/json does not call its marshaler for the values of a map.
type viewOnly struct{ Count int }

func (*viewOnly) MarshalText() ([]byte, error) { return []byte("view"), nil }

func TestLossyStateThatOnlyEncodingJSONCanWriteIsStored(t *testing.T) {
	type state struct{ Views map[string]viewOnly }
	const stored = `{"Views":{"a":{"Count":1}}}`
	wantEqual(t, warnedFields(func() {
		wantEqual(t, afterCallWith(lossCheck{}, zeroOf[state], stored, nil), stored)
	}), []string{"state.Views"})
}

func TestLossyDefaultWithALockStaysShared(t *testing.T) {
	type cache struct {
		sync.Mutex
		Items map[string]int
		uses  int
	}
	type state struct{ Cache *cache }
	only := &cache{Items: map[string]int{"a": 1}}
	create := func() *state { return &state{only} }
	wantEqual(t, warnedFields(func() {
		got := afterCallWith(lossCheck{}, create, `{"Cache":{"Items":{}}}`, func(s *state) { s.Cache.uses++ })
		wantEqual(t, got, `{"Cache":{"Items":{"a":1}}}`)
	}), []string{"state.Cache"})
	wantEqual(t, only.uses, 1)
	wantRefusal(t, afterCall(create, "", nil), "Cache")
}

func TestLossyStepValueIsRecordedWithOneWarning(t *testing.T) {
	c := newFlowCase(t)
	wantEqual(t, warnedFields(func() {
		c.wantResult(c.start(func(flow *Workflow) (any, error) {
			return Step(flow, "s", func() ([]receiptLine, error) { return []receiptLine{{"a", 1}, {"b", 2}}, nil }, nil)
		}), `[{"Name":"a"},{"Name":"b"}]`)
		c.wantResult(c.submit("flow"), `[{"Name":"a"},{"Name":"b"}]`)
	}), []string{"receiptLine.cents"})
}
