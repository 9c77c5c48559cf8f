package admin

import (
	"time"

	"github.com/kmsd/kmsd/wire"
)

// The bounds of the time for stale reads. They begin ten seconds into an outage.
const (
	MinStaleReads = 15 * time.Second
	MaxStaleReads = 72 * time.Hour
)

// StaleHeader is "true" in the responses of a node that serves stale reads.
const StaleHeader = "X-Kmsd-Stale"

// StartStaleReadsRequest lets a node serve reads without a quorum. It works only on the admin socket.
type StartStaleReadsRequest struct {
	Seconds *int `json:"seconds"` // required
}

// StopStaleReadsRequest ends a node's stale reads. It works only on the admin socket.
type StopStaleReadsRequest struct{}

// UnfenceRequest makes a node ignore the take-over that has fenced it. It works only on the admin socket.
type UnfenceRequest struct{}

// UnfenceResponse confirms that the node ignores the take-over.
type UnfenceResponse struct{}

// StaleReads describes a node's reads without a quorum.
type StaleReads struct {
	Serving bool `json:"serving"`
	// LastCurrent is when the node last proved its state current.
	LastCurrent time.Time `json:"lastCurrent,omitzero"`
	// Until is when stale reads end unless the node has contact with a leader before.
	Until time.Time `json:"until,omitzero"`
	// StartedUntil is when the effect of StartStaleReads ends.
	StartedUntil time.Time `json:"startedUntil,omitzero"`
}

var ruleStaleSeconds = wire.IntRule{Min: int(MinStaleReads / time.Second), Max: int(MaxStaleReads / time.Second)}

func (v *StartStaleReadsRequest) check(c *wire.Checker) {
	c.Required("seconds", v.Seconds != nil)
	c.Int("seconds", v.Seconds, &ruleStaleSeconds)
}

// AppendJSON implements wire.Response.
func (v *StaleReads) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *UnfenceResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
