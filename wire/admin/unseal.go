package admin

import "github.com/kmsd/kmsd/wire"

// UnsealRequest is accepted at the admin socket of a node that waits for the shares of its seal. Without a share it
// only asks how many are missing.
type UnsealRequest struct {
	Share *string `json:"share,omitempty"`
	// Reset discards the shares that were submitted earlier.
	Reset *bool `json:"reset,omitempty"`
}

// UnsealResponse lists the sets of shares that can unseal the node. After kmsd seal change, there
// can be two.
type UnsealResponse struct {
	Sets []ShareSet `json:"sets"`
}

// ShareSet is the unseal progress of one set of shares.
type ShareSet struct {
	Set    string `json:"set"`
	Needed int    `json:"needed"`
	Given  []int  `json:"given"` // the numbers of the submitted shares; empty once the threshold is reached
	Open   bool   `json:"open"`
}

var ruleShare = wire.TextRule{Min: 1, Max: 1024, Hidden: true}

func (v *UnsealRequest) check(c *wire.Checker) {
	c.OptionalText("share", v.Share, &ruleShare)
}

// AppendJSON implements wire.Response.
func (v *UnsealResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
