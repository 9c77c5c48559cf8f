package fsm

import (
	"errors"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// ParameterSetting is a service setting of Parameter Store that an account has changed in a Region.
type ParameterSetting struct {
	Versioned
	Account string `cbor:"1,keyasint"`
	Region  string `cbor:"2,keyasint"`
	ID      string `cbor:"3,keyasint"` // such as /ssm/parameter-store/default-parameter-tier
	Value   string `cbor:"4,keyasint,omitempty"`
	// Modified is in milliseconds since 1970, and ModifiedBy is the caller's ARN.
	Modified   int64  `cbor:"5,keyasint,omitempty"`
	ModifiedBy string `cbor:"6,keyasint,omitempty"`
}

func (s *ParameterSetting) appendID(dst []byte) []byte {
	return appendJoined(dst, s.Account, s.Region, s.ID)
}

// ParameterSetting returns a service setting, unless it has its default value.
func (v *View) ParameterSetting(account, region, id string) (*ParameterSetting, bool) {
	s, ok := v.get(tableParameterSettings, account, region, id).(*ParameterSetting)
	return s, ok
}

// SetParameterSetting changes a service setting. An empty value resets it to its default.
type SetParameterSetting struct {
	Setting ParameterSetting `cbor:"1,keyasint"`
}

func (SetParameterSetting) command() (Type, uint8) { return TypeSetParameterSetting, 1 }

func (c SetParameterSetting) check() error {
	if s := &c.Setting; !awstypes.ValidAccount(s.Account) || !awstypes.ValidRegion(s.Region) || s.ID == "" || s.ModIndex != 0 {
		return errors.New("a service setting without account, Region or ID, or with an index")
	}
	return nil
}

func setParameterSetting(t *txn, c *SetParameterSetting) (*awstypes.Error, error) {
	s := &c.Setting
	if refusal := t.checkAccount(s.Account); refusal != nil {
		return refusal, nil
	}
	if s.Value != "" {
		t.put(tableParameterSettings, s)
	} else if existing := t.state.get(tableParameterSettings, s.Account, s.Region, s.ID); existing != nil {
		t.drop(tableParameterSettings, existing)
	}
	return nil, nil
}
