package main

import (
	"aspen"
	"context"
)

const unknownNumber = 1 << 40

func revision(number uint64) object { return object{"revision": number} }

func entry(e *aspen.Entry) any {
	if e == nil {
		return nil
	}
	return list{data(e.Key), data(e.Value), revision(e.CreateRevision), revision(e.ModRevision), e.Version,
		object{"lease": e.Lease}}
}

func entries(all []aspen.Entry) list { return each(all, func(e aspen.Entry) any { return entry(&e) }) }

func scan(cursor *aspen.Cursor) list {
	all := list{}
	for cursor.Next() {
		e := cursor.Entry()
		all = append(all, entry(&e))
	}
	return must(all, cursor.Err())
}

func batchResult(result aspen.Result) any {
	switch r := result.(type) {
	case aspen.Change:
		return list{r.Existed, revision(r.PreviousRevision), entry(r.Previous)}
	case aspen.RangeResult:
		return list{entries(r.Entries), r.More}
	case aspen.DeleteRangeResult:
		return list{r.Count, entries(r.Previous)}
	case aspen.TransactionResult:
		return list{r.Succeeded, each(r.Results, batchResult)}
	}
	return entry(result.(aspen.GetResult).Entry)
}

func (in *interpreter) number(index *int) uint64 {
	if index == nil {
		return 0
	}
	if number, ok := in.numbers[*index]; ok {
		return number
	}
	return unknownNumber
}

func (in *interpreter) lease(s step) aspen.PutOption { return aspen.WithLease(in.number(s.Lease)) }

func (in *interpreter) rangeOptions(s step) aspen.RangeOptions {
	return aspen.RangeOptions{Prefix: s.Prefix, Start: s.Start, End: s.End, Limit: s.Limit, Reverse: s.Reverse,
		KeysOnly: s.KeysOnly, Revision: in.number(s.Revision)}
}

func (s step) bounds() aspen.KeyRange {
	if s.Prefix != nil {
		return aspen.Prefix(s.Prefix)
	}
	return aspen.KeyRange{Start: s.Start, End: s.End}
}

func (s step) deleteOptions() []aspen.DeleteOption {
	if s.Previous {
		return []aspen.DeleteOption{aspen.WithPrevious()}
	}
	return nil
}

type comparer[T any] interface {
	Equal(T) aspen.Comparison
	NotEqual(T) aspen.Comparison
	Less(T) aspen.Comparison
	Greater(T) aspen.Comparison
}

func relate[T any](field comparer[T], relation string, operand T) aspen.Comparison {
	return map[string]func(T) aspen.Comparison{
		"==": field.Equal, "!=": field.NotEqual, "<": field.Less, ">": field.Greater}[relation](operand)
}

func (in *interpreter) comparison(s step) aspen.Comparison {
	subject, number := aspen.Keys(s.bounds()), in.number(s.Revision)
	if s.Key != nil {
		subject = aspen.Key(s.Key)
	}
	return map[string]aspen.Comparison{
		"absent":         subject.Absent(),
		"present":        subject.Exists(),
		"unchangedSince": subject.UnchangedSince(number),
		"value":          relate[[]byte](subject.Value(), s.Relation, s.Value),
		"version":        relate[uint64](subject.Version(), s.Relation, s.Version),
		"revision":       relate[uint64](subject.ModRevision(), s.Relation, number),
		"createRevision": relate[uint64](subject.CreateRevision(), s.Relation, number),
	}[s.Field]
}

func (in *interpreter) fill(batch *aspen.Batch, s step) *aspen.Batch {
	in.add(batch.Compare(each(s.Checks, in.comparison)...), s.Steps)
	return batch.Else(func(branch *aspen.Batch) { in.add(branch, s.Otherwise) })
}

func (in *interpreter) add(batch *aspen.Batch, steps []step) {
	for _, s := range steps {
		switch s.Op {
		case "batch":
			batch.Transaction(func(nested *aspen.Batch) { in.fill(nested, s) })
		case "put":
			if s.Previous {
				batch.Swap(s.Key, s.Value, in.lease(s))
			} else {
				batch.Put(s.Key, s.Value, in.lease(s))
			}
		case "get":
			batch.Get(s.Key)
		case "delete":
			batch.Delete(s.Key, s.deleteOptions()...)
		case "range":
			batch.Range(in.rangeOptions(s))
		case "deleteRange":
			batch.DeleteRange(s.bounds(), s.deleteOptions()...)
		}
	}
}

type draft interface {
	Get(context.Context, []byte) (*aspen.Entry, error)
	Range(context.Context, aspen.RangeOptions) *aspen.Cursor
	Put([]byte, []byte, ...aspen.PutOption) error
	Delete([]byte) error
	DeleteRange(aspen.KeyRange) error
}

func (in *interpreter) edit(d draft, whole step) error {
	for _, s := range whole.Steps {
		switch s.Op {
		case "put":
			check(d.Put(s.Key, s.Value, in.lease(s)))
		case "get":
			in.parts = append(in.parts, entry(must(d.Get(in.ctx, s.Key))))
		case "delete":
			check(d.Delete(s.Key))
		case "range":
			in.parts = append(in.parts, scan(d.Range(in.ctx, in.rangeOptions(s))))
		case "deleteRange":
			check(d.DeleteRange(s.bounds()))
		}
	}
	each(whole.Meanwhile, in.put)
	return nil
}

func (in *interpreter) put(s step) any {
	var result aspen.SwapResult
	if s.Previous {
		result = must(in.kv.Swap(in.ctx, s.Key, s.Value, in.lease(s)))
	} else {
		result.Revision = must(in.kv.Put(in.ctx, s.Key, s.Value, in.lease(s)))
	}
	if in.numbers[in.index] == 0 {
		in.numbers[in.index] = result.Revision
	}
	return list{revision(result.Revision), entry(result.Previous)}
}

func (in *interpreter) watch(s step) any {
	last := must(in.kv.Put(in.ctx, []byte(string(s.Prefix)+"~"), nil))
	options := aspen.WatchOptions{Prefix: s.Prefix, Revision: in.number(s.Revision), Previous: s.Previous}
	watch := must(in.kv.Watch(in.ctx, options))
	defer watch.Close()
	for watch.Revision() < last {
		for _, e := range must(watch.Next(in.ctx)).Events {
			event := list{e.Kind.String(), revision(e.Revision), data(e.Key), entry(e.Entry), entry(e.Previous)}
			in.parts = append(in.parts, event)
		}
	}
	return in.parts
}

// store performs a step of the store, and passes any other on.
func (in *interpreter) store(s step) any {
	ctx, kv := in.ctx, in.kv
	switch s.Op {
	case "put":
		return in.put(s)
	case "get":
		return entry(must(kv.Get(ctx, s.Key, aspen.AtRevision(in.number(s.Revision)))))
	case "delete":
		r := must(kv.Delete(ctx, s.Key, s.deleteOptions()...))
		return list{r.Existed, revision(r.Revision), entry(r.Previous)}
	case "range":
		return scan(kv.Range(ctx, in.rangeOptions(s)))
	case "deleteRange":
		return must(kv.DeleteRange(ctx, s.bounds()))
	case "cas":
		expect := map[string]aspen.Expect{"absent": aspen.Absent(), "present": aspen.Present(),
			"value": aspen.ValueIs(s.Expect.Value), "revision": aspen.RevisionIs(in.number(s.Expect.Revision))}
		r := must(kv.CAS(ctx, s.Key, s.Value, expect[s.Expect.Field]))
		return list{r.Succeeded, revision(r.Revision), entry(r.Current)}
	case "batch":
		r := must(in.fill(kv.Batch(), s).Apply(ctx))
		return list{r.Succeeded, revision(r.Revision), r.FailedCheck, entry(r.Current), each(r.Results, batchResult)}
	case "transact":
		check(kv.Transact(ctx, func(tx *aspen.Txn) error { return in.edit(tx, s) }, aspen.WithAttempts(s.Attempts)))
		return in.parts
	case "branch":
		branch := must(kv.Branch(ctx, s.Prefix))
		defer branch.Discard()
		check(in.edit(branch, s))
		must(branch.Commit(ctx))
		return in.parts
	case "watch":
		return in.watch(s)
	case "grant":
		in.numbers[in.index] = must(kv.Grant(ctx, milliseconds(s.TTLMs))).ID()
		return nil
	case "revoke":
		return must(kv.Lease(in.number(s.Lease)).Revoke(ctx))
	case "attach":
		return must(kv.Attach(ctx, s.Key, in.number(s.Lease)))
	case "compact":
		return revision(must(kv.Compact(ctx, in.number(s.Revision))))
	case "setQuota":
		check(kv.SetQuota(ctx, aspen.Quota{Prefix: s.Prefix, KeysMax: s.KeysMax}))
		return each(must(kv.Quotas(ctx)), func(q aspen.Quota) any { return list{data(q.Prefix), q.KeysMax, q.Keys, q.Bytes} })
	}
	return in.channels(s)
}
