package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

const (
	// reportTimeout is how long Reports waits for members that do not answer.
	reportTimeout = time.Second
	// maxReason limits the length of each text in a Report, in bytes.
	maxReason = 500
)

// A Report is a member's self-reported status. Later releases may add fields.
type Report struct {
	Release string `cbor:"1,keyasint,omitempty"`
	// NotReady says why the member does not serve; empty if it does.
	NotReady []string `cbor:"2,keyasint,omitempty"`
	// Warnings are problems local to the member that an operator should fix.
	Warnings []string `cbor:"3,keyasint,omitempty"`
	Name     string   `cbor:"4,keyasint,omitempty"`
	// Copies are the audit logs of other nodes that the member has copied, 100 at most.
	Copies []LogCopy `cbor:"5,keyasint,omitempty"`
	// Details is further status in a format of the caller's choice. It is not sanitized.
	Details []byte `cbor:"6,keyasint,omitempty"`
}

// A LogCopy describes how much of another node's audit log a member has copied.
type LogCopy struct {
	Node   string   `cbor:"1,keyasint"` // its ID
	Record uint64   `cbor:"2,keyasint"` // the last copied record's number, and the SHA-256 of its line
	Hash   [32]byte `cbor:"3,keyasint"`
}

// reportMode ignores unknown fields, so that it can decode reports from later releases.
var reportMode = must(cbor.DecOptions{
	DupMapKey: cbor.DupMapKeyEnforcedAPF, IndefLength: cbor.IndefLengthForbidden, TagsMd: cbor.TagsForbidden,
	MaxArrayElements: maxItems, MaxMapPairs: maxItems, MaxNestedLevels: 8,
}.DecMode())

// Reports collects the reports of all members, including this node, by member ID. Members that do
// not answer within a second are omitted.
func (n *Node) Reports(ctx context.Context) map[string]Report {
	ctx, cancel := n.withTimeout(ctx, reportTimeout)
	defer cancel()
	var all sync.WaitGroup
	var mu sync.Mutex
	out := map[string]Report{}
	for _, id := range append(n.peers.otherIDs(), n.id) {
		all.Go(func() {
			if r, ok := n.reportOf(ctx, id); ok {
				mu.Lock()
				defer mu.Unlock()
				out[id] = r
			}
		})
	}
	all.Wait()
	return out
}

// reportOf returns false if the member does not answer, or refuses the request.
func (n *Node) reportOf(ctx context.Context, id string) (r Report, ok bool) {
	if id == n.id {
		return n.report(ctx)
	}
	status, body, sent, err := n.callPool.Call(ctx, id, kindReport, nil, false)
	if err != nil && sent && ctx.Err() == nil { // the member may have restarted since the connection was last used
		status, body, _, err = n.callPool.Call(ctx, id, kindReport, nil, true)
	}
	if err != nil || status != statusOK || reportMode.Unmarshal(body, &r) != nil {
		return Report{}, false
	}
	r.Name, r.Release = oneLine(r.Name), oneLine(r.Release)
	for i := range r.Copies {
		r.Copies[i].Node = oneLine(r.Copies[i].Node)
	}
	for _, list := range [][]string{r.NotReady, r.Warnings} {
		for i, text := range list {
			list[i] = oneLine(text)
		}
	}
	return r, true
}

// oneLine truncates a member's text and sanitizes it for display in a table.
func oneLine(text string) string { return safetext.Line(text[:min(len(text), maxReason)]) }

// report returns this node's report. It returns false until the handlers are set.
func (n *Node) report(ctx context.Context) (r Report, ok bool) {
	select {
	case <-n.handlersSet:
	default:
		return r, false
	}
	if n.handlers.Report == nil {
		return r, false
	}
	return n.handlers.Report(ctx), true
}

// answerReport answers a member that asks for this node's report.
func (n *Node) answerReport(ctx context.Context) (peernet.Status, []byte) {
	r, ok := n.report(ctx)
	if !ok {
		return statusUnavailable, nil
	}
	return statusOK, encodeCBOR(r)
}
