package admin

import "github.com/kmsd/kmsd/wire"

// MaxNames is the maximum number of names in a ListNamesResponse.
const MaxNames = 500

// ListNamesRequest lists the aliases, secrets or parameters of the caller's account, in the Region of the signature,
// like the entries of a directory.
type ListNamesRequest struct {
	// Prefix begins each name. That of an alias includes "alias/". A parameter's leading slash is ignored.
	Prefix *string `json:"prefix,omitempty"`
	// Deleted includes the secrets whose deletion is scheduled.
	Deleted *bool `json:"deleted,omitempty"`
}

// ListNamesResponse has the first names.
type ListNamesResponse struct {
	// Names end at their first slash after the prefix, so that a folder is listed once.
	Names []string `json:"names"`
	// More is set if the list may be incomplete. A longer prefix finds the rest.
	More bool `json:"more,omitempty"`
}

var ruleNamePrefix = wire.TextRule{Max: 2048}

func (v *ListNamesRequest) check(c *wire.Checker) {
	c.OptionalText("prefix", v.Prefix, &ruleNamePrefix)
}

// AppendJSON implements wire.Response.
func (v *ListNamesResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
