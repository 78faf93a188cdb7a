//go:build cgo

package aspen

import "context"

// A HealthState says whether the store works.
type HealthState string

// The states of a cluster.
const (
	Healthy   HealthState = "healthy"
	Degraded  HealthState = "degraded"  // the store works, but a member needs attention
	Unhealthy HealthState = "unhealthy" // there is no quorum, or it cannot store data
)

// Health is the health of the cluster.
type Health struct {
	State    HealthState
	Problems []string // the cause of Unhealthy comes first
}

// A Verdict is the outcome of a diagnostic check.
type Verdict string

// The outcomes of a check.
const (
	VerdictOK      Verdict = "ok"
	VerdictWarning Verdict = "warning"
	VerdictFailure Verdict = "failure"
)

// A Finding is a result of a diagnostic check.
type Finding struct {
	Check   string
	Verdict Verdict
	Node    string // the member concerned, or empty
	Detail  string
	Remedy  string
}

var (
	healthStates = map[int32]HealthState{
		apiHealthStateHealthy: Healthy, apiHealthStateDegraded: Degraded, apiHealthStateUnhealthy: Unhealthy,
	}
	verdicts = map[int32]Verdict{
		apiVerdictOk: VerdictOK, apiVerdictWarning: VerdictWarning, apiVerdictFailure: VerdictFailure,
	}
)

// Health asks every member to confirm the quorum. An unreachable member is a result, not an error.
func (n *Node) Health(ctx context.Context) (Health, error) {
	health, err := apiHealthCheck(ctx, n)
	if err != nil {
		return Health{}, err
	}
	return Health{State: healthStates[health.state], Problems: health.problems}, nil
}

// CheckReady fails with ErrUnavailable and the cause unless this node can use the store now.
func (n *Node) CheckReady(ctx context.Context) error { return apiHealthReady(ctx, n) }

// Diagnose runs the checks of `aspen doctor`.
func (n *Node) Diagnose(ctx context.Context) ([]Finding, error) {
	findings, err := apiHealthDiagnose(ctx, n)
	return convertAll(findings, func(f apiFinding) Finding {
		return Finding{Check: f.check, Verdict: verdicts[f.verdict], Node: f.node, Detail: f.detail, Remedy: f.remedy}
	}), err
}

// Metrics returns this node's metrics in Prometheus's text format.
func (n *Node) Metrics(ctx context.Context) (string, error) { return n.MetricsOf(ctx, "self") }

// MetricsOf returns the metrics of "members", of "peers" (all other nodes), or of the node with that id.
func (n *Node) MetricsOf(ctx context.Context, of string) (string, error) {
	text, err := apiMetricsText(ctx, n, of)
	return string(text), err
}
