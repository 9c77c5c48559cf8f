package admin

import "encoding/json"

// ProbeClusterRequest makes every member run the checks of kmsd doctor. It has no parameters, so a caller cannot
// choose what the nodes connect to.
type ProbeClusterRequest struct{}

// ProbeClusterResponse holds the results of the checks that each member has run.
type ProbeClusterResponse struct {
	Nodes []NodeProbe `json:"nodes"` // sorted by MemberID
}

// NodeProbe holds the results of one member.
type NodeProbe struct {
	MemberID string `json:"memberId"`
	Name     string `json:"name,omitempty"`
	// Problem says why the member ran no checks. It is absent if it did.
	Problem string        `json:"problem,omitempty"`
	Results []CheckResult `json:"results,omitempty"`
	// Facts help kmsd doctor to choose the next step. Their format is private.
	Facts json.RawMessage `json:"facts,omitempty"`
}

// CheckResult is one finding of kmsd doctor.
type CheckResult struct {
	// Check names the subject, such as ports or seal. Later releases may add names.
	Check string `json:"check"`
	// Level is ok, warning, failed, or skipped for a check that could not be made.
	Level string `json:"level"`
	// Text contains no error messages, paths or URLs. Those are in Detail.
	Text   string `json:"text"`
	Detail string `json:"detail,omitempty"`
	// Fix is a shell command, as in Fix.Command. It is absent if Level is ok.
	Fix string `json:"fix,omitempty"`
	// Kind and Subject are as in Fix. Most results that are not warnings of the status have neither.
	Kind    string `json:"kind,omitempty"`
	Subject string `json:"subject,omitempty"`
}

// AppendJSON implements wire.Response.
func (v *ProbeClusterResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
