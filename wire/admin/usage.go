package admin

import (
	"time"

	"github.com/kmsd/kmsd/wire"
)

// GetUsageRequest asks what the accounts have used in a month. GetAccountUsage takes the same parameters, and
// reports only the caller's account.
type GetUsageRequest struct {
	Month string `json:"month"` // in UTC, like 2026-12
	// Marker is the NextMarker of the previous page; nil for the first one.
	Marker *string `json:"marker,omitempty"`
	// By is "key" (the default) or "account". With "account", a page has one line for each account, which sums
	// up to 50,000 keys. An account with more keys continues on the next page.
	By *string `json:"by,omitempty"`
}

// UsageByAccount is a value of GetUsageRequest.By.
const UsageByAccount = "account"

// GetUsageResponse holds some of a month's usage, in the order of accounts and keys.
type GetUsageResponse struct {
	Month  string  `json:"month"`
	Prices Prices  `json:"prices"`
	Usage  []Usage `json:"usage"`
	// Secrets is set if the cluster has, or has had, secrets or parameters. For one account, it is
	// set if the page has their usage.
	Secrets bool `json:"secrets,omitempty"`
	// Missing are records that are not counted, since this node does not have them. It is on the
	// first page.
	Missing []MissingRecords `json:"missing,omitempty"`
	// NextMarker gets the next page; empty on the last one.
	NextMarker string `json:"nextMarker,omitempty"`
}

// Usage is one account's charge for one key, or for everything without a key: such requests,
// secrets and parameters.
type Usage struct {
	AccountID string `json:"accountId"`
	KeyARN    string `json:"keyArn,omitempty"`
	// KeyMonths are charged to the key's owner: the key's hours divided by the hours in the month,
	// with another key-month for each of the first two rotations.
	KeyMonths float64 `json:"keyMonths"`
	// SecretMonths and ParameterMonths are like KeyMonths, for secrets and advanced parameters.
	SecretMonths    float64 `json:"secretMonths,omitempty"`
	ParameterMonths float64 `json:"parameterMonths,omitempty"`
	// Requests are charged to the calling account.
	Requests Requests `json:"requests"`
	Cost     float64  `json:"cost"` // in the currency of the prices
}

// AddToAccount adds a line to the sum of its account, which is the last of sums or is appended to them.
func (u *Usage) AddToAccount(sums []Usage) []Usage {
	if len(sums) == 0 || sums[len(sums)-1].AccountID != u.AccountID {
		sums = append(sums, Usage{AccountID: u.AccountID})
	}
	sum := &sums[len(sums)-1]
	sum.KeyMonths += u.KeyMonths
	sum.SecretMonths += u.SecretMonths
	sum.ParameterMonths += u.ParameterMonths
	sum.Cost += u.Cost
	sum.Requests.Plain += u.Requests.Plain
	sum.Requests.RSA2048 += u.Requests.RSA2048
	sum.Requests.Asymmetric += u.Requests.Asymmetric
	sum.Requests.DataKeyPairECC += u.Requests.DataKeyPairECC
	sum.Requests.DataKeyPairRSA += u.Requests.DataKeyPairRSA
	sum.Requests.Secrets += u.Requests.Secrets
	sum.Requests.Parameters += u.Requests.Parameters
	return sums
}

// Requests are numbers of requests by their class on AWS KMS's price list.
type Requests struct {
	Plain          uint64 `json:"plain"`
	RSA2048        uint64 `json:"rsa2048"`
	Asymmetric     uint64 `json:"asymmetric"`
	DataKeyPairECC uint64 `json:"dataKeyPairEcc"`
	DataKeyPairRSA uint64 `json:"dataKeyPairRsa"`
	// Secrets are the calls of Secrets Manager. Parameters are the charged interactions of Parameter Store.
	Secrets    uint64 `json:"secrets,omitempty"`
	Parameters uint64 `json:"parameters,omitempty"`
}

// Prices are for one month of a key, a secret or an advanced parameter, and for 10,000 requests of each class.
type Prices struct {
	KeyMonth       float64 `json:"keyMonth"`
	Plain          float64 `json:"plain"`
	RSA2048        float64 `json:"rsa2048"`
	Asymmetric     float64 `json:"asymmetric"`
	DataKeyPairECC float64 `json:"dataKeyPairEcc"`
	DataKeyPairRSA float64 `json:"dataKeyPairRsa"`
	// The following are omitted if they are 0.
	SecretMonth    float64 `json:"secretMonth,omitempty"`
	ParameterMonth float64 `json:"parameterMonth,omitempty"`
	Secrets        float64 `json:"secrets,omitempty"`
	Parameters     float64 `json:"parameters,omitempty"`
}

// Cost returns what key-months and requests cost.
func (p *Prices) Cost(keyMonths float64, r *Requests) float64 {
	return keyMonths*p.KeyMonth + (float64(r.Plain)*p.Plain+float64(r.RSA2048)*p.RSA2048+float64(r.Asymmetric)*p.Asymmetric+
		float64(r.DataKeyPairECC)*p.DataKeyPairECC+float64(r.DataKeyPairRSA)*p.DataKeyPairRSA+
		float64(r.Secrets)*p.Secrets+float64(r.Parameters)*p.Parameters)/10_000
}

// MissingRecords is a part of a node's audit log that is not counted, or not searched.
type MissingRecords struct {
	NodeID string `json:"nodeId"`
	Name   string `json:"name,omitempty"` // of the node
	// From and To are the times of the records before and after the gap. Each is absent if there is
	// no such record.
	From *time.Time `json:"from,omitempty"`
	To   *time.Time `json:"to,omitempty"`
	// Records is the number of missing records. It is absent if unknown.
	Records uint64 `json:"records,omitempty"`
	// Reason is set, and NodeID empty, where the records of any node may be missing.
	Reason string `json:"reason,omitempty"`
}

// The values of MissingRecords.Reason.
const (
	// MissingBeforeBackup is for the time before the cluster was made from a backup, which holds no records.
	MissingBeforeBackup = "beforeBackup"
	// MissingDamagedTotals is for the time before the node's totals were found damaged. Only the
	// records that it still had were counted again.
	MissingDamagedTotals = "damagedTotals"
)

var (
	ruleMonth       = wire.TextRule{Min: 7, Max: 7, Pattern: matching("[0-9]{4}-[0-9]{2}")}
	ruleUsageBy     = wire.TextRule{Values: []string{"key", UsageByAccount}}
	ruleUsageMarker = wire.TextRule{Min: 1, Max: 256, Pattern: matching("[a-z0-9/-]+")}
)

func (v *GetUsageRequest) check(c *wire.Checker) {
	requiredText(c, "month", v.Month, &ruleMonth)
	c.OptionalText("marker", v.Marker, &ruleUsageMarker)
	c.OptionalText("by", v.By, &ruleUsageBy)
}

// AppendJSON implements wire.Response.
func (v *GetUsageResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
