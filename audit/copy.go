package audit

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// A Copy is the record of a call in another account's trail. That account either owns a key that
// the call used (AWS KMS: "Logging AWS KMS API calls with AWS CloudTrail"), or is the operator
// account, whose role the calling service uses. A Copy differs from the caller's record in its
// event ID and recipient, and shows only as much of the caller as a key's owner may know.
type Copy struct {
	EventID string // a fresh UUID
	Account string // the recipient, 12 digits
}

// EventIn returns the call's event ID in an account's trail: the ID of the account's copy if there
// is one, and otherwise the record's own.
func (r *Record) EventIn(account string) string {
	for i := range r.Copies {
		if r.Copies[i].Account == account {
			return r.Copies[i].EventID
		}
	}
	return r.EventID
}

// copies returns the copies that are written with the record. The operator account gets a copy of
// every call by its services, even a denied one.
func (r *Record) copies() []Copy {
	switch {
	case !r.denied():
		return r.Copies
	case !r.Principal.IsService():
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.Copies), func(c Copy) bool { return c.Account != r.Principal.Service.Operator })
}

// visibleToOperator reports whether the operator account gets a copy of the record, or this is that
// copy.
func (r *Record) visibleToOperator() bool {
	return r.Principal.IsService() || r.invokedBy != "" && r.RecipientAccount != ""
}

// operatorView returns a service's call as the operator account sees it: with the role session that
// the service used and the call's real source. All other accounts see only the service.
func (r *Record) operatorView() *Record {
	if !r.Principal.IsService() || r.recipient() != r.Principal.Service.Operator {
		return r
	}
	own, s := *r, r.Principal.Service
	own.Principal.Type, own.Principal.Account, own.Principal.ARN = awstypes.PrincipalAssumedRole, s.Operator, s.Session
	own.copied, own.invokedBy = false, s.Principal()
	return &own
}

// denied reports whether the record is of a denied call, which only the caller's account sees.
func (r *Record) denied() bool { return r.Err != nil && r.Err.Code == awstypes.CodeAccessDenied }

// appendCopy appends a copy of the record, as AppendJSON does.
func (r *Record) appendCopy(dst []byte, c Copy) []byte {
	owners := *r
	owners.EventID, owners.RecipientAccount, owners.copied = c.EventID, c.Account, true
	if r.EventName == "GetParameters" {
		owners.keepParametersOf(c.Account)
	}
	return owners.AppendJSON(dst)
}

// keepParametersOf removes other accounts' parameters from a copy of a batch's record. If there are
// any, it also removes the error's message, which can name their keys.
func (r *Record) keepParametersOf(account string) {
	var batch struct{ Names []string }
	_ = r.RequestParameters.Unmarshal(&batch) // on failure, the copy names nothing
	own := slices.DeleteFunc(batch.Names, func(name string) bool {
		arn, _ := awstypes.ParseARN(strings.TrimSpace(name))
		return arn.Account != account
	})
	var params Params
	params.Strings("names", own)
	params.Include(r.RequestParameters, "names")
	r.RequestParameters = params
	r.Additional = Params{} // it lists the versions of all accounts' parameters
	r.Resources = slices.DeleteFunc(slices.Clone(r.Resources), func(res Resource) bool { return res.Account != account })
	if r.Err != nil && len(own) < len(batch.Names) {
		r.Err = &awstypes.Error{Code: r.Err.Code}
	}
}

// IdentityIn returns the userIdentity that an account's trail has for a principal's calls.
func IdentityIn(account string, p awstypes.Principal) []byte {
	r := Record{Principal: p, RecipientAccount: account, copied: p.Account != account}
	return r.appendIdentity(nil)
}

// appendOtherAccount appends the userIdentity of a caller from another account (CloudTrail
// userIdentity element: AWSAccount).
func (r *Record) appendOtherAccount(dst []byte) []byte {
	dst = appendMember(append(dst, '{'), "type", "AWSAccount")
	dst = appendMember(dst, "principalId", r.Principal.UniqueID)
	dst = appendMember(dst, "accountId", r.Principal.Account)
	if r.InvokedBy != "" {
		dst = appendMember(dst, "invokedBy", r.InvokedBy)
	}
	return append(dst, '}')
}
