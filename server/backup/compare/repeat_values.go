package compare

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

func isPendingDeletion(k *fsm.Key) bool {
	return k.State == awstypes.PendingDeletion || k.State == awstypes.PendingReplicaDeletion
}

func (r *repeat) keyPolicy(there *fsm.Key) {
	r.revoke("policy "+changedThere, "aws kms put-key-policy", "--key-id", there.ID, "--policy", r.boundPolicy(there.PolicyHash))
}

// onlyPurgeDeletes reports whether a key's own account cannot schedule its deletion.
func (r *repeat) onlyPurgeDeletes(k *fsm.Key) bool {
	account, exists := r.live.View().Account(k.Account)
	return k.Manager == awstypes.ManagerAWS || (exists && account.Status == fsm.StatusClosed)
}

func (r *repeat) key(here, there *fsm.Key) {
	if !r.samePolicy(here.PolicyHash, there.PolicyHash) && here.Manager == awstypes.ManagerCustomer {
		r.keyPolicy(there)
	}
	switch {
	case isPendingDeletion(there) && !isPendingDeletion(here) && r.onlyPurgeDeletes(here):
		r.revoke("scheduled for deletion there", "kmsd account purge --delete-keys", "", here.Account)
	case isPendingDeletion(there) && !isPendingDeletion(here):
		window := r.window(there.DeletionDate)
		if there.PendingWindow >= shortestWindow { // a primary key waits for its replicas
			window = fmt.Sprint(there.PendingWindow)
		}
		r.revoke("scheduled for deletion there", "kmsd key delete", "", here.ARN(), "--days", window)
	case isPendingDeletion(here) && !isPendingDeletion(there):
		r.change("not scheduled for deletion there", "kmsd key undelete", "", here.ARN())
		if there.State == awstypes.Enabled { // undelete leaves the key disabled
			r.change("enabled there", "kmsd key enable", "", here.ARN())
		}
	case there.State == awstypes.Disabled && here.State != awstypes.Disabled:
		r.revoke("disabled there", "kmsd key disable", "", here.ARN())
	case there.State == awstypes.Enabled && here.State == awstypes.Disabled && r.onlyThere:
		r.change("enabled there", "kmsd key enable", "", here.ARN())
	}
	r.otherSettings(here.Description != there.Description, "description")
	r.otherSettings(here.RotationPeriod != there.RotationPeriod, "automatic rotation")
	r.otherSettings(here.Replica != there.Replica, "primary Region")
	r.otherSettings(here.ValidTo != there.ValidTo, "expiration of the key material")
}

func (r *repeat) customStore(here, there *fsm.CustomKeyStore) {
	if there.State == awstypes.Disconnected && here.State != awstypes.Disconnected {
		r.revoke("disconnected there", "aws kms disconnect-custom-key-store", "--custom-key-store-id", here.ID)
	}
	r.change(changedThere, "")
}

func (r *repeat) keyStore(there *fsm.XKSProxyStore) {
	arguments := []string{"", there.Name}
	add := func(flag string, values []string) {
		if len(values) == 0 {
			values = []string{"*"}
		}
		for _, value := range values {
			arguments = append(arguments, flag, value)
		}
	}
	add("--key", there.Keys)
	add("--principal", there.Principals)
	add("--via", there.Services)
	add("--region", there.Regions)
	add("--rate", []string{fmt.Sprint(there.Rate)})
	r.revoke(changedThere, "kmsd xks set", arguments...)
}

func keyARNs(keys []fsm.WrappedKey) (arns []string) {
	for _, k := range keys {
		arns = append(arns, k.KeyARN)
	}
	return arns
}

// encryption describes a value that the source has moved. An operator who repeated only the deletion of
// the old key would lose the value.
func (r *repeat) encryption(here, there []string) {
	const move = "kmsd key move-values"
	left, added := without(here, there), without(there, here)
	switch {
	case len(there) == 0:
	case len(left) > 0:
		to := slices.Concat(added, there)[0]
		for _, from := range left {
			r.revoke("under the key "+to+" there: move it before you disable or delete "+from, move, "", from, "--to", to)
		}
	case !r.onlyThere: // the move was repeated
	case len(added) > 0:
		r.change("also under the key "+added[0]+" there", "")
	default:
		for _, key := range here {
			r.revoke("under newer material of its key there", move, "", key)
		}
	}
}

// keyTags counts every change as a revocation, because policies can depend on tags.
func (r *repeat) keyTags(here, there []fsm.Tag) {
	for _, tag := range removedTags(here, there) {
		r.revoke(changedThere, "aws kms untag-resource", "--key-id", r.item.Name, "--tag-keys", tag.Key)
	}
	for _, tag := range without(there, here) {
		text, _ := json.Marshal([]map[string]string{{"TagKey": tag.Key, "TagValue": tag.Value}})
		r.revoke(changedThere, "aws kms tag-resource", "--key-id", r.item.Name, "--tags", string(text))
	}
}

// without returns the elements of a list that another one lacks.
func without[T comparable](list, other []T) []T {
	return slices.DeleteFunc(slices.Clone(list), func(e T) bool { return slices.Contains(other, e) })
}

// alias omits the aliases of AWS managed keys, which no command sets.
func (r *repeat) alias(there *fsm.Alias, command string, arguments ...string) {
	if !strings.HasPrefix(there.Name, awstypes.ManagedAliasPrefix) {
		r.change("names the key "+there.KeyID+" there", command, arguments...)
	}
}

func (r *repeat) secret(here, there *fsm.Secret) {
	const aws = "aws secretsmanager "
	id := here.ARN()
	switch {
	case r.samePolicy(here.PolicyHash, there.PolicyHash):
	case there.PolicyHash == [32]byte{}:
		r.revoke("policy "+deletedThere, aws+"delete-resource-policy", "--secret-id", id)
	default:
		r.revoke("policy "+changedThere, aws+"put-resource-policy", "--secret-id", id, "--resource-policy", r.boundPolicy(there.PolicyHash))
	}
	if from, to := here.Holder(fsm.StageCurrent), there.Holder(fsm.StageCurrent); from != to && from != "" && to != "" {
		r.change("another version is current there", "kmsd secret rollback", "", id, "--to", to)
	}
	for _, stage := range without(there.Stages, here.Stages) {
		r.otherSettings(stage.Name != fsm.StageCurrent && stage.Name != fsm.StagePrevious, "label "+strconv.Quote(stage.Name))
	}
	for _, stage := range here.Stages {
		r.otherSettings(there.Holder(stage.Name) == "" && stage.Name != fsm.StagePrevious, "label "+strconv.Quote(stage.Name))
	}
	hereRegions, thereRegions := replicaRegions(here), replicaRegions(there)
	for _, region := range without(hereRegions, thereRegions) {
		r.revoke("replica "+deletedThere, aws+"remove-regions-from-replication", "--secret-id", id, "--remove-replica-regions", region)
	}
	for _, region := range without(thereRegions, hereRegions) {
		r.change("replicated there", aws+"replicate-secret-to-regions", "--secret-id", id, "--add-replica-regions", "Region="+region)
	}
	switch {
	case there.Deleted != 0 && here.Deleted == 0:
		r.revoke("scheduled for deletion there", "kmsd secret delete", "", id, "--days", r.window(there.DeletionDate))
	case there.Deleted == 0 && here.Deleted != 0:
		r.change("not scheduled for deletion there", "kmsd secret undelete", "", id)
	}
	r.tags(here.Tags, there.Tags, aws+"tag-resource", aws+"untag-resource", "--secret-id", id)
	r.otherSettings(here.Description != there.Description, "description")
	r.otherSettings(here.KeyID != there.KeyID, "KMS key")
	r.otherSettings(rotation(here) != rotation(there), "rotation")
	r.otherSettings(here.Primary != there.Primary, "primary Region")
}

func replicaRegions(s *fsm.Secret) (regions []string) {
	for _, replica := range s.Replicas {
		regions = append(regions, replica.Region)
	}
	return regions
}

// rotation returns the settings of a secret's rotation in a comparable form, or "" if it is off.
func rotation(s *fsm.Secret) string {
	r := s.Rotation
	if r == nil || !r.Enabled {
		return ""
	}
	return fmt.Sprintf("%q %d %q %q", r.FunctionARN, r.AfterDays, r.Schedule, r.Duration)
}

// tags is keyTags for other resources. add and remove are their commands, and target names the resource.
func (r *repeat) tags(here, there []fsm.Tag, add, remove string, target ...string) {
	run := func(tag fsm.Tag, command string, arguments ...string) {
		r.revoke("tag "+strconv.Quote(tag.Key)+" "+changedThere, command, slices.Concat(target, arguments)...)
	}
	for _, tag := range removedTags(here, there) {
		run(tag, remove, "--tag-keys", tag.Key)
	}
	for _, tag := range without(there, here) {
		text, _ := json.Marshal([]map[string]string{{"Key": tag.Key, "Value": tag.Value}})
		run(tag, add, "--tags", string(text))
	}
}

func removedTags(here, there []fsm.Tag) []fsm.Tag {
	return slices.DeleteFunc(slices.Clone(here), func(tag fsm.Tag) bool {
		return slices.ContainsFunc(there, func(t fsm.Tag) bool { return t.Key == tag.Key })
	})
}

func (r *repeat) parameter(here, there *fsm.Parameter) {
	target := []string{"--resource-arn", here.ARN()}
	if here.Share.ID != "" {
		target = append(target, "--policy-id", here.Share.ID, "--policy-hash", here.Share.Revision())
	}
	switch {
	case r.samePolicy(here.Share.Hash, there.Share.Hash):
	case there.Share.ID == "":
		r.revoke("policy "+deletedThere, "aws ssm delete-resource-policy", target...)
	default:
		r.revoke("policy "+changedThere, "aws ssm put-resource-policy", append(target, "--policy", r.boundPolicy(there.Share.Hash))...)
	}
	for _, label := range without(there.Labels, here.Labels) {
		r.change("labels "+changedThere, "aws ssm label-parameter-version",
			"--name", here.Name, "--parameter-version", strconv.FormatInt(label.Version, 10), "--labels", label.Name)
	}
	for _, label := range here.Labels {
		if !slices.ContainsFunc(there.Labels, func(l fsm.ParameterLabel) bool { return l.Name == label.Name }) {
			r.change("labels "+changedThere, "aws ssm unlabel-parameter-version",
				"--name", here.Name, "--parameter-version", strconv.FormatInt(label.Version, 10), "--labels", label.Name)
		}
	}
	r.tags(here.Tags, there.Tags, "aws ssm add-tags-to-resource", "aws ssm remove-tags-from-resource",
		"--resource-type", "Parameter", "--resource-id", here.Name)
}

// These are values of KMIP's State enumeration.
const (
	kmipDeactivated = 3
	kmipCompromised = 4
)

func (r *repeat) kmipObject(here, there *fsm.KMIPObject) {
	switch state := there.Metadata.State; {
	case state == kmipCompromised && here.Metadata.State != state:
		r.revoke("compromised there: its KMIP client must repeat Revoke", "")
	case state == kmipDeactivated && here.Metadata.State < state:
		r.revoke("deactivated there: its KMIP client must repeat Revoke", "")
	default:
		r.otherSettings(true, "attributes")
	}
}

func (r *repeat) kmipClient(here, there *fsm.KMIPClient) {
	hereKeys, thereKeys := fingerprints(here), fingerprints(there)
	revoked := without(hereKeys, thereKeys)
	switch {
	case len(revoked) == len(hereKeys):
		r.revoke("key pairs revoked there", "kmsd kmip client revoke", "", here.Name)
	case len(revoked) > 0:
		r.revoke("key pair revoked there", "kmsd kmip client revoke", "", here.Name, "--fingerprint", revoked[0])
	}
	r.otherSettings(len(without(thereKeys, hereKeys)) > 0, "certificates")
	r.otherSettings(here.Key != there.Key, "KMS key")
}

func fingerprints(c *fsm.KMIPClient) (all []string) {
	for _, certificate := range c.Certificates {
		sum := certificate.Fingerprint()
		all = append(all, hex.EncodeToString(sum[:]))
	}
	return all
}
