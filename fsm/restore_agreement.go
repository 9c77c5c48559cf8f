package fsm

import (
	"errors"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// Agreement is an account's consent to restoring a key, secret, parameter or KMIP object from a backup.
type Agreement struct {
	Key string `cbor:"1,keyasint"` // ARN
	// Until is when the agreement expires, in milliseconds since 1970.
	Until int64 `cbor:"2,keyasint"`
}

// MaxAgreements limits the agreements of an account.
const MaxAgreements = 100

// Agreed returns when the account's consent to restoring a key expires, or 0 if there is no valid
// consent.
func (a *Account) Agreed(key string, now int64) (until int64) {
	for _, g := range a.Agreements {
		if g.Key == key && g.Until > now {
			return g.Until
		}
	}
	return 0
}

// AgreeToRestoreKey adds an agreement to an account. It replaces an older agreement for the same
// key, and removes expired ones.
type AgreeToRestoreKey struct {
	Account   string    `cbor:"1,keyasint"`
	Agreement Agreement `cbor:"2,keyasint"`
}

func (c AgreeToRestoreKey) command() (Type, uint8) {
	if IsValueARN(c.Agreement.Key) {
		return TypeAgreeToRestoreKey, 2
	}
	return TypeAgreeToRestoreKey, 1
}

// maxValueARN is above the length of every ARN of a secret, parameter or KMIP object.
const maxValueARN = 1100

// IsValueARN reports whether text has the form of the full ARN of a secret, parameter or KMIP object.
func IsValueARN(text string) bool {
	arn, ok := awstypes.ParseARN(text)
	if !ok || len(text) > maxValueARN {
		return false
	}
	name := arn.Resource[strings.IndexAny(arn.Resource, ":/")+1:]
	switch arn.Service {
	case "secretsmanager":
		dash := strings.LastIndexByte(name, '-')
		s := Secret{Account: arn.Account, Region: arn.Region, Name: name[:max(dash, 0)], Suffix: name[dash+1:]}
		return s.Ref().check() == nil && s.ARN() == text
	case "ssm":
		id := ParameterID{Account: arn.Account, Region: arn.Region, Path: name}
		return id.check() == nil && id.ARN() == text
	}
	group, id, _ := strings.Cut(name, "/")
	g := KMIPGroup{Account: arn.Account, Region: arn.Region, Name: group}
	return checkKMIPObjectID(g, id) == nil && g.ObjectARN(id) == text
}

func (c AgreeToRestoreKey) check() error {
	key, ok := awstypes.ParseARN(c.Agreement.Key)
	if IsValueARN(c.Agreement.Key) && key.Account == c.Account && c.Agreement.Until > 0 {
		return nil
	}
	id, isKey := strings.CutPrefix(key.Resource, "key/")
	if !ok || !isKey || key.Account != c.Account || c.Agreement.Key != awstypes.KeyARN(key.Region, c.Account, id) || c.Agreement.Until <= 0 {
		return errors.New("an agreement without an end, or about no key of the account")
	}
	return checkKeyRef(c.Account, key.Region, id)
}

func agreeToRestoreKey(t *txn, c *AgreeToRestoreKey) (*awstypes.Error, error) {
	if refusal := t.checkAccount(c.Account); refusal != nil {
		return refusal, nil
	}
	next := *t.state.get(tableAccounts, c.Account).(*Account)
	next.Agreements = slices.DeleteFunc(slices.Clone(next.Agreements), func(g Agreement) bool {
		return g.Key == c.Agreement.Key || g.Until <= t.now
	})
	if len(next.Agreements) >= MaxAgreements {
		return limitExceeded("The account has agreed to the return of too many keys at once."), nil
	}
	next.Agreements = append(next.Agreements, c.Agreement)
	t.put(tableAccounts, &next)
	return nil, nil
}

// endAgreement removes an account's agreement to a restore that has finished.
func (t *txn) endAgreement(account, arn string) {
	old, ok := t.state.get(tableAccounts, account).(*Account)
	if !ok {
		return
	}
	next := *old
	next.Agreements = slices.DeleteFunc(slices.Clone(old.Agreements), func(g Agreement) bool { return g.Key == arn })
	if len(next.Agreements) == len(old.Agreements) {
		return
	}
	if len(next.Agreements) == 0 {
		next.Agreements = nil
	}
	t.put(tableAccounts, &next)
}
