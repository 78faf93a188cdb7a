package aspen

import "testing"

// cgo checks the whole object that a pointer points into, unless the call itself takes the address of an element.
func TestASliceOfAStructsFieldCanBePassed(t *testing.T) {
	node, ctx := embedded(t), background(t)
	record := &struct {
		other *int
		id    [4]byte
	}{other: new(int), id: [4]byte{'a', 'b', 'c', 'd'}}
	id, kv := record.id[:], node.KV()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	if PartitionOf(id, 8) != PartitionOf([]byte("abcd"), 8) {
		t.Error("the partitions differ")
	}
	must(kv.Put(ctx, id, id))
	must(kv.Get(ctx, id))
	must(kv.DeleteRange(ctx, KeyRange{Start: id[:1], End: id[1:]}))
	must(nil, node.Publish(ctx, "news", id))
	wantAbsent(t, kv, "abcd")
}
