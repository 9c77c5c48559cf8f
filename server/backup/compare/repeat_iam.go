package compare

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// iamDeletion describes a record of IAM that only the live state has.
func (r *repeat) iamDeletion(record any) {
	switch here := record.(type) {
	case *fsm.AccessKey:
		r.deletedAccessKey(here)
	case *fsm.Identity:
		r.revoke(deletedThere, "")
		r.mentionOwnDeletion(here)
		r.removePermissions(here, new(fsm.Identity))
		kind := kindName(here)
		r.revoke(deletedThere, "aws iam delete-"+kind, "--"+kind+"-name", here.Name)
	case *fsm.ManagedPolicy:
		r.revoke(deletedThere, "aws iam delete-policy", "--policy-arn", here.ARN())
	case *fsm.InstanceProfile:
		r.revoke(deletedThere, "aws iam delete-instance-profile", "--instance-profile-name", here.Name)
	case *fsm.OpenIDProvider:
		r.revoke(deletedThere, "aws iam delete-open-id-connect-provider", "--open-id-connect-provider-arn", here.ARN())
	case *fsm.SAMLProvider:
		r.revoke(deletedThere, "aws iam delete-saml-provider", "--saml-provider-arn", here.ARN())
	default:
		r.revoke(deletedThere, "")
	}
}

// deleteCommands has the commands for the identities that kmsd's own commands create, by their path.
var deleteCommands = map[string]string{awstypes.AppPath: "kmsd app delete", awstypes.PeoplePath: "kmsd user delete", awstypes.TeamPath: "kmsd team delete"}

// mentionOwnDeletion names kmsd's command for an identity. It does not replace IAM's commands, because
// it can refuse an identity that was changed with those.
func (r *repeat) mentionOwnDeletion(here *fsm.Identity) {
	name := here.Name
	if here.Path == awstypes.TeamPath {
		name = strings.TrimPrefix(name, "team-")
	}
	if command, ok := deleteCommands[here.Path]; ok {
		r.change("without the AWS CLI, run "+safetext.NewCommand(command, name).String()+", and compare again", "")
	}
}

var rotateCommands = map[string]string{awstypes.AppPath: "kmsd app rotate", awstypes.PeoplePath: "kmsd user rotate"}

// mentionOwnRotation names kmsd's command for a deleted access key whose user the source still has.
func (r *repeat) mentionOwnRotation(key *fsm.AccessKey) {
	live := r.live.View()
	user, isHere := live.Identity(key.UniqueID)
	_, isThere := r.source.View().Identity(key.UniqueID)
	if !isHere || !isThere || rotateCommands[user.Path] == "" {
		return
	}
	rotate := safetext.NewCommand(rotateCommands[user.Path], user.Name)
	var command string
	switch {
	case len(live.AccessKeys(key.Account, key.Type, key.UniqueID)) == 1:
		command = rotate.String() + ", then the same with --finish"
	case slices.Contains(user.Tags, fsm.Tag{Key: "kmsd:app-key", Value: key.ID}): // the new key of an open rotation
		command = rotate.Trusted("--cancel").String()
	default:
		command = rotate.Trusted("--finish").String()
	}
	r.change("without the AWS CLI, run "+command+", and compare again", "")
}

func (r *repeat) deletedAccessKey(here *fsm.AccessKey) {
	switch {
	case here.Type == awstypes.PrincipalUser:
		r.revoke(deletedThere, "aws iam delete-access-key", r.accessKeyArguments(here)...)
		r.mentionOwnRotation(here)
	case here.Type != awstypes.PrincipalRoot:
		r.revoke(deletedThere, "kmsd xks rotate", "", here.UniqueID)
	case here.Account == r.live.View().Meta().OperatorAccount:
		r.revoke(deletedThere, "kmsd root-credential reset")
	default:
		r.revoke(deletedThere, "kmsd account reset-root", "", here.Account)
	}
}

func (r *repeat) accessKeyArguments(k *fsm.AccessKey) []string {
	arguments := []string{"--access-key-id", k.ID}
	if user, ok := r.live.View().Identity(k.UniqueID); ok {
		arguments = append(arguments, "--user-name", user.Name)
	}
	return arguments
}

func (r *repeat) accessKey(here, there *fsm.AccessKey) {
	arguments := append(r.accessKeyArguments(here), "--status", there.Status)
	switch {
	case here.Status == there.Status:
	case there.Status == fsm.StatusInactive:
		r.revoke("deactivated there", "aws iam update-access-key", arguments...)
	case r.onlyThere:
		r.change("activated there", "aws iam update-access-key", arguments...)
	}
}

func (r *repeat) account(here, there *fsm.Account) {
	if there.Status == fsm.StatusClosed && here.Status != fsm.StatusClosed {
		r.revoke("closed there", "kmsd account close", "", here.ID)
	}
	switch {
	case canSign(here.Issuer) && !canSign(there.Issuer):
		r.revoke("outbound web identity federation disabled there", "aws iam disable-outbound-web-identity-federation")
	case here.Issuer != nil && !reflect.DeepEqual(here.Issuer, there.Issuer):
		r.revoke("outbound web identity federation "+changedThere, "")
	}
	r.otherSettings(here.Issuer == nil && there.Issuer != nil, "outbound web identity federation")
	r.otherSettings(here.Alias != there.Alias, "alias")
	r.otherSettings(!reflect.DeepEqual(here.Passwords, there.Passwords), "password policy")
}

func canSign(issuer *fsm.Issuer) bool {
	return issuer != nil && slices.ContainsFunc(issuer.Keys, func(k fsm.IssuerKey) bool { return k.Retired == 0 })
}

// kindName returns the word for an identity in the AWS CLI's commands.
func kindName(i *fsm.Identity) string {
	return map[fsm.IdentityKind]string{fsm.KindUser: "user", fsm.KindGroup: "group", fsm.KindRole: "role"}[i.Kind]
}

const permissionsChanged = "permissions " + changedThere

// identity counts added policies as revocations too, because they can have Deny statements.
func (r *repeat) identity(here, there *fsm.Identity) {
	kind := kindName(here)
	run := func(command string, arguments ...string) {
		command = "aws iam " + strings.Replace(command, "KIND", kind, 1)
		r.revoke(permissionsChanged, command, append([]string{"--" + kind + "-name", here.Name}, arguments...)...)
	}
	for _, p := range there.Inline {
		isSame := func(own fsm.InlinePolicy) bool { return own.Name == p.Name && r.samePolicy(own.Hash, p.Hash) }
		if !slices.ContainsFunc(here.Inline, isSame) {
			run("put-KIND-policy", "--policy-name", p.Name, "--policy-document", r.policy(p.Hash))
		}
	}
	for _, arn := range without(there.Attached, here.Attached) {
		run("attach-KIND-policy", "--policy-arn", arn)
	}
	for _, group := range without(groupNames(r.source, there), groupNames(r.live, here)) {
		run("add-user-to-group", "--group-name", group)
	}
	switch {
	case here.Boundary == there.Boundary:
	case there.Boundary == "":
		run("delete-KIND-permissions-boundary")
	default:
		run("put-KIND-permissions-boundary", "--permissions-boundary", there.Boundary)
	}
	if !r.samePolicy(here.Trust, there.Trust) {
		run("update-assume-role-policy", "--policy-document", r.boundPolicy(there.Trust))
	}
	r.removePermissions(here, there)
	r.iamTags(withoutRotationTags(here.Tags), withoutRotationTags(there.Tags), kind, "name", here.Name)
	r.otherSettings(here.ARN() != there.ARN(), "name or path")
	r.otherSettings(here.MaxSession != there.MaxSession, "maximum session duration")
	r.otherSettings(here.Description != there.Description, "description")
}

// withoutRotationTags omits the tags in which kmsd app and kmsd user name a user's access keys. The keys
// are compared by themselves, and a copied tag would name one that the cluster lacks.
func withoutRotationTags(tags []fsm.Tag) []fsm.Tag {
	return slices.DeleteFunc(slices.Clone(tags), func(tag fsm.Tag) bool {
		return tag.Key == "kmsd:app-key" || tag.Key == "kmsd:app-old-key" || tag.Key == "kmsd:app-issuing"
	})
}

// removePermissions takes the policies and groups from an identity that it lacks in the source.
func (r *repeat) removePermissions(here, there *fsm.Identity) {
	kind := kindName(here)
	detail := permissionsChanged
	if there.ID == "" {
		detail = deletedThere
	}
	run := func(command, flag, value string) {
		r.revoke(detail, "aws iam "+command, "--"+kind+"-name", here.Name, flag, value)
	}
	for _, p := range here.Inline {
		if !slices.ContainsFunc(there.Inline, func(other fsm.InlinePolicy) bool { return other.Name == p.Name }) {
			run("delete-"+kind+"-policy", "--policy-name", p.Name)
		}
	}
	for _, arn := range without(here.Attached, there.Attached) {
		run("detach-"+kind+"-policy", "--policy-arn", arn)
	}
	for _, group := range without(groupNames(r.live, here), groupNames(r.source, there)) {
		run("remove-user-from-group", "--group-name", group)
	}
}

func groupNames(state *fsm.Snapshot, user *fsm.Identity) (names []string) {
	for _, id := range user.Groups {
		if group, ok := state.View().Identity(id); ok {
			names = append(names, group.Name)
		}
	}
	return names
}

func (r *repeat) managedPolicy(here, there *fsm.ManagedPolicy) {
	if hash := defaultVersion(there); !r.samePolicy(defaultVersion(here), hash) {
		r.revoke(changedThere, "aws iam create-policy-version --set-as-default", "--policy-arn", here.ARN(), "--policy-document", r.policy(hash))
	}
	lacksVersion := slices.ContainsFunc(there.Versions, func(v fsm.PolicyVersion) bool {
		return v.ID != there.Default && !slices.ContainsFunc(here.Versions, func(own fsm.PolicyVersion) bool { return own.Hash == v.Hash })
	})
	r.otherSettings(lacksVersion, "other versions")
	r.iamTags(here.Tags, there.Tags, "policy", "arn", here.ARN())
}

func (r *repeat) instanceProfile(here, there *fsm.InstanceProfile) {
	if role, ok := r.live.View().Identity(here.Role); ok && here.Role != there.Role {
		r.revoke("role removed there", "aws iam remove-role-from-instance-profile", "--instance-profile-name", here.Name, "--role-name", role.Name)
	}
	r.otherSettings(there.Role != "" && here.Role != there.Role, "role")
	r.iamTags(here.Tags, there.Tags, "instance-profile", "name", here.Name)
}

func defaultVersion(p *fsm.ManagedPolicy) (hash [32]byte) {
	for _, v := range p.Versions {
		if v.ID == p.Default {
			hash = v.Hash
		}
	}
	return hash
}

func (r *repeat) openIDProvider(here, there *fsm.OpenIDProvider) {
	for _, id := range without(here.ClientIDs, there.ClientIDs) {
		r.revoke("client ID "+deletedThere, "aws iam remove-client-id-from-open-id-connect-provider",
			"--open-id-connect-provider-arn", here.ARN(), "--client-id", id)
	}
	if !slices.Equal(here.Thumbprints, there.Thumbprints) {
		list, _ := json.Marshal(append([]string{}, there.Thumbprints...))
		r.revoke("thumbprints "+changedThere, "aws iam update-open-id-connect-provider-thumbprint",
			"--open-id-connect-provider-arn", here.ARN(), "--thumbprint-list", string(list))
	}
	r.otherSettings(len(without(there.ClientIDs, here.ClientIDs)) > 0, "client IDs")
	r.iamTags(here.Tags, there.Tags, "open-id-connect-provider", "arn", here.ARN())
}

var lineBreaks = strings.NewReplacer("\r", " ", "\n", " ", "\t", " ")

func (r *repeat) samlProvider(here, there *fsm.SAMLProvider) {
	if metadata := lineBreaks.Replace(there.Metadata); metadata != lineBreaks.Replace(here.Metadata) {
		r.revoke("metadata "+changedThere, "aws iam update-saml-provider", "--saml-provider-arn", here.ARN(), "--saml-metadata-document", metadata)
	}
	r.otherSettings(here.Encryption != there.Encryption, "assertion encryption")
	r.iamTags(here.Tags, there.Tags, "saml-provider", "arn", here.ARN())
}

// iamTags is tags for a kind of IAM resource, which the AWS CLI identifies by its "name" or "arn".
func (r *repeat) iamTags(here, there []fsm.Tag, kind, identifier, value string) {
	r.tags(here, there, "aws iam tag-"+kind, "aws iam untag-"+kind, "--"+kind+"-"+identifier, value)
}
