//go:build cgo

package aspen

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"math/big"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"
)

// afterCall returns the state that a call leaves, or its error. An empty state stands for a new actor.
func afterCall[T any](create func() *T, stored string, method func(*T)) string {
	return afterCallWith(lossCheck{refuses: true}, create, stored, method)
}

func afterCallWith[T any](losses lossCheck, create func() *T, stored string, method func(*T)) string {
	class, err := newActorClass(func() any { return create() }, losses)
	if err != nil {
		return err.Error()
	}
	state := class.newState()
	if stored != "" {
		if err := state.load([]byte(stored), true); err != nil {
			return err.Error()
		}
	}
	if method != nil {
		method(state.actor.Interface().(*T))
	}
	saved, err := state.save()
	if err != nil {
		return err.Error()
	}
	return string(saved)
}

func zeroOf[T any]() *T { return new(T) }

func wantRefusal(t *testing.T, got, field string) {
	t.Helper()
	if !strings.Contains(got, "cannot store") || !strings.Contains(got, `field "`+field) {
		t.Errorf("got %.300s, want a refusal of %s", got, field)
	}
}

func TestActorFieldsMatchAcrossLanguages(t *testing.T) {
	type line struct{ UnitPrice int }
	type cart struct {
		ItemCount int
		Lines     map[string]line
	}
	for stored, want := range map[string]string{
		`{"item_count": 1, "lines": {"a_B": {"unit_price": 2}}}`: `{"ItemCount":1,"Lines":{"a_B":{"UnitPrice":2}}}`,
		`{"item_count":1,"ItemCount":2,"itemCount":3}`:           `{"ItemCount":2,"Lines":null}`,
		`{"itemCount":1,"other":[{"a":"]"}]}`:                    `{"ItemCount":1,"Lines":null,"other":[{"a":"]"}]}`,
	} {
		wantEqual(t, afterCall(zeroOf[cart], stored, nil), want)
	}
	type twins struct{ UserID, UserId int }
	wantEqual(t, afterCall(zeroOf[twins], `{"UserId":1,"user_id":2}`, nil), `{"UserID":0,"UserId":1,"user_id":2}`)
}

type twinMethods struct{}

func (*twinMethods) GetID(context.Context) (string, error) { return "GetID", nil }
func (*twinMethods) GetId(context.Context) (string, error) { return "GetId", nil }

func TestActorMethodsThatMatchNeedExactNames(t *testing.T) {
	ctx, node := background(t), embedded(t)
	must(node.Actors().Register(ctx, "twins", func() any { return &twinMethods{} }))
	for _, name := range []string{"GetID", "GetId"} {
		wantEqual(t, must(CallActor[string](ctx, node, "twins", "a", name)), name)
	}
	wantFailure(t, errorOf(node.Actors().Call(ctx, "twins", "a", "get_id")), ErrRemote, "no method")
}

func TestActorStatesOfEarlierReleasesMeanTheSame(t *testing.T) {
	type cart struct {
		Coupon string         `json:"coupon,omitempty"`
		Count  int            `json:"count,omitempty"`
		Gifts  map[string]int `json:"gifts,omitempty"`
	}
	create := func() *cart { return &cart{Coupon: "WELCOME", Gifts: map[string]int{"tea": 1}} }
	wantEqual(t, afterCall(create, `{}`, nil), `{"coupon":"WELCOME","gifts":{}}`)
	wantEqual(t, afterCall(zeroOf[cart], `{"count":1}`, nil), `{"count":1}`)
	// Another host may have another default.
	wantEqual(t, afterCall(zeroOf[cart], `{"count":1}`, func(c *cart) { c.Count = 0 }), `{"count":0}`)
}

func TestActorStateIsWhatEncodingJSONWrites(t *testing.T) {
	type record struct {
		FormBase
		Level   float32 `json:"level"`
		Quoted  *int64  `json:"quoted,string"`
		Escaped string  `json:"a<b"`
		Address net.IP
		Peers   map[netip.Addr]time.Duration
		Total   big.Int
		At      time.Time
		Any     any
	}
	fill := func(r *record) {
		r.Marks, r.Level, r.Quoted, r.Escaped = map[string]int{"b": 1, "<": 2}, 0.1, pointerTo[int64](5), "\u2028"
		r.Address, r.Peers = net.IP{127, 0, 0, 1}, map[netip.Addr]time.Duration{netip.MustParseAddr("::1"): 1}
		r.At, r.Any = time.Unix(1e9, 0), []any{1, 2.5, 1e30}
		r.Total.SetInt64(-4)
	}
	var want record
	fill(&want)
	text := string(must(json.Marshal(&want)))
	wantEqual(t, afterCall(zeroOf[record], "", fill), text)
	wantEqual(t, afterCall(zeroOf[record], text, nil), text)
}

func TestActorDependenciesKeepWorking(t *testing.T) {
	type helper struct{ owner any }
	type service struct {
		sync.Mutex
		Log     *log.Logger
		Total   int
		once    sync.Once
		lazy    *log.Logger
		cache   map[string]int
		started time.Time
		helper  *helper
		scratch []int `json:"-"`
	}
	logger, cache := log.New(&strings.Builder{}, "", 0), map[string]int{}
	create := func() *service {
		s := &service{Log: logger, cache: cache, started: time.Now()}
		s.helper = &helper{s}
		return s
	}
	got := afterCall(create, `{"Log":{},"Total":1}`, func(s *service) {
		s.Lock()
		defer s.Unlock()
		s.once.Do(func() { s.lazy = log.Default() })
		s.Log.Print(s.started, s.helper.owner == s, s.Log == logger)
		s.cache["calls"]++
		s.Total, s.scratch = s.Total+1, []int{1}
	})
	wantEqual(t, got, `{"Log":{},"Total":2}`)
	wantEqual(t, cache["calls"], 1)
	wantEqual(t, strings.HasSuffix(fmt.Sprint(logger.Writer()), "true true\n"), true)
}

func TestActorCallbackSeesTheLoadedStruct(t *testing.T) {
	type shop struct {
		Base  *FormBase
		raise func()
	}
	create := func() *shop {
		base := &FormBase{}
		return &shop{base, func() { base.Level++ }}
	}
	wantEqual(t, afterCall(create, `{"Base":{"level":1}}`, func(s *shop) { s.raise() }), `{"Base":{"level":2}}`)
}

// ownFormat stores items, and forgets visits.
type ownFormat struct {
	items  map[string]int
	visits int
}

func (f *ownFormat) MarshalJSON() ([]byte, error)    { return json.Marshal(f.items) }
func (f *ownFormat) UnmarshalJSON(data []byte) error { return json.Unmarshal(data, &f.items) }

func TestActorStateThatWouldBeLostIsRefused(t *testing.T) {
	type link struct{ Next *link }
	wantRefusal(t, afterCall(zeroOf[link], "", func(l *link) { l.Next = l }), "Next.Next")
	wantRefusal(t, afterCall(zeroOf[struct{ Done chan int }], "", nil), "Done")

	type private struct {
		seen map[string]any
		head *link
	}
	create := func() *private { return &private{map[string]any{"a": 1}, &link{}} }
	wantEqual(t, afterCall(create, "", nil), `{}`)
	wantRefusal(t, afterCall(create, "", func(p *private) { p.seen["a"] = 2 }), "seen")
	wantRefusal(t, afterCall(create, "", func(p *private) { p.head.Next = &link{} }), "head")

	own := func() *ownFormat { return &ownFormat{items: map[string]int{}} }
	wantEqual(t, afterCall(own, `{"a":1}`, func(f *ownFormat) { f.items["b"] = 2 }), `{"a":1,"b":2}`)
	wantRefusal(t, afterCall(own, `{"a":1}`, func(f *ownFormat) { f.visits++ }), "visits")
}

func TestActorsDoNotShareOneObject(t *testing.T) {
	only := &FormBase{Marks: map[string]int{}}
	got := afterCall(func() *FormBase { return only }, "", func(b *FormBase) { b.Level, b.Marks["a"] = 1, 1 })
	wantEqual(t, got, `{"level":1,"marks":{"a":1}}`)
	wantEqual(t, only.Level+len(only.Marks), 0)

	type locked struct {
		sync.Mutex
		Marks map[string]int
		Total *big.Int
	}
	type outer struct{ Inner *locked }
	total := big.NewInt(1)
	create := func() *outer { return &outer{&locked{Marks: only.Marks, Total: total}} }
	got = afterCall(create, "", func(o *outer) { o.Inner.Marks["a"] = int(o.Inner.Total.SetInt64(2).Int64()) })
	wantEqual(t, got, `{"Inner":{"Marks":{"a":2},"Total":2}}`)
	wantEqual(t, fmt.Sprint(only.Marks, total), "map[] 1")
}
