package fsm

import "github.com/kmsd/kmsd/internal/awstypes"

// A step of a purge deletes at most purgeItems secrets, parameters or KMIP objects, and starts on no
// further one after purgeRecords records.
const (
	purgeItems   = 256
	purgeRecords = 2048
)

// PurgeAccount deletes some of a closed account's values: secrets of the Region with their primaries
// and replicas, or else its parameters, or else KMIP objects of any Region, or else blocks of subjects and
// retirements. It leaves no task behind, so nothing more is deleted once a rollback has reopened the account.
type PurgeAccount struct {
	ID     string `cbor:"1,keyasint"`
	Region string `cbor:"2,keyasint,omitempty"`
}

func (PurgeAccount) command() (Type, uint8) { return TypePurgeAccount, 1 }

func (c PurgeAccount) check() error { return CloseAccount{ID: c.ID}.check() }

func purgeAccount(t *txn, c *PurgeAccount) (*awstypes.Error, error) {
	if refusal := t.checkClosed(c.ID); refusal != nil {
		return refusal, nil
	}
	first := func(index uint8, owner ...string) []element {
		o, _ := t.state.owned(index, owner...)
		found, _ := o.page("", purgeItems)
		return found
	}
	if secrets := first(secretsByName, c.ID, c.Region); len(secrets) > 0 {
		t.purgeSecrets(cast[*Secret](secrets))
	} else if parameters := first(parametersByPath, c.ID, c.Region); len(parameters) > 0 {
		t.purgeParameters(cast[*Parameter](parameters))
	} else if objects := first(kmipObjectsInOrder, c.ID); len(objects) > 0 {
		for _, o := range cast[*KMIPObject](objects) {
			t.drop(tableKMIPObjects, o)
		}
		t.eraseValues()
	} else {
		for _, b := range cast[*SubjectBlock](first(blocksByOwner, c.ID)) {
			t.drop(tableSubjectBlocks, b)
		}
		for _, r := range cast[*Retirement](first(retirementsByOwner, c.ID)) {
			t.drop(tableRetirements, r)
		}
	}
	return nil, nil
}

func (t *txn) checkClosed(account string) *awstypes.Error {
	if !isClosed(t.state.get(tableAccounts, account)) {
		return conflictError("The account " + account + " is not closed.")
	}
	return nil
}

// purgeSecrets deletes a primary together with its replicas, so that no link is left dangling.
func (t *txn) purgeSecrets(secrets []*Secret) {
	st := &secretTxn{txn: t}
	for _, s := range secrets {
		if len(t.changes) >= purgeRecords {
			break
		}
		if primary := t.state.secretNamed(s.Account, s.Primary, s.Name); primary != nil {
			s = primary
		}
		for _, r := range s.Replicas {
			if replica := t.state.secretNamed(s.Account, r.Region, s.Name); r.Linked && replica != nil {
				st.destroySecret(replica)
			}
		}
		st.destroySecret(s)
	}
	t.updatePolicyRefs(st.removed, nil, nil)
}

func (t *txn) purgeParameters(parameters []*Parameter) {
	n := 0
	for records := 0; n < len(parameters) && records < purgeRecords; n++ {
		records += 1 + len(parameters[n].Versions())
	}
	t.dropParameters(parameters[:n]...)
}

// AccountValues is what an account stores toward its byte quota, apart from keys. Secrets includes replicas.
type AccountValues struct {
	Secrets, Parameters, KMIPObjects int
	Bytes                            int64
	// Blocks and Retirements count the blocks of subjects and the retired materials, which are outside that quota.
	Blocks, Retirements int
	// Region is one that has secrets or parameters, or empty.
	Region string
}

// AccountValues counts an account's values. They are not added to the read set.
func (v *View) AccountValues(account string) AccountValues {
	size := func(index uint8, owner ...string) int {
		o, mod := v.root.owned(index, owner...)
		v.raiseMaxIndex(mod)
		if o == nil {
			return 0
		}
		return o.tree.Len()
	}
	values := AccountValues{KMIPObjects: size(kmipObjectsInOrder, account), Blocks: size(blocksByOwner, account), Bytes: v.root.bytesOf(account).values}
	values.Retirements = size(retirementsByOwner, account)
	for _, owner := range v.ValueOwners() {
		if owner.Account == account {
			values.Secrets += size(secretsByName, account, owner.Region)
			values.Parameters += size(parametersByPath, account, owner.Region)
			values.Region = owner.Region
		}
	}
	return values
}
