package aspen

import (
	"runtime"
	"testing"
	"time"
)

func TestEveryWriteCanBeFenced(t *testing.T) {
	ctx, node, key := background(t), embedded(t), []byte("k")
	held := must(node.Lock(ctx, "a", LockOptions{}))
	kv := node.KV().Fenced(held.Fence)
	write := func() []error {
		return []error{
			errorOf(kv.Put(ctx, key, key)),
			errorOf(kv.CAS(ctx, key, key, Absent())),
			errorOf(kv.Delete(ctx, key)),
			errorOf(kv.DeleteRange(ctx, KeyRange{Start: key})),
			errorOf(kv.Batch().Put(key, key).Apply(ctx)),
			kv.Transact(ctx, func(tx *Txn) error { return tx.Put(key, key) }),
		}
	}
	wantEqual(t, write(), make([]error, 6))
	wantEqual(t, held.Release(ctx), nil)
	for _, err := range write() {
		wantCode(t, err, ErrFenced)
	}
}

func TestQueueStepsCommitWithTheWrites(t *testing.T) {
	ctx, node := background(t), embedded(t)
	kv, jobs := node.KV(), node.Queue("jobs", QueueOptions{})
	apply(t, kv.Batch().Enqueue("jobs", []byte("first")))
	item := must(jobs.Take(ctx))
	wantEqual(t, kv.Transact(ctx, func(tx *Txn) error {
		wantEqual(t, tx.Ack(item), nil)
		return tx.Enqueue("jobs", append(item.Data, '!'))
	}), nil)
	wantCode(t, errorOf(kv.Batch().Put([]byte("k"), nil).Ack(item).Apply(ctx)), ErrFenced)
	wantAbsent(t, kv, "k")
	wantEqual(t, string(must(jobs.Take(ctx)).Data), "first!")
}

func TestLocksCanBeTriedTimedAndLost(t *testing.T) {
	ctx, node := background(t), embedded(t)
	must(node.Lock(ctx, "a", LockOptions{Shared: true}))
	runtime.GC()
	wantCode(t, errorOf(node.LockAll(within(t, 20*time.Millisecond), []string{"b", "a"}, LockOptions{})), ErrDeadlineExceeded)
	wantCode(t, errorOf(node.TryLock(ctx, "a", LockOptions{})), ErrInUse)
	held := must(node.Lock(ctx, "a", LockOptions{Shared: true}))
	pool := node.Semaphore("pool", 2, HoldOptions{})
	must(pool.Acquire(ctx, 2))
	wantCode(t, errorOf(pool.TryAcquire(ctx, 1)), ErrInUse)
	wantEqual(t, node.Close(ctx), nil)
	<-held.Lost()
}

func TestElectionsBarriersAndNumbers(t *testing.T) {
	ctx, node := background(t), embedded(t)
	election := node.Election("cron", HoldOptions{})
	leaders := must(election.Observe(ctx))
	leadership := must(election.Campaign(ctx, []byte("a")))
	wantEqual(t, must(leaders.Next(ctx)), Leader{[]byte("a"), leadership.Token})
	wantEqual(t, leadership.Resign(ctx), nil)
	wantEqual(t, must(election.Leader(ctx)) == nil, true)

	wantEqual(t, must(must(node.Barrier(ctx, "b", 1, HoldOptions{})).Wait(ctx)), uint64(1))
	wantEqual(t, must(node.Counter("n").Add(ctx, -2)), int64(-2))
	wantCode(t, errorOf(node.Sequence("n", SequenceOptions{}).Next(ctx)), ErrWrongKind)
	wantEqual(t, must(node.Sequence("ids", SequenceOptions{}).Next(ctx)), int64(1))
	limiter := node.RateLimiter("r", 0.001, RateLimiterOptions{Burst: 2})
	wantEqual(t, limiter.Acquire(ctx, 2), nil)
	wantEqual(t, must(limiter.TryAcquire(ctx, 1)), false)
	wantCode(t, node.RateLimiter("r", 0, RateLimiterOptions{}).Acquire(ctx, 1), ErrInvalidArgument)
}
