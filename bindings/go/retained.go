//go:build cgo

package aspen

import "sync"

// retained keeps finalizers from ending what serves without a goroutine of its own. It maps a retention to its *Node.
var retained sync.Map

type retention struct {
	node   *nodeState
	handle any // nil: the node itself
}

// retain keeps the node from the garbage collector until it is closed, if its release says so.
func (n *Node) retain() {
	if defaultsOf(n.defaults).droppedNodes == "keep" {
		n.retainHandle(nil)
	}
}

// retainHandle keeps a handle and its node from the garbage collector, until releaseHandle or until the node is closed.
func (n *Node) retainHandle(handle any) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	if !n.closing {
		retained.Store(retention{n.nodeState, handle}, n)
	}
}

func (n *Node) releaseHandle(handle any) { retained.Delete(retention{n.nodeState, handle}) }

// releaseAll requires that the node is closing.
func (n *Node) releaseAll() {
	retained.Range(func(key, _ any) bool {
		if key.(retention).node == n.nodeState {
			retained.Delete(key)
		}
		return true
	})
}
