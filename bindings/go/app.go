//go:build cgo

package aspen

import (
	"context"
	"fmt"
	"log"
	"os"
	"sort"
	"strings"
	"sync"
	"time"
)

const defaultGrace = 25 * time.Second // Kubernetes kills a process after 30

// An App holds the jobs, workflows, methods, subscribers and queue consumers of a program, which Main or Start serves.
// The zero value is ready:
//
//	var app aspen.App
//	app.Job("resize", aspen.TypedJob(resize), aspen.JobWorkerOptions{Concurrency: 4})
//	app.Method("math.add", aspen.Unary(add))
//	app.Main()
//
// As in http.ServeMux, a declaration panics if its handler is nil or its job kind, method or queue is taken. It also
// panics while the app is running.
type App struct {
	Grace        time.Duration // the time that running work has after a stop; 0: 25 s; negative: none
	Interceptors []Interceptor // installed on the node at the start
	Store        string        // the named store of its jobs, workflows, consumers and daemons; empty: $ASPEN_STORE, or the default one
	// Defaults is the release that the program was written for, such as "0.4". It applies to the app's handlers, and to
	// a node that the app opens. Empty: the node's. With "0.2" the app ignores $ASPEN_STORE.
	Defaults string

	mu              sync.Mutex
	methods         map[string]Methods // by service
	serviceOptions  map[string]ServeOptions
	handlers        []appHandler // all but the services
	onStart, onStop []func(context.Context) error
	node            *Node
	store           string  // of the latest start
	storeFlag       *string // of Main; nil without the flag
	intercepted     map[*Node]bool
	run             *appRun
}

// Job declares a handler as in Jobs.Worker. TypedJob makes one that gets its payload decoded.
func (a *App) Job(kind string, handler func(context.Context, *JobAttempt) (any, error), options ...JobWorkerOptions) {
	a.declare("job", kind, handler == nil, func(ctx context.Context, node *Node) (startedHandler, error) {
		o := lastOrZero(options)
		o.RetryFor = a.retryFor(node, o.RetryFor)
		return working(a.OwnStore().Jobs().Worker(ctx, kind, o, handler))
	}, "job", "workflow")
}

// Workflow declares a handler as in Jobs.Workflow. TypedWorkflow makes one that gets its payload decoded.
func (a *App) Workflow(kind string, handler func(context.Context, *Workflow) (any, error), options ...JobWorkerOptions) {
	a.declare("workflow", kind, handler == nil, func(ctx context.Context, _ *Node) (startedHandler, error) {
		o := lastOrZero(options)
		if o.OnChange == DefaultOnChange {
			o.OnChange = PauseOnChange
		}
		return working(a.OwnStore().Jobs().workflow(ctx, kind, o, a.Defaults, handler))
	}, "job", "workflow")
}

// ConsumerOptions are optional in App.Consumer.
type ConsumerOptions struct {
	Concurrency int // 0: 1
	Queue       QueueOptions
}

// Consumer declares a handler as in Queue.Work. TypedItem makes one that gets its data decoded.
func (a *App) Consumer(queue string, handler func(context.Context, *QueueItem) error, options ...ConsumerOptions) {
	o := lastOrZero(options)
	if o.Concurrency == 0 {
		o.Concurrency = 1
	}
	a.declare("consumer", queue, handler == nil, func(ctx context.Context, node *Node) (startedHandler, error) {
		settings := o.Queue
		settings.RetryFor = a.retryFor(node, settings.RetryFor)
		return working(a.OwnStore().Queue(queue, settings).Work(ctx, o.Concurrency, handler))
	}, "consumer")
}

// Subscriber declares a handler that gets one message at a time. In a queue group, delivery is reliable by default. An
// error or a panic is logged. SubscribeOptions.FailedMessages says whether the message is delivered again.
func (a *App) Subscriber(pattern string, handler MessageHandler, options ...SubscribeOptions) {
	o := lastOrZero(options)
	if o.Group != "" && o.Delivery == 0 {
		o.Delivery = DeliveryReliable // only then do a stopping member's messages go to the others
	}
	a.declare("subscriber", pattern, handler.start == nil, func(ctx context.Context, node *Node) (startedHandler, error) {
		chosen, err := a.withFailureRule(node, o)
		if err != nil {
			return startedHandler{}, err
		}
		return handler.start(ctx, node, pattern, chosen)
	})
}

// Method declares the handler of "service.method".
func (a *App) Method(target string, handler Handler) {
	dot := strings.LastIndexByte(target, '.')
	if dot <= 0 || dot == len(target)-1 {
		panic(fmt.Sprintf(`aspen: the method is %q; name it "service.method"`, target))
	}
	service, name := target[:dot], target[dot+1:]
	a.change("method "+target, handler.run == nil, func() {
		if _, taken := a.methods[service][name]; taken {
			panic(declaredTwice("method " + target))
		}
		if a.methods[service] == nil {
			a.methods[service] = Methods{}
		}
		a.methods[service][name] = handler
	})
}

// Service sets the options for the methods of one service.
func (a *App) Service(name string, options ServeOptions) {
	a.change("service "+name, false, func() { a.serviceOptions[name] = options })
}

// OnStart declares a hook that runs before any handler starts. If it fails, so does the start, and no stop hook runs.
func (a *App) OnStart(hook func(context.Context) error) {
	a.change("the start hook", hook == nil, func() { a.onStart = append(a.onStart, hook) })
}

// OnStop declares a hook that runs after the handlers have stopped. The last one declared runs first. The hooks'
// context ends after 10 s, and their errors are logged.
func (a *App) OnStop(hook func(context.Context) error) {
	a.change("the stop hook", hook == nil, func() { a.onStop = append(a.onStop, hook) })
}

// Node is the node of the latest start, and nil before the first.
func (a *App) Node() *Node {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.node
}

// OwnStore is the app's store on Node, and nil before the first start. A job that is submitted there reaches the app's
// workers.
func (a *App) OwnStore() *Store {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.node == nil {
		return nil
	}
	return a.node.Store(a.store)
}

// Start starts all handlers, or none; ctx applies only to that. With a nil node it connects with $ASPEN_TICKET, and
// closes that node when it stops. No signal handler is installed.
func (a *App) Start(ctx context.Context, node *Node) error {
	run, err := a.newRun()
	if err != nil {
		return err
	}
	return run.start(ctx, node, a.use)
}

// Stop stops taking work, waits for what runs until the grace period or ctx ends, and hands back the rest with no
// attempt used. It does nothing unless the app is running. A node that was given to Start stays open.
func (a *App) Stop(ctx context.Context) {
	if run := a.latestRun(); run != nil {
		run.stop(ctx)
	}
}

// Wait returns nil when ctx is done or the app has been stopped. If the app stops by itself, as after a revocation, it
// returns the reason.
func (a *App) Wait(ctx context.Context) error {
	if run := a.latestRun(); run != nil {
		select {
		case <-run.ended:
			return run.reason
		case <-ctx.Done():
		}
	}
	return nil
}

func (a *App) latestRun() *appRun {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.run
}

func (a *App) newRun() (*appRun, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.run.isRunning() {
		return nil, localError(ErrInvalidArgument, "the app is running; stop it first")
	}
	if err := checkRelease(a.Defaults); err != nil {
		return nil, err
	}
	for name := range a.serviceOptions {
		if a.methods[name] == nil {
			return nil, localError(ErrInvalidArgument, "service "+name+" has options, but no method is declared for it")
		}
	}
	a.run = newAppRun(a.grace(), a.declared(), a.onStart, a.onStop)
	a.run.client.Defaults = a.Defaults
	return a.run, nil
}

func (a *App) grace() time.Duration {
	switch {
	case a.Grace == 0:
		return defaultGrace
	case a.Grace < 0:
		return 0
	}
	return a.Grace
}

// use makes node the app's. Only a node that outlives the run is remembered, so that it is intercepted once.
func (a *App) use(node *Node, given bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.intercepted[node] {
		node.Intercept(a.Interceptors...)
	}
	if given && len(a.Interceptors) > 0 {
		if a.intercepted == nil {
			a.intercepted = map[*Node]bool{}
		}
		a.intercepted[node] = true
	}
	a.node, a.store = node, a.storeName(node)
	switch variable := os.Getenv("ASPEN_STORE"); {
	case variable == "" || a.storeFlag != nil || !a.followsStoreVariable(node):
	case variable != a.store:
		log.Printf("aspen: $ASPEN_STORE is %q, but the program names %s, and works there", variable, storeTitle(a.store))
	case a.Store == "" && a.Defaults == "" && node.defaults == "":
		storeWarning.Do(func() {
			log.Printf("aspen: the app works in %s because of $ASPEN_STORE, which release 0.2 ignored; "+
				"set ASPEN_DEFAULTS=0.2 for the default store, or state App.Defaults", storeTitle(a.store))
		})
	}
}

var storeWarning sync.Once

func (a *App) release(node *Node) string { return statedOr(a.Defaults, node.defaults) }

func (a *App) retryFor(node *Node, stated time.Duration) time.Duration {
	if stated != 0 {
		return stated
	}
	usual, _ := time.ParseDuration(defaultsOf(a.release(node)).retryFor + "s") // the table has whole numbers
	return usual
}

func (a *App) followsStoreVariable(node *Node) bool {
	return defaultsOf(a.release(node)).store == "environment"
}

func (a *App) storeName(node *Node) string {
	switch {
	case a.Store != "":
		return a.Store
	case a.storeFlag != nil:
		return *a.storeFlag
	case a.followsStoreVariable(node):
		return os.Getenv("ASPEN_STORE")
	}
	return ""
}

// declared returns the services, by name, and then the other handlers.
func (a *App) declared() (all []appHandler) {
	for service, methods := range a.methods {
		var titles []string
		for name := range methods {
			titles = append(titles, "method "+service+"."+name)
		}
		sort.Strings(titles)
		all = append(all, appHandler{strings.Join(titles, ", "), serving(service, methods, a.serviceOptions[service])})
	}
	sort.Slice(all, func(i, j int) bool { return all[i].title < all[j].title })
	return append(all, a.handlers...)
}

// declare adds a handler, whose name must be free under each of the rival nouns.
func (a *App) declare(noun, name string, isNil bool, start startHandler, rivals ...string) {
	title := noun + " " + name
	a.change(title, isNil, func() {
		for _, other := range a.handlers {
			for _, rival := range rivals {
				if other.title == rival+" "+name {
					panic(declaredTwice(title))
				}
			}
		}
		a.handlers = append(a.handlers, appHandler{title, start})
	})
}

func (a *App) change(title string, isNil bool, apply func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if isNil {
		panic("aspen: " + title + " needs a function that is not nil")
	}
	if a.run.isRunning() {
		panic("aspen: the app is running; declare " + title + " before it starts")
	}
	if a.methods == nil {
		a.methods, a.serviceOptions = map[string]Methods{}, map[string]ServeOptions{}
	}
	apply()
}

func declaredTwice(title string) string {
	return "aspen: " + title + " is declared twice; remove one declaration"
}
