//go:build cgo

package aspen

import (
	"context"
	"fmt"
	"syscall"
	"testing"
	"time"
)

type stockActor struct {
	Total int            `json:"total"`
	Items []formItem     `json:"items,omitempty"`
	Index map[string]int `json:"index"`
	node  *Node
}

func (a *stockActor) Grow(_ context.Context, items int) error {
	for a.Total++; len(a.Items) < items; {
		name := fmt.Sprint("item-", len(a.Items))
		a.Items = append(a.Items, formItem{Name: name, Count: len(a.Items), Tags: []string{"tea", "green"}})
		a.Index[name] = len(a.Items)
	}
	return nil
}

// BenchmarkActorCall reports the CPU of the whole process, for states of about 100 bytes and 100 KB.
func BenchmarkActorCall(b *testing.B) {
	ctx, node := context.Background(), embedded(b)
	must(node.Actors().Register(ctx, "stock", func() any { return &stockActor{Index: map[string]int{}, node: node} }))
	cpu := func() time.Duration {
		var usage syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	for _, items := range []int{1, 1350} {
		b.Run(fmt.Sprint(items), func(b *testing.B) {
			start := cpu()
			for i := 0; i < b.N; i++ {
				must(node.Actors().Call(ctx, "stock", fmt.Sprint(items), "grow", items))
			}
			b.ReportMetric(float64((cpu()-start).Microseconds())/float64(b.N), "cpu-µs/op")
		})
	}
}
