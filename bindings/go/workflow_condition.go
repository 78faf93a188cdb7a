//go:build cgo

package aspen

import "time"

// Condition waits, like Sleep, until handlers or other branches have made predicate true. After timeout, unless that is
// 0, it returns false. The predicate is called whenever all branches wait, and must only read the workflow's variables.
func (w *Workflow) Condition(predicate func() bool, timeout time.Duration) (bool, error) {
	if predicate == nil {
		return false, localError(ErrInvalidArgument, "the predicate is nil")
	}
	if predicate() {
		return true, nil
	}
	limit := &command{kind: apiJobsCommandCondition, duration: waitLimit(timeout), held: true, place: w.callerPlace()}
	r := w.run
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := w.issue(limit); err != nil {
		return false, err
	}
	r.conditions = append(r.conditions, limit)
	defer r.endCondition(limit)
	for limit.ended == 0 {
		if err := w.await([]*command{limit}, 1); err != nil {
			return false, err
		}
		if limit.ended == 0 && r.holds(predicate) {
			return true, nil
		}
	}
	return false, limit.err
}

// holds releases the mutex, because a predicate may call Handle.Done.
func (r *workflowRun) holds(predicate func() bool) bool {
	r.mu.Unlock()
	defer r.mu.Lock()
	return predicate()
}

// endCondition has the others checked again, because its branch goes on. Requires: the mutex.
func (r *workflowRun) endCondition(limit *command) {
	r.setWithdrawn(limit, true)
	r.conditions, r.checked = without(r.conditions, limit), 0
}
