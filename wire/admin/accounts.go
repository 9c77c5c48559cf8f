package admin

import (
	"time"

	"github.com/kmsd/kmsd/wire"
)

// AccountsPage is how many accounts ListAccounts returns at once.
const AccountsPage = 1000

// CreateAccountRequest creates an account with a root user and its first access key.
type CreateAccountRequest struct {
	// AccountID is the 12-digit ID. If it is nil, the cluster picks an unused one at random.
	AccountID *string `json:"accountId,omitempty"`
}

// ListAccountsRequest lists the cluster's accounts, including closed ones.
type ListAccountsRequest struct {
	// Marker is the NextMarker of the previous page; nil for the first one.
	Marker *string `json:"marker,omitempty"`
}

// CloseAccountRequest closes the account permanently.
type CloseAccountRequest struct {
	AccountID string `json:"accountId"` // 12 digits
}

// The values of Account.Status.
const (
	AccountActive = "Active"
	AccountClosed = "Closed"
)

// Account is an account of the cluster.
type Account struct {
	AccountID string    `json:"accountId"`
	Status    string    `json:"status"`
	Created   time.Time `json:"created"`
}

// ListAccountsResponse holds up to AccountsPage accounts, in ascending order of their
// ids.
type ListAccountsResponse struct {
	Accounts []Account `json:"accounts"`
	// NextMarker gets the next page; empty on the last one.
	NextMarker string `json:"nextMarker,omitempty"`
}

// CloseAccountResponse means that the account is closed.
type CloseAccountResponse struct{}

func (v *CreateAccountRequest) check(c *wire.Checker) {
	c.OptionalText("accountId", v.AccountID, &ruleAccountID)
}

func (v *ListAccountsRequest) check(c *wire.Checker) {
	c.OptionalText("marker", v.Marker, &ruleAccountID)
}

func (v *CloseAccountRequest) check(c *wire.Checker) {
	requiredText(c, "accountId", v.AccountID, &ruleAccountID)
}

// AppendJSON implements wire.Response.
func (v *ListAccountsResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *CloseAccountResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
