package fsm

import (
	"errors"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// PasswordPolicy is an account's password policy (AWS IAM: UpdateAccountPasswordPolicy). kmsd has
// no passwords, so it only stores the policy and returns it.
type PasswordPolicy struct {
	MinLength   uint32 `cbor:"1,keyasint"`
	Symbols     bool   `cbor:"2,keyasint,omitempty"`
	Numbers     bool   `cbor:"3,keyasint,omitempty"`
	Uppercase   bool   `cbor:"4,keyasint,omitempty"`
	Lowercase   bool   `cbor:"5,keyasint,omitempty"`
	UsersChange bool   `cbor:"6,keyasint,omitempty"`
	// MaxAge is in days, and Reuse is a number of previous passwords. 0 means no limit.
	MaxAge uint32 `cbor:"7,keyasint,omitempty"`
	Reuse  uint32 `cbor:"8,keyasint,omitempty"`
	// HardExpiry is nil if the account has not set it.
	HardExpiry *bool `cbor:"9,keyasint,omitempty"`
}

// SetAccount replaces an account's alias and password policy. The leader derived the command from
// the record that it read, which is among the command's preconditions.
type SetAccount struct {
	ID string `cbor:"1,keyasint"`
	// Alias and Passwords are the new values of the Account fields with these names.
	Alias     string          `cbor:"2,keyasint,omitempty"`
	Passwords *PasswordPolicy `cbor:"3,keyasint,omitempty"`
}

func (SetAccount) command() (Type, uint8) { return TypeSetAccount, 1 }

func (c SetAccount) check() error {
	if !awstypes.ValidAccount(c.ID) {
		return errors.New("not an account id")
	}
	return nil
}

func setAccount(t *txn, c *SetAccount) (*awstypes.Error, error) {
	if refusal := t.checkAccount(c.ID); refusal != nil {
		return refusal, nil
	}
	a := *t.state.get(tableAccounts, c.ID).(*Account)
	if c.Alias != "" && c.Alias != a.Alias {
		if has, _ := t.state.owned(accountsByAlias, c.Alias); has != nil {
			return alreadyExists("The account alias " + c.Alias + " already exists."), nil
		}
	}
	a.Alias, a.Passwords = c.Alias, c.Passwords
	t.put(tableAccounts, &a)
	return nil, nil
}
