package admin

import "time"

// GetTrafficRequest asks for the cluster's recent traffic.
type GetTrafficRequest struct{}

// GetTrafficResponse holds the API requests of the last hour. Members that do not respond are missing.
type GetTrafficResponse struct {
	Nodes []NodeTraffic `json:"nodes"` // sorted by MemberID
}

// NodeTraffic holds the requests that one node has answered.
type NodeTraffic struct {
	MemberID string `json:"memberId"`
	Name     string `json:"name,omitempty"`
	// Minutes are the finished minutes since the node's start, at most 60, oldest first.
	Minutes []TrafficMinute `json:"minutes"`
}

// TrafficMinute describes the requests of one minute.
type TrafficMinute struct {
	Start    time.Time `json:"start"`
	Requests uint64    `json:"requests"`
	// Errors is how many of the requests failed through a fault of the server.
	Errors uint64 `json:"errors"`
	// P50 and P99 are percentiles of the latency, estimated from a histogram. They are absent
	// without requests.
	P50 float64 `json:"p50Milliseconds,omitempty"`
	P99 float64 `json:"p99Milliseconds,omitempty"`
}

// AppendJSON implements wire.Response.
func (v *GetTrafficResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
