//go:build cgo

package aspen

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"unicode"
)

// Actors are objects with methods, whose state is stored after each call.
type Actors struct {
	node *Node
	key  *string
}

// Actors gives access to the network's actors.
func (n *Node) Actors() *Actors { return &Actors{node: n} }

// WithIdempotencyKey returns Actors whose calls carry the key. For a day after such a call has succeeded, the same call
// gets its result and does not run.
func (a *Actors) WithIdempotencyKey(key string) *Actors { return &Actors{node: a.node, key: &key} }

// ActorInfo describes a stored actor.
type ActorInfo struct {
	Name           string // KIND/ID, to which permissions and quotas apply
	Kind           string
	ID             string
	Host           string // the node that would run a call now, or empty
	Version        uint32 // of the code that saved the state
	StateBytes     uint64
	State          []byte // empty in a list, and for a ticket that has only admin
	Timers         []string
	OutputsPending uint64
}

func toActorInfo(i apiActorInfo) ActorInfo {
	return ActorInfo{i.name, i.kind, i.id, i.host, i.version, i.stateBytes, i.state, i.timers, i.outputsPending}
}

// Call calls a method and returns its result as JSON. The first call creates the actor, and a call that succeeds has
// changed the state exactly once. Pass a method's context on, so that a cycle of calls is detected.
//
// Errors: ErrRemote (the method failed, and changed nothing), ErrNotFound (a new actor's kind has no host),
// ErrLimitExceeded, ErrInvalidArgument (a cycle).
func (a *Actors) Call(ctx context.Context, kind, id, method string, args ...any) (Body, error) {
	params, err := encodeArguments(args)
	if err != nil {
		return Body{}, err
	}
	var key string
	if a.key != nil {
		if key = *a.key; key == "" {
			return Body{}, localError(ErrInvalidArgument, "the idempotency key is empty")
		}
	}
	caller := a.caller(ctx)
	op := Operation{Kind: OperationActorCall, Name: kind + "." + method}
	reply, err := sendFor(ctx, a.node, op, func(ctx context.Context, out outgoing) ([]byte, error) {
		return apiActorCall(asWaiter(ctx), a.node, kind, id, method, params, caller, out.headers, key)
	})
	if err == nil && len(reply) == 0 {
		reply = []byte("null")
	}
	return Body{Data: reply, JSON: true}, err
}

func (a *Actors) caller(ctx context.Context) uint64 {
	if running := CurrentActor(ctx); running != nil && running.host.node.storeHandle == a.node.storeHandle {
		return running.work
	}
	return 0
}

// CallActor is Actors.Call for a result of type R, which is checked as Decode does. The store is a *Store or a *Node.
func CallActor[R any](
	ctx context.Context, store interface{ Actors() *Actors }, kind, id, method string, args ...any,
) (result R, err error) {
	reply, err := store.Actors().Call(ctx, kind, id, method, args...)
	if err != nil {
		return result, err
	}
	value, err := decodeActorResult(reply.Data, reflect.TypeOf(&result).Elem())
	if err == nil {
		reflect.ValueOf(&result).Elem().Set(value)
	}
	return result, err
}

// Bind makes a typed proxy. It fills the fields of the struct that proxy points to with functions that call the actor:
//
//	var cart struct {
//		Add func(ctx context.Context, name string, count int) (int, error)
//	}
//	err := node.Actors().Bind("cart", "ada", &cart)
//
// The field AddItem calls the method "add_item", unless a tag such as `aspen:"addItem"` names another.
func (a *Actors) Bind(kind, id string, proxy any) error {
	pointer := reflect.ValueOf(proxy)
	if pointer.Kind() != reflect.Pointer || pointer.Elem().Kind() != reflect.Struct {
		return localError(ErrInvalidArgument, "Bind needs a pointer to a struct of functions")
	}
	for i := 0; i < pointer.Elem().NumField(); i++ {
		field := pointer.Elem().Type().Field(i)
		if !field.IsExported() || !isActorMethod(field.Type, 0) {
			return localError(ErrInvalidArgument, "the field "+field.Name+" must be exported, and "+actorMethodShape)
		}
		method := field.Tag.Get("aspen")
		if method == "" {
			method = snakeCase(field.Name)
		}
		pointer.Elem().Field(i).Set(a.stub(kind, id, method, field.Type))
	}
	return nil
}

func (a *Actors) stub(kind, id, method string, shape reflect.Type) reflect.Value {
	return reflect.MakeFunc(shape, func(in []reflect.Value) []reflect.Value {
		args := make([]any, len(in)-1)
		for i := range args {
			args[i] = in[i+1].Interface()
		}
		ctx, _ := in[0].Interface().(context.Context)
		reply, err := a.Call(ctx, kind, id, method, args...)
		var out []reflect.Value
		if shape.NumOut() == 2 {
			result := reflect.Zero(shape.Out(0))
			if err == nil {
				result, err = decodeActorResult(reply.Data, shape.Out(0))
			}
			out = append(out, result)
		}
		return append(out, reflect.ValueOf(&err).Elem())
	})
}

// Info reads a stored actor, which needs no host. Errors: ErrNotFound.
func (a *Actors) Info(ctx context.Context, kind, id string) (ActorInfo, error) {
	info, err := apiActorGet(ctx, a.node, kind, id)
	return toActorInfo(info), err
}

// Delete deletes an actor's state, timers, outputs and dead letters. A later call creates it again. Errors: ErrNotFound.
func (a *Actors) Delete(ctx context.Context, kind, id string) error {
	return apiActorDelete(ctx, a.node, kind, id, a.caller(ctx))
}

// List returns one page of the actors whose Name sorts after after; it is empty at the end. An empty kind means all.
func (a *Actors) List(ctx context.Context, kind, after string) ([]ActorInfo, error) {
	page, err := apiActorList(ctx, a.node, after, kind)
	infos := make([]ActorInfo, len(page))
	for i := range page {
		infos[i] = toActorInfo(page[i])
	}
	return infos, err
}

func encodeArguments(args []any) ([]byte, error) { return Encode(append([]any{}, args...)) }

func decodeValue(data []byte, as reflect.Type) (reflect.Value, error) {
	pointer := reflect.New(as)
	if fault := decodeInto(data, pointer.Interface()); fault != nil {
		return reflect.Zero(as), fault.badRequest()
	}
	return pointer.Elem(), nil
}

func decodeActorResult(data []byte, as reflect.Type) (reflect.Value, error) {
	value, err := decodeValue(data, as)
	var failed *Error
	if errors.As(err, &failed) {
		failed.Applied = AppliedMaybe // the method has run
		failed.nested = true
	}
	return value, err
}

func snakeCase(name string) string {
	var snake strings.Builder
	lower := false
	for _, r := range name {
		if unicode.IsUpper(r) && lower {
			snake.WriteByte('_')
		}
		lower = !unicode.IsUpper(r)
		snake.WriteRune(unicode.ToLower(r))
	}
	return snake.String()
}
