package compare

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/service"
)

// A repeat describes what the source has done to one resource, with the commands that do the same here.
type repeat struct {
	*comparison
	item *Item
	// onlyThere is set if the live state has not changed the resource since the fork.
	onlyThere bool
	revokes   bool
}

// change notes one thing that the source has done. command repeats it, or is empty. Its arguments alternate
// between names of flags and their values, and the values without a flag come first, with empty names.
func (r *repeat) change(detail, command string, arguments ...string) {
	if !slices.Contains(r.item.Details, detail) {
		r.item.Details = append(r.item.Details, detail)
	}
	if command == "" {
		return
	}
	if r.item.Region != "" && strings.HasPrefix(command, "aws ") {
		arguments = append(arguments, "--region", r.item.Region)
	}
	var positional []string
	for len(arguments) > 0 && arguments[0] == "" {
		positional = append(positional, arguments[1])
		arguments = arguments[2:]
	}
	line := safetext.NewCommand(command, positional...)
	for flag := range slices.Chunk(arguments, 2) {
		line = line.Flag(flag[0], flag[1])
	}
	r.item.Commands = append(r.item.Commands, line.String())
}

// revoke is change for something that may have taken access away.
func (r *repeat) revoke(detail, command string, arguments ...string) {
	r.revokes = true
	r.change(detail, command, arguments...)
}

// policy returns the text of one of the source's policies, on one line.
func (r *repeat) policy(hash [32]byte) string { return compactPolicy(r.source, hash) }

// samePolicy ignores white space, which the printed commands do not keep.
func (r *repeat) samePolicy(here, there [32]byte) bool {
	if here == there {
		return true
	}
	text := r.policy(there)
	return text != "" && text == compactPolicy(r.live, here)
}

// PolicyCommand returns the command that gives a restored key the policy that it has in the source.
func PolicyCommand(source *fsm.Snapshot, key *fsm.Key) string {
	r := &repeat{comparison: &comparison{source: source}, item: &Item{Region: key.Region}}
	r.keyPolicy(key)
	return r.item.Commands[0]
}

func compactPolicy(state *fsm.Snapshot, hash [32]byte) string {
	text, _ := state.View().PolicyText(hash)
	var line bytes.Buffer
	if json.Compact(&line, []byte(text)) != nil {
		return text
	}
	return line.String()
}

// boundPolicy is policy for one that names its principals by their unique IDs.
func (r *repeat) boundPolicy(hash [32]byte) string {
	stored := r.policy(hash)
	if text, err := service.ShowPolicy(r.source.View(), stored); err == nil {
		return text
	}
	return stored
}

// The limits of a waiting period, in days.
const shortestWindow, longestWindow = 7, 30

// window returns the waiting period, in days, that comes closest to a deletion date of the source.
func (r *repeat) window(date int64) string {
	const day = 24 * 60 * 60 * 1000
	days := (date - r.live.Time() + day/2) / day
	return strconv.FormatInt(min(max(days, shortestWindow), longestWindow), 10)
}

const (
	deletedThere = "deleted there"
	changedThere = "changed there"
	// noWindow replaces a command that could not be undone if the comparison is wrong.
	noWindow = "; deleting it has no recovery window, so check that it is unused, and delete it yourself"
)

func (r *repeat) describe(d *fsm.Difference) {
	switch {
	case d.Kind == "tags":
		here, _ := d.Here.([]fsm.Tag)
		there, _ := d.There.([]fsm.Tag)
		r.keyTags(here, there)
	case d.There == nil:
		r.deletion(d.Here)
	case d.Here == nil:
		r.creation(d.There)
	default:
		r.update(d.Here, d.There)
	}
}

// creation describes a resource without a key or value that only the source has.
func (r *repeat) creation(record any) {
	view := r.live.View()
	switch there := record.(type) {
	case *fsm.SubjectBlock:
		r.subjectBlock(nil, there)
		return
	case *fsm.Retirement:
		r.retirement(there)
		return
	case *fsm.SignOn:
		r.signOn(there)
		return
	case *fsm.Alias:
		key := fsm.Key{Account: there.Account, Region: there.Region, ID: there.KeyID}
		r.alias(there, "kmsd key alias", "", key.ARN(), "", there.Name)
		return
	case *fsm.Identity:
		if here, ok := view.IdentityNamed(there.Account, there.Kind, there.Name); ok { // it was created again
			r.identity(here, there)
			return
		}
	}
	r.change("exists only there", "")
}

// deletion describes a resource that only the live state has.
func (r *repeat) deletion(record any) {
	switch here := record.(type) {
	case *fsm.SecretVersion, *fsm.ParameterVersion: // old versions go without a request
	case *fsm.SubjectBlock: // only lifted blocks and those of closed accounts are deleted
	case *fsm.Retirement:
		r.change("not retired there", "kmsd key retire-material --undo", "", r.primaryOf(here), "--material", here.MaterialID)
	case *fsm.SignOn:
		r.revoke(deletedThere, "kmsd sso remove")
	case *fsm.Key:
		if !isPendingDeletion(here) {
			r.revoke(deletedThere, "kmsd key delete", "", here.ARN(), "--days", r.window(0))
		}
	case *fsm.Material:
		r.revoke(deletedThere+noWindow, "")
	case *fsm.Alias:
		r.revoke(deletedThere, "aws kms delete-alias", "--alias-name", here.Name)
	case *fsm.Grant:
		r.revoke(deletedThere, "aws kms revoke-grant", "--key-id", here.KeyID, "--grant-id", here.ID)
	case *fsm.CustomKeyStore:
		r.revoke(deletedThere, "aws kms delete-custom-key-store", "--custom-key-store-id", here.ID)
	case *fsm.Secret:
		if here.Deleted == 0 {
			r.revoke(deletedThere, "kmsd secret delete", "", here.ARN())
		}
	case *fsm.Parameter:
		if r.onlyThere || here.HasVersion(1) {
			r.revoke(deletedThere+noWindow, "")
		} else {
			r.revoke("either deleted there or created here", "")
		}
	case *fsm.KMIPObject:
		r.revoke("destroyed there: its KMIP client must repeat Destroy", "")
	case *fsm.KMIPClient:
		r.revoke(deletedThere, "kmsd kmip client revoke", "", here.Name)
	case *fsm.XKSProxyStore:
		r.revoke(deletedThere, "kmsd xks delete", "", here.Name)
	case *fsm.JoinToken:
		r.revoke("used or revoked there", "kmsd token revoke", "", here.ID)
	default:
		r.iamDeletion(record)
	}
}

// update describes a resource that both states have.
func (r *repeat) update(liveRecord, sourceRecord any) {
	switch here := liveRecord.(type) {
	case *fsm.Key:
		r.key(here, sourceRecord.(*fsm.Key))
	case *fsm.Alias:
		if there := sourceRecord.(*fsm.Alias); there.KeyID != here.KeyID {
			r.alias(there, "aws kms update-alias", "--alias-name", there.Name, "--target-key-id", there.KeyID)
		}
	case *fsm.Secret:
		r.secret(here, sourceRecord.(*fsm.Secret))
	case *fsm.Parameter:
		r.parameter(here, sourceRecord.(*fsm.Parameter))
	case *fsm.KMIPObject:
		r.kmipObject(here, sourceRecord.(*fsm.KMIPObject))
	case *fsm.KMIPClient:
		r.kmipClient(here, sourceRecord.(*fsm.KMIPClient))
	case *fsm.Account:
		r.account(here, sourceRecord.(*fsm.Account))
	case *fsm.AccessKey:
		r.accessKey(here, sourceRecord.(*fsm.AccessKey))
	case *fsm.Identity:
		r.identity(here, sourceRecord.(*fsm.Identity))
	case *fsm.ManagedPolicy:
		r.managedPolicy(here, sourceRecord.(*fsm.ManagedPolicy))
	case *fsm.OpenIDProvider:
		r.openIDProvider(here, sourceRecord.(*fsm.OpenIDProvider))
	case *fsm.InstanceProfile:
		r.instanceProfile(here, sourceRecord.(*fsm.InstanceProfile))
	case *fsm.CustomKeyStore:
		r.customStore(here, sourceRecord.(*fsm.CustomKeyStore))
	case *fsm.SAMLProvider:
		r.samlProvider(here, sourceRecord.(*fsm.SAMLProvider))
	case *fsm.XKSProxyStore:
		r.keyStore(sourceRecord.(*fsm.XKSProxyStore))
	case *fsm.SubjectBlock:
		r.subjectBlock(here, sourceRecord.(*fsm.SubjectBlock))
	case *fsm.Retirement: // both have retired the material, at different times
	case *fsm.SignOn:
		r.signOn(sourceRecord.(*fsm.SignOn))
	case []fsm.WrappedKey:
		r.encryption(keyARNs(here), keyARNs(sourceRecord.([]fsm.WrappedKey)))
	case *fsm.NodeRecord:
		r.revoke("removed there", "kmsd remove-peer", "", here.ID)
	default:
		r.change(changedThere, "")
	}
}

// otherSettings notes a difference for which there is no command here.
func (r *repeat) otherSettings(differ bool, which string) {
	switch {
	case differ && r.onlyThere:
		r.change(which+" "+changedThere, "")
	case differ:
		r.change(which+" not the same there", "")
	}
}

// clusterItems returns the revocations that are recorded for the whole cluster.
func (c *comparison) clusterItems() (items []Item) {
	if c.contained {
		return nil
	}
	add := func(verdict Verdict, kind, detail string, commands ...string) {
		items = append(items, Item{Verdict: verdict, Kind: kind, Name: "of the cluster", Details: []string{detail}, Commands: commands})
	}
	live, source := c.live.View(), c.source.View()
	here, there := live.Meta(), source.Meta()
	if there.SessionOffset != 0 && there.SessionOffset != here.SessionOffset {
		switch {
		case there.SessionsRevoked > here.SessionsRevoked, here.SessionOffset == 0:
			add(Revocation, "sessions", "revoked there", "kmsd account revoke-sessions")
		case here.SessionsRevoked == 0:
			add(Undecided, "sessions", "revoked there", "kmsd account revoke-sessions")
		}
	}
	// Only a rotation rewrites a term. One that has begun here counts, because it waits for a forked member's removal.
	rotatedThere := c.madeOnlyThere(live.Keyring()[0].ModIndex, source.Keyring()[0].ModIndex)
	if rotatedThere && here.RootRotation == nil {
		add(Revocation, "root key", "rotated there", "kmsd rotate-root")
	}
	if a, b := live.Authority(), source.Authority(); a != nil && b != nil && c.replacedThere(a.API, b.API, b.ModIndex) {
		add(Revocation, "API CA", "replaced there", "kmsd rotate-ca", "kmsd rotate-ca --finish")
	}
	if a, b := live.KMIPAuthority(), source.KMIPAuthority(); a != nil && b != nil && c.replacedThere(a.Current, b.Current, b.ModIndex) {
		add(Revocation, "KMIP CA", "replaced there", "kmsd kmip rotate-ca", "kmsd kmip rotate-ca --finish")
	}
	for _, recipient := range here.BackupRecipients() {
		if !slices.Contains(there.BackupRecipients(), recipient) && c.there.high < c.source.Index() {
			detail, command := "not a recipient there: "+backup.Abbreviate("", recipient), recipientsCommand(there)
			if command == "" {
				detail += ". If the recovery identity is split, add --holder to the command"
				command = "kmsd rotate-recovery"
			}
			if rotatedThere { // a rotation locks a recipient out only after its removal. Without the flag, the command asks
				command += " --rotate-root"
			}
			add(Undecided, "backup recipients", detail, command)
			break
		}
	}
	return items
}

func (c *comparison) madeOnlyThere(hereIndex, thereIndex uint64) bool {
	return hereIndex <= c.here.high && thereIndex > max(c.there.low, hereIndex)
}

// replacedThere reports whether the source has a newer CA than the live state. The index of the live record
// proves nothing: it also changes with the cluster CA, and with the first step of a rotation.
func (c *comparison) replacedThere(here, there fsm.AuthorityKey, thereIndex uint64) bool {
	if bytes.Equal(here.Cert, there.Cert) || c.there.isBeforeFork(thereIndex) {
		return false
	}
	hereCA, hereErr := x509.ParseCertificate(here.Cert)
	thereCA, thereErr := x509.ParseCertificate(there.Cert)
	return hereErr != nil || thereErr != nil || !hereCA.NotBefore.After(thereCA.NotBefore)
}

// recipientsCommand returns the command that sets a state's backup recipients, or "" if it has only the
// recovery identity.
func recipientsCommand(state *fsm.Cluster) string {
	if len(state.Recipients) == 0 {
		return ""
	}
	return safetext.NewCommand("kmsd backup recipients", state.Recipients...).String()
}
