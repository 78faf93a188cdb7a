package aspen

// With ASPEN_TEST_STORE=NAME, the nodes that pass through closing do all that a store can do in that named store. The
// first node of each network creates it, and plants decoys in the default store. A test fails if it touches one.

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"
)

var testStore = os.Getenv("ASPEN_TEST_STORE")

// skippedInStore has patterns for the names of tests, by reason.
var skippedInStore = map[string]string{
	"it names its stores itself":                              "TestStores|TheirStore|ItsStore|TestPartitions",
	"it is about programs' Raft groups, which are the node's": "KeepASum|ASumOutlives",
	"it is about tickets with few permissions":                "TestMeshPeersJoin|TestTicketsWithPermissions|TestTicketsThatAllowLess",
	"it counts the default store's keys in a backup":          "TestANewNodeBeginsWithABackup|TestVerify",
	"WebAssembly keeps its runs in the default store":         "TestWasm",
}

var planted sync.Map // the testing.TB of each *decoys

func init() {
	if _, given := os.LookupEnv("ASPEN_STORE"); !given && testStore != "" {
		os.Setenv("ASPEN_STORE", testStore) // for Apps and the command
	}
}

func skipInStore(t testing.TB) {
	for reason, names := range skippedInStore {
		if testStore != "" && regexp.MustCompile(names).MatchString(t.Name()) {
			t.Skip("in a named store: " + reason)
		}
	}
}

// marked is the name of a pin that belongs to the tests' store.
func marked(name string) string {
	if testStore == "" {
		return name
	}
	return name + "@store=" + testStore
}

// unknownLease is the id of no lease. Each store has its own range of them.
func unknownLease(t testing.TB, kv *KV) uint64 {
	return must(kv.Batch().Get([]byte("any")).Apply(background(t))).Revision + 12345
}

func enterStore(t testing.TB, node *Node) *Node {
	if testStore == "" {
		return node
	}
	ctx := background(t)
	if _, err := node.CreateStore(ctx, testStore, StoreOptions{}); err == nil {
		planted.Store(plantDecoys(ctx, node.Store(""), sourceOf(t)), t)
	}
	// A test may end a member as soon as another has joined, so the store has to be on the new one by then.
	if status, err := node.Status(ctx); err == nil && status.Mode == "member" {
		until(t, "the store's replicas", func() bool {
			for _, p := range must(node.Placements(ctx, PlacedStore)) {
				if p.Name == testStore && (len(p.Adding) > 0 || len(p.Nodes) < 3 && len(p.Nodes) < len(status.Members)) {
					return false
				}
			}
			return true
		})
	}
	node.storeHandle = node.Store(testStore).node.storeHandle
	return node
}

// checkDecoys comes before a test's first node is closed, while there is a quorum.
func checkDecoys(t testing.TB) {
	planted.Range(func(key, owner any) bool {
		if owner == t {
			planted.Delete(key)
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			defer cancel()
			changes, err := key.(*decoys).changes(ctx)
			ended := errors.Is(err, ErrShutdown) || errors.Is(err, ErrUnavailable) || ctx.Err() != nil
			if len(changes) > 0 || err != nil && !ended {
				t.Errorf("the default store was used: %q, %v", changes, err)
			}
		}
		return true
	})
}

// sourceOf is the text of the test's file.
func sourceOf(t testing.TB) string {
	name, _, _ := strings.Cut(t.Name(), "/")
	for _, file := range must(filepath.Glob("*_test.go")) {
		if source := string(must(os.ReadFile(file))); strings.Contains(source, "func "+name+"(") {
			return source
		}
	}
	return ""
}
