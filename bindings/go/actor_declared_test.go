//go:build cgo

package aspen

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand"
	"os"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"testing"
)

func afterDeclaredCall[T any](create func() *T, stored string, method func(*T)) string {
	return afterCallWith(newLossCheck("", "", "0.5"), create, stored, method)
}

func TestActorFieldsAreStoredTransientOrRefused(t *testing.T) {
	type cached struct {
		memo int `aspen:"transient"`
	}
	type fine struct {
		sync.Mutex `aspen:"transient"`
		cached
		Log   *log.Logger    `aspen:"transient"`
		Gifts map[string]int `json:",omitempty"`
	}
	create := func() *fine { return &fine{Log: log.Default(), Gifts: map[string]int{"tea": 1}} }
	wantEqual(t, afterDeclaredCall(create, `{"old":1}`, func(f *fine) { f.memo++ }), `{"Gifts":{"tea":1},"old":1}`)
	wantPart(t, afterCall(create, "", nil), "the defaults of 0.5")

	type skipping struct {
		Cache int `json:"-"`
	}
	for field, got := range map[string]string{
		"calls":      afterDeclaredCall(zeroOf[forgetful], "", nil),
		"Cache":      afterDeclaredCall(zeroOf[skipping], "", nil),
		"Mutex":      afterDeclaredCall(zeroOf[struct{ sync.Mutex }], "", nil),
		"Log":        afterDeclaredCall(zeroOf[struct{ Log *log.Logger }], "", nil),
		"Done":       afterDeclaredCall(zeroOf[struct{ Done chan int }], "", nil),
		"Items.note": afterDeclaredCall(zeroOf[struct{ Items []formItem }], "", nil),
	} {
		wantRefusal(t, got, field+`"`)
		wantPart(t, got, `aspen:"transient"`)
	}
	type untyped struct{ Count any }
	wantRefusal(t, afterDeclaredCall(zeroOf[untyped], "", func(u *untyped) { u.Count = 1 }), "Count")
}

func TestActorKeepsUnknownFieldsOfListItemsOrRefusesTheCall(t *testing.T) {
	type line struct{ ID int }
	type cart struct{ Lines []line }
	after := func(method func(*cart)) string {
		return afterDeclaredCall(zeroOf[cart], `{"Lines":[{"ID":1,"gift":true},{"ID":2}]}`, method)
	}
	wantEqual(t, after(func(c *cart) { c.Lines = append(c.Lines[:1], line{3}) }), `{"Lines":[{"ID":1,"gift":true},{"ID":3}]}`)
	wantEqual(t, after(func(c *cart) { c.Lines = nil }), `{"Lines":null}`)
	wantPart(t, after(func(c *cart) { c.Lines = c.Lines[1:] }), `the undeclared field "gift"`)
}

type countedLoads struct{ Loads int }

func (c *countedLoads) OnLoad(context.Context) error      { c.Loads++; return nil }
func (c *countedLoads) Read(context.Context) (int, error) { return c.Loads, nil }

func TestActorOnLoadIsAHookOnlyWithDeclaredState(t *testing.T) {
	host := func(release string) *Node {
		t.Setenv("ASPEN_DEFAULTS", release)
		node := embedded(t)
		must(node.Actors().Register(background(t), "counted", func() any { return &countedLoads{} }))
		return node
	}
	ctx, old, declared := background(t), host("0.4"), host("0.5")
	must(old.Actors().Call(ctx, "counted", "a", "on_load"))
	wantEqual(t, must(CallActor[int](ctx, old, "counted", "a", "read")), 1)
	wantFailure(t, errorOf(declared.Actors().Call(ctx, "counted", "a", "on_load")), ErrRemote, "no method")
	wantFailure(t, errorOf(declared.Actors().Call(ctx, "counted", "a", "read")), ErrRemote, `field "Loads": OnLoad has changed it`)
}

// A hookedActor holds a struct of a generated type. The struct's last field, Cache, describes the other fields.
type hookedActor struct {
	Data  any
	Loads int
	size  *int         `aspen:"transient"` // computed at its first use
	class *hookedClass `aspen:"transient"`
}

type hookedClass struct {
	madeClass
	countsLoads bool
	refusals    []string // the fields that may be refused in any call
}

func (a *hookedActor) OnLoad() {
	if a.refresh(); a.class.countsLoads {
		a.Loads++
	}
}

func (a *hookedActor) cache() reflect.Value {
	return reflect.ValueOf(a.Data).Elem().FieldByName("Cache")
}

func (a *hookedActor) refresh() {
	a.cache().SetString("")
	a.cache().SetString(describe(reflect.ValueOf(a.Data)))
	a.size = nil
}

func (a *hookedActor) cacheSize() int {
	if a.size == nil {
		a.size = pointerTo(a.cache().Len())
	}
	return *a.size
}

func (a *hookedActor) Change(ctx context.Context, change madeChange) (string, error) {
	before := fmt.Sprint(a.cache(), a.cacheSize())
	_, err := (&madeActor{Data: a.Data, forms: &a.class.madeClass}).Change(ctx, change)
	a.refresh()
	return fmt.Sprint(before, a.cache(), a.cacheSize(), a.Loads), err
}

func makeHookedClass(random *rand.Rand) (*hookedClass, func() *hookedActor) {
	class := &hookedClass{countsLoads: random.Intn(20) == 0}
	if class.countsLoads {
		class.refusals = append(class.refusals, "Loads")
	}
	var fields []reflect.StructField
	var picks []int
	for count := 1 + random.Intn(5); len(fields) < count; {
		form, name := fieldForms[random.Intn(len(fieldForms))], fmt.Sprint("Field", len(fields))
		if text := form.declared.String(); strings.Contains(text, "formItem") || strings.Contains(text, "formEmbeds") {
			if random.Intn(8) > 0 { // these have an unexported field
				continue
			}
			class.refusals = append(class.refusals, "Data."+name)
		}
		tag := []reflect.StructTag{"", `json:",omitempty"`, `json:",omitzero"`}[random.Intn(3)]
		fields = append(fields, reflect.StructField{Name: name, Type: form.declared, Tag: tag})
		class.fields, picks = append(class.fields, form), append(picks, random.Intn(90))
	}
	cache := reflect.StructField{Name: "Cache", Type: reflect.TypeOf(""), Tag: `aspen:"transient"`}
	if random.Intn(20) == 0 {
		cache.Tag, class.refusals = `json:"-"`, append(class.refusals, "Data.Cache")
	}
	return class, func() *hookedActor {
		data := reflect.New(reflect.StructOf(append(fields[:len(fields):len(fields)], cache)))
		for i, pick := range picks {
			if pick >= 30 {
				setToOneOf(data.Elem().Field(i), class.fields[i].values(), pick)
			}
		}
		return &hookedActor{Data: data.Interface(), class: class}
	}
}

// runHookedClass compares an actor with an object in memory, whose OnLoad has run once.
func runHookedClass(t *testing.T, node *Node, seed int) (kept int) {
	ctx, random, kind := background(t), rand.New(rand.NewSource(int64(seed))), fmt.Sprint("hooked", seed)
	class, create := makeHookedClass(random)
	defer must(node.Actors().Register(ctx, kind, func() any { return create() })).Close()
	model := create()
	model.OnLoad()
	for step := 0; step < callsPerClass; step++ {
		hows := strings.Fields("set set set zero zero edit edit edit read doubtful")
		change := madeChange{random.Intn(len(class.fields)), random.Intn(60), hows[random.Intn(len(hows))]}
		got, err := CallActor[string](ctx, node, kind, "ada", "change", change)
		if err == nil {
			if want := must(model.Change(ctx, change)); got != want {
				t.Fatalf("seed %d, %T: after %+v\n got %s\nwant %s", seed, model.Data, change, got, want)
			}
			kept++
			continue
		}
		names := func(field string) bool { return strings.Contains(err.Error(), `field "`+field) }
		isExpected := change.How == "doubtful" && names(fmt.Sprint("Data.Field", change.Field))
		for _, field := range class.refusals {
			isExpected = isExpected || names(field)
		}
		if !isExpected || !errors.Is(err, ErrRemote) {
			t.Fatalf("seed %d, %T: %+v: %v", seed, model.Data, change, err)
		}
	}
	return kept
}

func TestGeneratedActorsWithHooksBehaveAsInMemory(t *testing.T) {
	t.Setenv("ASPEN_DEFAULTS", "0.5")
	classes, node := 25, embedded(t)
	log.SetOutput(io.Discard) // a host logs each refusal
	defer log.SetOutput(os.Stderr)
	if given := os.Getenv("ASPEN_ACTOR_CLASSES"); given != "" {
		classes = must(strconv.Atoi(given))
	}
	kept, calls := 0, classes*callsPerClass
	for seed := 0; seed < classes; seed++ {
		kept += runHookedClass(t, node, seed)
	}
	t.Logf("%d classes: %d calls kept, %d refused", classes, kept, calls-kept)
	if kept == calls || 3*kept < 2*calls {
		t.Errorf("%d of %d calls kept", kept, calls)
	}
}
