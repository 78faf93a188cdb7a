//go:build cgo

package aspen

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"sync/atomic"
	"time"
)

const actorMethodShape = "a function that takes a context.Context first and returns (result, error) or error"

// ActorOptions are optional in Actors.Register.
type ActorOptions struct {
	Version uint32 // of the state's format; a host does not run an actor that a higher one saved
	// Upgrade returns a state that an older version saved, in today's form.
	Upgrade func(state []byte, version uint32) ([]byte, error)
	// MethodTimeout fails a method that runs longer, and ends its context. The call changes nothing. 0: none.
	MethodTimeout time.Duration
	// MethodTimeouts replaces it for single methods.
	MethodTimeouts map[string]time.Duration
	// IdleExpiry deletes an actor that has had no calls for so long. 0: never.
	IdleExpiry time.Duration
	// LossyValues says what happens to a state that would not load as it is: "warn" or "refuse". Empty: as the defaults say.
	LossyValues string
	// RetryFor retries a one-way call that fails, until it is this old.
	RetryFor time.Duration
	// StrayCalls says which one-way calls and workflows' calls go to their receiver's partition: "route", "same_kind" or
	// "stay". Empty: as the defaults say.
	StrayCalls string

	partitions uint32
}

// An ActorFormat is an actor whose state is not the JSON of its exported fields. If it has OnLoad, equal states must
// have equal snapshots.
type ActorFormat interface {
	Snapshot() ([]byte, error)
	Restore(state []byte) error
}

// An ActorHost is this node's registration as a host of one kind.
type ActorHost struct {
	kind     string
	handle   *apiActorHost
	class    *actorClass
	options  ActorOptions
	methods  map[string]reflect.Method
	failures failureLog
	done     chan struct{}

	stateBytesMax uint64
}

// Register hosts kind until the registration or the node is closed; ctx applies only to announcing it.
//
// The function create returns a pointer to a new struct, for each call. Callers reach those of its exported methods
// that take a context.Context first and return (result, error) or error; AddItem also as "add_item" or "addItem". An
// error or a panic leaves the state as it was. So does a call whose state would not load at all. For a value that would
// change, see ActorOptions.LossyValues.
//
// With the defaults of 0.5, the state is the exported fields. Any other field needs the tag aspen:"transient", and is
// not stored. A method OnLoad runs before each call, and rebuilds those fields. It may return an error, or have the form
// OnLoad(context.Context) error. It must not change a stored field, and callers cannot reach it.
//
// With older defaults, a field tagged json:"-" lasts for one call, and data in an unexported field is a lossy value.
func (a *Actors) Register(ctx context.Context, kind string, create func() any, options ...ActorOptions) (*ActorHost, error) {
	return a.register(ctx, kind, create, lastOrZero(options), a.node.defaults)
}

func (a *Actors) register(ctx context.Context, kind string, create func() any, o ActorOptions, release string) (*ActorHost, error) {
	if err := checkLossyValues(o.LossyValues); err != nil {
		return nil, err
	}
	host := &ActorHost{
		kind: kind, options: o,
		methods: map[string]reflect.Method{}, done: make(chan struct{}), stateBytesMax: moduleLimits().ActorStateBytes,
	}
	if create == nil || reflect.ValueOf(create()).Kind() != reflect.Pointer {
		return nil, localError(ErrInvalidArgument, "Register needs a function that returns a pointer to a new actor")
	}
	losses := newLossCheck("actor kind "+kind, o.LossyValues, release)
	var names, timeouts []string
	for class, i := reflect.TypeOf(create()), 0; i < class.NumMethod(); i++ {
		if method := class.Method(i); method.Name == "OnLoad" && losses.onlyDeclared {
			if loadHookOf(create()) == nil {
				return nil, localError(ErrInvalidArgument, "OnLoad must be func(), func() error or func(context.Context) error")
			}
		} else if isActorMethod(method.Type, 1) {
			host.methods[method.Name] = method
			// Bind also lowers letters beyond ASCII.
			if bound := snakeCase(method.Name); foldedName(bound) != foldedName(method.Name) {
				host.methods[bound] = method
			}
		}
	}
	for name := range host.methods {
		names = append(names, name)
	}
	for name, timeout := range host.options.MethodTimeouts {
		timeouts = append(timeouts, fmt.Sprintf("%s=%d", name, timeout))
	}
	if len(host.methods) == 0 {
		return nil, localError(ErrInvalidArgument, "an actor needs an exported method that is "+actorMethodShape)
	}
	var err error
	if host.class, err = newActorClass(create, losses); err != nil {
		return nil, err
	}
	host.handle, err = apiActorRegister(ctx, a.node, kind, host.options.Version, true,
		names, host.options.MethodTimeout, timeouts, host.options.IdleExpiry, 0, o.RetryFor, o.partitions, o.StrayCalls)
	if err != nil {
		return nil, err
	}
	a.node.hostsActors.Store(true)
	go host.serve()
	return host, nil
}

// Actor declares a kind of actors as in Actors.Register.
func (a *App) Actor(kind string, create func() any, options ...ActorOptions) {
	a.declare("actor", kind, create == nil, func(ctx context.Context, node *Node) (startedHandler, error) {
		o := lastOrZero(options)
		o.RetryFor = a.retryFor(node, o.RetryFor)
		host, err := node.Actors().register(ctx, kind, create, o, a.release(node))
		if err != nil {
			return startedHandler{}, err
		}
		return hosting(host.Close, host.done), nil
	}, "actor")
}

// Close sends further calls to other hosts, without waiting for the running ones. It may be called again.
func (h *ActorHost) Close() { h.handle.close() }

// Done is closed when the host runs no more calls.
func (h *ActorHost) Done() <-chan struct{} { return h.done }

func isActorMethod(shape reflect.Type, first int) bool {
	return shape.Kind() == reflect.Func && !shape.IsVariadic() &&
		shape.NumIn() > first && shape.In(first) == reflect.TypeOf((*context.Context)(nil)).Elem() &&
		(shape.NumOut() == 1 || shape.NumOut() == 2) && shape.Out(shape.NumOut()-1) == reflect.TypeOf((*error)(nil)).Elem()
}

func (h *ActorHost) serve() {
	ctx, cancel := context.WithCancel(context.Background())
	defer close(h.done)
	defer cancel()
	defer h.Close()
	fetch := func(ctx context.Context, handle *apiActorHost) (batches [][]apiActorWork, err error) {
		items, err := apiActorHostNext(ctx, handle)
		for _, work := range items {
			if !work.follows {
				batches = append(batches, nil)
			}
			batches[len(batches)-1] = append(batches[len(batches)-1], work)
		}
		return batches, err
	}
	receive("host of "+h.kind, h.handle, fetch, func(batch []apiActorWork) { go h.workOff(ctx, batch, batch[0]) })
}

// workOff runs one actor's calls in order, from the state in before.
func (h *ActorHost) workOff(ctx context.Context, batch []apiActorWork, before apiActorWork) {
	defer func() {
		if len(batch) > 0 { // the program called runtime.Goexit
			go h.workOff(ctx, batch[1:], before)
		}
	}()
	for ; len(batch) > 0; batch = batch[1:] {
		work := batch[0]
		containWithStack(func() error {
			reply, state, err := h.run(inHandler(ctx, work.handler), work, before)
			if err != nil {
				return err
			}
			if uint64(len(state)) <= h.stateBytesMax {
				before = apiActorWork{state: state, version: h.options.Version}
			}
			_ = apiActorHostAnswer(h.handle, work.id, reply, state) // fails only when the node is closed
			return nil
		}, func(message, stack string) {
			_ = apiActorHostFail(h.handle, work.id, message)
			h.failures.report(fmt.Sprintf("%q of the actor %q", work.method, h.kind+"/"+work.actor), stack)
		})
	}
}

func (h *ActorHost) run(ctx context.Context, work, before apiActorWork) (reply, state []byte, err error) {
	if work.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, work.timeout)
		defer cancel()
	}
	method := h.methods[work.method]
	args, err := decodeArguments(work.params, method.Type)
	if err != nil {
		return nil, nil, err
	}
	loaded, err := h.load(before)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot load the state that version %d saved: %w", before.version, err)
	}
	if err := loaded.runLoadHook(ctx); err != nil {
		return nil, nil, err
	}
	call := &ActorContext{Kind: h.kind, ID: work.actor, Timer: work.timer, Headers: work.headers, Key: work.key,
		host: h.handle, work: work.id}
	defer call.ended.Store(true)
	var result any
	op := Operation{Kind: OperationActorMethod, Name: h.kind + "." + work.method, ID: work.actor}
	err = h.handle.node.handle(context.WithValue(ctx, actorKey{}, call), op, &call.Headers, func(ctx context.Context) error {
		out := method.Func.Call(append([]reflect.Value{loaded.actor, reflect.ValueOf(ctx)}, args...))
		if len(out) == 2 {
			result = out[0].Interface()
		}
		failure, _ := out[len(out)-1].Interface().(error)
		return failure
	})
	if err == nil {
		reply, err = encodeArguments([]any{result})
	}
	if err != nil {
		return nil, nil, err
	}
	state, err = loaded.save()
	return reply[1 : len(reply)-1], state, err
}

func (h *ActorHost) load(before apiActorWork) (loaded *actorState, err error) {
	loaded, state := h.class.newState(), before.state
	if before.isNew {
		return loaded, nil
	}
	if before.version < h.options.Version && h.options.Upgrade != nil {
		if state, err = h.options.Upgrade(state, before.version); err != nil {
			return nil, err
		}
	}
	return loaded, loaded.load(state, before.version == h.options.Version)
}

func decodeArguments(params []byte, method reflect.Type) ([]reflect.Value, error) {
	var given []json.RawMessage
	if len(params) > 0 && json.Unmarshal(params, &given) != nil || len(given) != method.NumIn()-2 {
		return nil, fmt.Errorf("the arguments must be a JSON array of %d", method.NumIn()-2)
	}
	args := make([]reflect.Value, len(given))
	for i := range given {
		var err error
		if args[i], err = decodeValue(given[i], method.In(i+2)); err != nil {
			return nil, fmt.Errorf("argument %d: %w", i+1, err)
		}
	}
	return args, nil
}

type actorKey struct{}

// An ActorContext is the call that an actor is running. What its methods ask for is stored with the new state. It takes
// place once, and not at all if the method fails.
type ActorContext struct {
	Kind    string
	ID      string
	Timer   string // the name of the timer that made the call, or empty
	Headers map[string]string
	// Key is the same whenever the method runs for this call. Make the idempotency keys of its own calls from it.
	Key string

	host  *apiActorHost
	work  uint64
	ended atomic.Bool
}

// CurrentActor returns the call of a method's context, and nil for any other.
func CurrentActor(ctx context.Context) *ActorContext {
	if ctx == nil {
		return nil
	}
	call, _ := ctx.Value(actorKey{}).(*ActorContext)
	return call
}

// Tell calls a method of any actor later, without a reply. Calls to one actor arrive in order.
func (c *ActorContext) Tell(kind, id, method string, args ...any) error {
	params, err := encodeArguments(args)
	if err != nil {
		return err
	}
	return c.emit(apiActorEffectTell, kind, id, method, params, 0, 0)
}

// Publish publishes a message on a channel.
func (c *ActorContext) Publish(channel string, data []byte) error {
	return c.emit(apiActorEffectPublish, channel, "", "", data, 0, 0)
}

// Send sends an event to a daemon.
func (c *ActorContext) Send(daemon string, data []byte) error {
	return c.emit(apiActorEffectSend, daemon, "", "", data, 0, 0)
}

// SetTimer sets or replaces the timer name, which calls method after delay, and then every period unless that is 0.
func (c *ActorContext) SetTimer(name string, delay, period time.Duration, method string, args ...any) error {
	params, err := encodeArguments(args)
	if err != nil {
		return err
	}
	if delay < 0 { // a time in the past is due now
		delay = 0
	}
	return c.emit(apiActorEffectSetTimer, name, "", method, params, delay, period)
}

// CancelTimer cancels a timer, if it is set.
func (c *ActorContext) CancelTimer(name string) error {
	return c.emit(apiActorEffectCancelTimer, name, "", "", nil, 0, 0)
}

func (c *ActorContext) emit(effect int32, target, id, method string, data []byte, delay, period time.Duration) error {
	if c == nil || c.ended.Load() {
		return localError(ErrInvalidArgument, "a call can have effects only while its method runs")
	}
	return apiActorHostEmit(c.host, c.work, effect, target, id, method, data, delay, period)
}
