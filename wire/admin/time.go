package admin

import (
	"time"

	"github.com/kmsd/kmsd/wire"
)

// ResumeDueRequest resumes the scheduled tasks that were suspended by a restore or by a jump of the clocks, and
// accepts the clocks' time.
type ResumeDueRequest struct {
	// Previewed is the time for which the caller has seen what is overdue, in milliseconds since 1970.
	// The call is refused if the leader's clock is more than an hour away from it.
	Previewed *int `json:"previewed,omitempty"`
}

// PreviewTimeRepairRequest shows what RepairTimeRequest would change.
type PreviewTimeRepairRequest struct{}

// RepairTimeRequest sets the cluster's time back to that of the clocks, and corrects dates in the future.
type RepairTimeRequest struct {
	// Previewed is the preview's ClockTime, and is checked as in ResumeDueRequest.
	Previewed *int `json:"previewed,omitempty"`
}

// TimeRepair is the response to PreviewTimeRepairRequest and RepairTimeRequest. A repeated
// RepairTimeRequest lists no changes.
type TimeRepair struct {
	ClusterTime time.Time `json:"clusterTime"` // before the repair
	ClockTime   time.Time `json:"clockTime"`
	// Records counts all records that change, including dates of creation and of last use.
	Records int `json:"records"`
	// Changes lists up to MaxOverdue changes of each action, and Omitted counts the others.
	Changes []TimeChange `json:"changes,omitempty"`
	Omitted int          `json:"omitted,omitempty"`
}

// TimeChange is a change that users notice.
type TimeChange struct {
	// Action is DeleteKey, RotateKey, DeleteSecret or RotateSecret for a task whose date moves,
	// ValidAgain for imported key material, DropJoinToken or DropAgreement.
	Action   string    `json:"action"`
	Resource string    `json:"resource"`
	Date     time.Time `json:"date"`
	NewDate  time.Time `json:"newDate,omitzero"`
}

func (v *ResumeDueRequest) check(c *wire.Checker) {
	c.Int("previewed", v.Previewed, &ruleTime)
}

func (v *RepairTimeRequest) check(c *wire.Checker) {
	(*ResumeDueRequest)(v).check(c)
}

// AppendJSON implements wire.Response.
func (v *TimeRepair) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
