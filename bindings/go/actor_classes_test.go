//go:build cgo

package aspen

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"math"
	"math/big"
	"math/rand"
	"os"
	"reflect"
	"sort"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// A fieldForm is a way to declare a field.
type fieldForm struct {
	declared reflect.Type
	values   func() []any // that must be kept, also as the default
	doubtful []any        // that must be kept or refused
}

func formOf[T any](values func() []any, doubtful ...any) fieldForm {
	return fieldForm{reflect.TypeOf((*T)(nil)).Elem(), values, doubtful}
}

func pointerTo[T any](value T) *T { return &value }

type formItem struct {
	Name  string   `json:"name,omitempty"`
	Count int      `json:"item_count,omitempty"`
	Tags  []string `json:"tags,omitempty"`
	note  string
}

type FormBase struct {
	Level int            `json:"level,omitempty"`
	Marks map[string]int `json:"marks,omitempty"`
}

type formEmbeds struct {
	sync.Mutex
	*FormBase
	formItem
}

// formEven is constrained: it does not load an odd number.
type formEven int

func (e *formEven) UnmarshalJSON(data []byte) error {
	if err := json.Unmarshal(data, (*int)(e)); err != nil || *e%2 == 0 {
		return err
	}
	return errors.New("odd")
}

// formMasked does not write a text that it holds.
type formMasked string

func (m formMasked) MarshalText() ([]byte, error) { return []byte(strings.Repeat("*", len(m))), nil }

var fieldForms = []fieldForm{
	formOf[int](func() []any { return []any{7, -1, math.MaxInt64} }),
	formOf[bool](func() []any { return []any{true} }),
	formOf[string](func() []any { return []any{"WELCOME", "<é\n\"\\"} }, "\xff"),
	formOf[float64](func() []any { return []any{0.1, 1e300, 1e-9} }, math.NaN(), math.Inf(1)),
	formOf[*int](func() []any { return []any{pointerTo(0), pointerTo(5)} }),
	formOf[*[]int](func() []any { return []any{&[]int{}, &[]int{1}} }, new([]int)),
	formOf[[]byte](func() []any { return []any{[]byte{}, []byte{0, 255}} }),
	formOf[[2]int](func() []any { return []any{[2]int{1, 2}} }),
	formOf[[]string](func() []any { return []any{[]string{}, []string{"a", "b"}} }),
	formOf[map[string]int](func() []any { return []any{map[string]int{}, map[string]int{"a_b": 1, "aB": 2}} }),
	formOf[map[int][]int](func() []any { return []any{map[int][]int{-1: nil, 2: {}, 10: {1}}} }),
	formOf[formItem](func() []any { return []any{formItem{"a", 2, []string{"x"}, ""}} }, formItem{note: "n"}),
	formOf[*formItem](func() []any { return []any{&formItem{}, &formItem{Count: 2, Tags: []string{}}} }),
	formOf[[]formItem](func() []any {
		return []any{[]formItem{{Name: "a", Count: 1}, {Tags: []string{}}}, []formItem{{}}}
	}, []formItem{{note: "n"}}),
	formOf[map[string]*formItem](func() []any { return []any{map[string]*formItem{"a": {Count: 1}, "b": nil}} }),
	formOf[FormBase](func() []any { return []any{FormBase{3, map[string]int{"a": 1, "b": 2}}} }),
	formOf[*formEmbeds](func() []any {
		return []any{&formEmbeds{FormBase: &FormBase{}}, &formEmbeds{FormBase: &FormBase{Level: 1}, formItem: formItem{Count: 1}}}
	}),
	formOf[any](func() []any {
		return []any{"a", false, json.Number("1"), []any{}, map[string]any{"a": nil, "b": []any{true}}}
	}, formItem{}, []string{"a"}, []any(nil), make(chan int)),
	formOf[error](func() []any { return nil }, errors.New("failed")),
	formOf[time.Time](func() []any { return []any{time.Unix(1e9, 5).UTC()} }, time.Unix(1e12, 0).UTC()),
	formOf[*big.Int](func() []any { return []any{big.NewInt(3), new(big.Int).Lsh(big.NewInt(1), 99)} }),
	formOf[json.RawMessage](func() []any { return []any{json.RawMessage(`{"a":1}`)} }, json.RawMessage("{")),
	formOf[formEven](func() []any { return []any{formEven(2)} }, formEven(3)),
	formOf[formMasked](func() []any { return nil }, formMasked("secret")),
}

// A madeActor holds a struct of a generated type.
type madeActor struct {
	Data    any // points to the struct
	Calls   int `json:"calls,omitempty"`
	Scratch int `json:"-"`
	private []int
	lock    sync.Mutex
	forms   *madeClass
}

type madeClass struct {
	sync.Mutex // makes it a dependency
	fields     []fieldForm
}

// A madeChange is one change of one field.
type madeChange struct {
	Field, Pick int
	How         string
}

func (a *madeActor) Change(_ context.Context, change madeChange) (string, error) {
	a.lock.Lock()
	defer a.lock.Unlock()
	form, field := a.forms.fields[change.Field], reflect.ValueOf(a.Data).Elem().Field(change.Field)
	switch a.Scratch++; change.How {
	case "set":
		setToOneOf(field, form.values(), change.Pick)
	case "doubtful":
		setToOneOf(field, form.doubtful, change.Pick)
		if field.Type() == reflect.TypeOf(&formEmbeds{}) {
			field.Set(reflect.ValueOf(&formEmbeds{})) // may be kept and then edited, so it cannot be in the table
		}
	case "zero":
		setToOneOf(field, nil, 0)
	case "edit":
		editInPlace(field)
	case "private":
		a.private[0]++
	case "count":
		a.Calls = change.Pick % 2
	}
	return fmt.Sprint(describe(reflect.ValueOf(a.Data)), a.Calls, a.private), nil
}

func setToOneOf(field reflect.Value, values []any, pick int) {
	if field.Set(reflect.Zero(field.Type())); len(values) > 0 {
		field.Set(reflect.ValueOf(values[pick%len(values)]))
	}
}

// editInPlace deletes keys and items, and writes through pointers, which would change a shared default.
func editInPlace(value reflect.Value) {
	switch value.Kind() {
	case reflect.Pointer, reflect.Interface:
		editInPlace(value.Elem())
	case reflect.Int:
		value.SetInt(value.Int() ^ 2)
	case reflect.Map:
		if keys := sortedKeys(value); len(keys) > 0 {
			value.SetMapIndex(keys[0], reflect.Value{})
		}
	case reflect.Slice:
		if value.Len() > 0 && value.CanSet() && value.Type() != reflect.TypeOf(json.RawMessage{}) {
			reflect.Copy(value, value.Slice(1, value.Len()))
			value.SetLen(value.Len() - 1)
		}
	case reflect.Struct:
		for i := 0; i < value.NumField(); i++ {
			if value.Field(i).CanSet() {
				editInPlace(value.Field(i))
			}
		}
	}
}

func sortedKeys(table reflect.Value) []reflect.Value {
	keys := table.MapKeys()
	sort.Slice(keys, func(i, j int) bool { return fmt.Sprint(keys[i]) < fmt.Sprint(keys[j]) })
	return keys
}

// describe prints all that a method could observe, including types and nil against empty.
func describe(value reflect.Value) string {
	var parts []string
	switch kind := value.Kind(); {
	case !value.IsValid(), (kind == reflect.Map || kind == reflect.Slice) && value.IsNil():
		return "nil"
	case value.Type() == reflect.TypeOf(time.Time{}):
		return fmt.Sprint(value)
	case kind == reflect.Interface && !value.IsNil():
		parts = append(parts, value.Elem().Type().Name(), value.Elem().Kind().String(), describe(value.Elem()))
	case kind == reflect.Pointer || kind == reflect.Interface:
		return "&" + describe(value.Elem())
	case kind == reflect.Struct:
		for i := 0; i < value.NumField(); i++ {
			parts = append(parts, describe(value.Field(i)))
		}
	case kind == reflect.Slice:
		for i := 0; i < value.Len(); i++ {
			parts = append(parts, describe(value.Index(i)))
		}
	case kind == reflect.Map:
		for _, key := range sortedKeys(value) {
			parts = append(parts, fmt.Sprint(key, ":", describe(value.MapIndex(key))))
		}
	default:
		return strconv.Quote(fmt.Sprint(value))
	}
	return fmt.Sprint(parts)
}

// makeClass returns a constructor for the host, whose objects may share defaults, and one whose objects do not.
func makeClass(random *rand.Rand) (hosted, plain func() *madeActor) {
	class := &madeClass{}
	var fields []reflect.StructField
	var picks []int
	for i, count := 0, 1+random.Intn(5); i < count; i++ {
		form := fieldForms[random.Intn(len(fieldForms))]
		options := []string{"", ",omitempty", ",omitempty", ",omitzero", ",string"}[random.Intn(5)]
		if form.declared == reflect.TypeOf(formEven(0)) || form.declared == reflect.TypeOf(formMasked("")) {
			options = strings.TrimSuffix(options, ",string")
		}
		tag := reflect.StructTag(`json:"` + options + `"`)
		fields = append(fields, reflect.StructField{Name: fmt.Sprint("Field", i), Type: form.declared, Tag: tag})
		class.fields, picks = append(class.fields, form), append(picks, random.Intn(90))
	}
	plain = func() *madeActor {
		data := reflect.New(reflect.StructOf(fields))
		for i, pick := range picks {
			if pick >= 30 {
				setToOneOf(data.Elem().Field(i), class.fields[i].values(), pick)
			}
		}
		return &madeActor{Data: data.Interface(), Calls: picks[0] % 2, private: []int{1}, forms: class}
	}
	if random.Intn(2) == 0 {
		return plain, plain
	}
	defaults := reflect.ValueOf(plain().Data).Elem()
	return func() *madeActor {
		actor := plain()
		reflect.ValueOf(actor.Data).Elem().Set(defaults)
		return actor
	}, plain
}

const callsPerClass = 20

// runClass compares two actors with objects in memory. A host loads the state anew for each call.
func runClass(t *testing.T, node *Node, seed int) (kept, refused int) {
	ctx, random, kind := background(t), rand.New(rand.NewSource(int64(seed))), fmt.Sprint("made", seed)
	hosted, plain := makeClass(random)
	host, err := node.Actors().Register(ctx, kind, func() any { return hosted() }, ActorOptions{LossyValues: "refuse"})
	if err != nil { // only a shared default with a lock
		wantFailure(t, err, ErrInvalidArgument, "its lock cannot be copied")
		return 0, callsPerClass
	}
	defer host.Close()
	history := map[string][]madeChange{}
	for step := 0; step < callsPerClass; step++ {
		id := []string{"ada", "bob"}[random.Intn(2)]
		hows := strings.Fields("set set set zero zero zero edit edit edit read read count doubtful doubtful private")
		change := madeChange{random.Intn(len(plain().forms.fields)), random.Intn(60), hows[random.Intn(len(hows))]}
		got, err := CallActor[string](ctx, node, kind, id, "change", change)
		if err != nil {
			name := map[string]string{"doubtful": fmt.Sprint("Data.Field", change.Field), "private": "private"}[change.How]
			if name == "" || !errors.Is(err, ErrRemote) || !strings.Contains(err.Error(), `field "`+name) {
				t.Errorf("seed %d, %T: %+v after %+v: %v", seed, plain().Data, change, history[id], err)
				return kept, refused
			}
			refused++
			continue
		}
		history[id] = append(history[id], change)
		model, want := plain(), ""
		for _, past := range history[id] {
			want = must(model.Change(ctx, past))
		}
		again, err := CallActor[string](ctx, node, kind, id, "change", madeChange{How: "read"})
		if got != want || again != want {
			t.Errorf("seed %d, %T: after %+v\n got %s\nthen %s, %v\nwant %s", seed, model.Data, history[id], got, again, err, want)
			return kept, refused
		}
		if err := json.Unmarshal(must(node.Actors().Info(ctx, kind, id)).State, plain()); err != nil {
			t.Errorf("seed %d, %T: an earlier release cannot load the state: %v", seed, model.Data, err)
		}
		kept++
	}
	return kept, refused
}

func TestGeneratedActorsBehaveAsInMemory(t *testing.T) {
	classes, node := 50, embedded(t)
	log.SetOutput(io.Discard) // a host logs each refusal
	defer log.SetOutput(os.Stderr)
	if given := os.Getenv("ASPEN_ACTOR_CLASSES"); given != "" {
		classes = must(strconv.Atoi(given))
	}
	var kept, refused int
	for seed := 0; seed < classes; seed++ {
		k, r := runClass(t, node, seed)
		kept, refused = kept+k, refused+r
	}
	t.Logf("%d classes: %d calls kept, %d refused", classes, kept, refused)
	if refused == 0 || kept < 4*refused {
		t.Errorf("%d calls kept, %d refused", kept, refused)
	}
}
