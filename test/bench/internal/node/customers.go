package node

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/kmsapi"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// CustomerPrefix begins the names of customers' keys.
const CustomerPrefix = "prod/pay/tenants/"

// A Customer has a key, and a ciphertext under it.
type Customer struct {
	KeyID, Alias string
	Ciphertext   []byte
}

// BuildCustomers is like Build, for keys of the first account as docs/use/customer-keys.md makes them.
// Their last uses are spread over the past hour, as on a cluster that has been busy for longer.
func BuildCustomers(n int) (state *fsm.Machine, keyring *crypto.Keyring, customers []Customer, err error) {
	state, keyring, err = build(func(b *builder) error {
		var uses []fsm.Usage
		for i := range n {
			c, err := b.addCustomer(i)
			if err != nil {
				return err
			}
			customers = append(customers, c)
			uses = append(uses, fsm.Usage{
				Region: Region, KeyID: c.KeyID, Operation: "Decrypt", Time: b.now - rand.N(time.Hour).Milliseconds(),
				EventID: service.NewUUID(), RequestID: service.NewUUID(),
			})
		}
		slices.SortFunc(uses, func(a, b fsm.Usage) int { return a.Compare(&b) })
		for some := range slices.Chunk(uses, fsm.MaxUsages) {
			if err := b.add(fsm.RecordUsage{Entries: some}); err != nil {
				return err
			}
		}
		return nil
	})
	return state, keyring, customers, err
}

// addCustomer creates a key with the prefix's tag, an alias and yearly rotation.
func (b *builder) addCustomer(i int) (Customer, error) {
	account := AccountID(0)
	c := Customer{KeyID: KeyID(i), Alias: fmt.Sprintf("alias/%s%d", CustomerPrefix, i)}
	material, err := b.material(c.KeyID)
	if err != nil {
		return c, err
	}
	if c.Ciphertext, err = b.encrypt(material); err != nil {
		return c, err
	}
	return c, b.addAll(
		b.createKey(account, material, fsm.Tag{Key: ownership.Tag, Value: CustomerPrefix}),
		fsm.CreateAlias{Account: account, Region: Region, KeyID: c.KeyID, Name: c.Alias},
		fsm.SetKeyRotation{Account: account, Region: Region, KeyID: c.KeyID, Period: 365},
	)
}

// encrypt returns the ciphertext of a data key, without an encryption context.
func (b *builder) encrypt(m *fsm.Material) ([]byte, error) {
	secret, err := b.keyring.Open(kmsapi.MaterialPurpose, m.KeyID+"/"+m.ID, m.Sealed)
	if err != nil {
		return nil, err
	}
	opened, err := crypto.OpenMaterial(m.KeyID, secret)
	if err != nil {
		return nil, err
	}
	context, err := crypto.CanonicalContext(nil)
	if err != nil {
		return nil, err
	}
	return opened.Encrypt(nil, context, crypto.NewMaterial())
}
