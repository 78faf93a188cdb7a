package aspen

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"time"
)

// decoys are in the default store, with the names that a test uses in its named store.
type decoys struct {
	store  *Store
	before map[string]bool
	work   sync.Map // that their workers and consumers got
}

type decoyActor struct{}

func (*decoyActor) Ping(context.Context) error { return nil }

func plantDecoys(ctx context.Context, store *Store, source string) *decoys {
	d, content := &decoys{store: store}, []byte("decoy")
	each := func(before string, plant func(name string)) {
		seen := map[string]bool{}
		for _, found := range regexp.MustCompile(before+`"([\w/.-]{1,40})"`).FindAllStringSubmatch(source, -1) {
			if !seen[found[1]] {
				plant(found[1])
			}
			seen[found[1]] = true
		}
	}
	lasting := context.Background()
	each("", func(key string) { must(store.KV().Put(ctx, []byte(key), content)) })
	each(`\.(?:Worker|Workflow|Submit\w*|Job|Child\w*)\((?:ctx, )?`, func(kind string) {
		must(store.Jobs().SubmitWith(ctx, kind, "decoy", SubmitOptions{Delay: 24 * time.Hour}))
		must(store.Jobs().Worker(lasting, kind, JobWorkerOptions{}, func(context.Context, *JobAttempt) (any, error) {
			d.work.Store("job "+kind, true)
			return nil, nil
		}))
	})
	each(`\.(?:Queue|Consumer)\(`, func(name string) {
		queue := store.Queue(name, QueueOptions{})
		must(queue.Put(ctx, content, ItemDelay(24*time.Hour)))
		must(queue.Work(lasting, 1, func(context.Context, *QueueItem) error {
			d.work.Store("queue "+name, true)
			return nil
		}))
	})
	each(`Daemons\(\)\.Register\w*\(ctx, `, func(kind string) { must(store.Daemons().Register(lasting, kind, newCounter)) })
	each(`Actors\(\)\.Register\(ctx, `, func(kind string) {
		must(store.Actors().Register(lasting, kind, func() any { return &decoyActor{} }))
	})
	d.before = must(d.contents(ctx))
	return d
}

func (d *decoys) changes(ctx context.Context) (changes []string, err error) {
	after, err := d.contents(ctx)
	if err != nil {
		return nil, err
	}
	d.work.Range(func(what, _ any) bool {
		changes = append(changes, what.(string))
		return true
	})
	for _, side := range []map[string]bool{d.before, after} {
		for one := range side {
			if d.before[one] != after[one] {
				changes = append(changes, one)
			}
		}
	}
	return changes, nil
}

func (d *decoys) contents(ctx context.Context) (map[string]bool, error) {
	found, kv, jobs := map[string]bool{}, d.store.KV(), d.store.Jobs()
	keys := kv.Range(ctx, RangeOptions{})
	for keys.Next() {
		found[fmt.Sprintf("key %q %d", keys.Entry().Key, keys.Entry().ModRevision)] = true
	}
	objects, objectsErr := d.store.Admin().Objects(ctx, "")
	for _, object := range objects {
		if object.Kind == "job-kind" || object.Kind == "queue" {
			object.StoredBytes = 0 // it grows when its worker arrives
		}
		found[fmt.Sprint(object.Kind, " ", object.Name, " ", object.StoredBytes)] = true
	}
	listed, jobsErr := jobs.List(ctx, "", "")
	for _, job := range listed {
		found[fmt.Sprint("job ", job.ID, " ", job.State)] = true
	}
	queues, queuesErr := d.store.Queues(ctx)
	for _, queue := range queues {
		found[fmt.Sprint("queue ", queue.Name, " ", queue.Put, " ", queue.Delayed)] = true
	}
	leases, leasesErr := kv.Leases(ctx)
	for _, lease := range leases {
		found[fmt.Sprint("lease ", lease.ID)] = true
	}
	note := func(list any, err error) error {
		found[fmt.Sprintf("%T %+v", list, list)] = true
		return err
	}
	return found, errors.Join(keys.Err(), objectsErr, jobsErr, queuesErr, leasesErr,
		note(d.store.Daemons().List(ctx)), note(d.store.Actors().List(ctx, "", "")), note(jobs.Schedules(ctx)),
		note(jobs.Hooks(ctx)), note(kv.Indexes(ctx)), note(kv.Quotas(ctx)))
}
