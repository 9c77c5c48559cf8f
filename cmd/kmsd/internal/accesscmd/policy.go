package accesscmd

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// rights are what an application or team may use.
type rights struct {
	// Keys maps key ARNs to entries of keyActions.
	Keys map[string]string `json:"keys"`
	// KeyPrefixes and CreateKeys have the prefixes below which it may use and create keys, in the form of keyPrefixARN.
	KeyPrefixes []string `json:"keyPrefixes,omitempty"`
	CreateKeys  []string `json:"createKeys,omitempty"`
	// Secrets has ARNs, which end in anySuffix if the secret was given by name, and in anyBelow for a prefix.
	Secrets []string `json:"secrets"`
	// Paths has the ARNs of parameter paths, without a slash at the end.
	Paths []string `json:"parameterPaths"`
	// WriteSecrets is like Secrets. Writing includes reading.
	WriteSecrets []string `json:"writeSecrets,omitempty"`
	// ReadParameters and WriteParameters have the ARNs of single parameters, and prefixes that end in anyBelow.
	ReadParameters  []string `json:"readParameters,omitempty"`
	WriteParameters []string `json:"writeParameters,omitempty"`
	// ListsKeys lets a team find the keys that are shared with it. Any entry in Keys does that too.
	ListsKeys bool `json:"listsKeys,omitempty"`

	forPeople bool
	edition   edition
}

func (r rights) empty() bool {
	return !r.usesKeys() && len(r.CreateKeys)+len(r.allSecrets())+len(r.allParameters()) == 0
}

func (r rights) usesKeys() bool { return len(r.Keys)+len(r.KeyPrefixes) > 0 }

func noRights() rights {
	return rights{Keys: map[string]string{}, Secrets: []string{}, Paths: []string{}, edition: newestEdition}
}

// anySuffix matches the random end of a secret's ARN. Its length is fixed, so it matches no other name.
const anySuffix = "-??????"

// anyBelow ends a prefix. Its slash keeps staging/ from matching staging2/.
const anyBelow = "/*"

// The statement IDs. rightsOf depends on them.
const (
	symmetricKeys   = "SymmetricKeys"
	asymmetricKeys  = "AsymmetricEncryptionKeys"
	signingKeys     = "SigningKeys"
	hmacKeys        = "HMACKeys"
	agreementKeys   = "KeyAgreementKeys"
	kemKeys         = "EncapsulationKeys"
	unknownKeys     = "KeysOfUnknownType"
	nameNewKeys     = "NameKeys"
	readSecrets     = "Secrets"
	writeSecrets    = "WriteSecrets"
	readPaths       = "Parameters"
	readParameters  = "ReadParameters"
	writeParameters = "WriteParameters"
	peopleLists     = "People"
	findKeys        = "FindKeys"
)

// keyActions has the actions that use each type of key.
var keyActions = func() map[string][]string {
	actions := map[string][]string{
		symmetricKeys:  awstypes.UseActions(awstypes.EncryptDecrypt, false),
		asymmetricKeys: awstypes.UseActions(awstypes.EncryptDecrypt, true),
		signingKeys:    awstypes.UseActions(awstypes.SignVerify, true),
		hmacKeys:       awstypes.UseActions(awstypes.GenerateVerifyMac, false),
		kemKeys:        awstypes.UseActions(awstypes.EncapsulateDecapsulate, true),
		agreementKeys:  awstypes.UseActions(awstypes.KeyAgreement, true),
	}
	// A key's type never changes, and KMS refuses the actions of other types.
	actions[unknownKeys] = sortedSet(slices.Concat(slices.Collect(maps.Values(actions))...))
	return actions
}()

type document struct {
	Version   string
	Statement []statement
}

const policyVersion = "2012-10-17"

type statement struct {
	Sid       string `json:",omitempty"`
	Effect    string
	Principal map[string]string `json:",omitempty"`
	Action    []string
	Resource  []string   `json:",omitempty"`
	Condition conditions `json:",omitempty"`
}

// conditions maps operators to condition keys to values.
type conditions map[string]map[string][]string

func (d document) String() string {
	text, _ := json.Marshal(d) // strings can always be encoded
	return string(text)
}

// policy returns the identity policy. It does not depend on the order of the rights.
//
// Batches and references call GetSecretValue as the application, so their wildcards give it no other
// secret. The second edition leaves them out if it has no room for them.
func (r rights) policy() document {
	d := r.basicPolicy()
	d.Statement = append(d.Statement,
		allow("SecretBatches", []string{"*"}, "secretsmanager:BatchGetSecretValue"),
		allow("SecretReferences", []string{"arn:aws:ssm:*:*:parameter" + referencePath + "/*"}, "ssm:GetParameter", "ssm:GetParameters"))
	hasBatches := r.edition > secondEdition || (r.edition == secondEdition && d.fits())
	if len(r.allSecrets()) == 0 || !hasBatches {
		return r.basicPolicy()
	}
	return d
}

// hasRoomToListKeys reports whether the policy stays within IAM's limit if ListsKeys is added.
func (r rights) hasRoomToListKeys() bool {
	r.ListsKeys = false
	const statementSize = 100
	return len(r.policy().String())+statementSize <= maxPolicy
}

// referencePath is where Parameter Store serves the secrets of Secrets Manager.
const referencePath = "/aws/reference/secretsmanager"

// generates reports whether a text is the policy of these rights, from this release or an earlier one.
func (r rights) generates(text string) bool {
	_, generated := r.editions().editionOf(text)
	return generated
}

func (r rights) editions() generator {
	return func(e edition) document {
		other := r
		other.edition = e
		return other.policy()
	}
}

// policyKeeping returns the policy for a repeated create. If the stored text already has these rights, it keeps that
// text's edition.
func (r rights) policyKeeping(text string) document {
	if stored, generated := r.editions().editionOf(text); generated {
		r.edition = stored
	}
	return r.policy()
}

// basicPolicy returns the identity policy without the statements for batches of secrets and references to them.
func (r rights) basicPolicy() document {
	d := document{Version: policyVersion}
	keys := map[string][]string{}
	for arn, kind := range r.Keys {
		keys[kind] = append(keys[kind], arn)
	}
	for _, kind := range slices.Sorted(maps.Keys(keys)) {
		d.Statement = append(d.Statement, allow(kind, keys[kind], keyActions[kind]...))
	}
	d.Statement = slices.Concat(d.Statement, r.keyPrefixStatements(), r.valueStatements())
	if r.forPeople {
		d.Statement = append(d.Statement, r.browsingStatements()...)
	} else if len(r.WriteParameters) > 0 { // kmsd parameter put looks up the key and type that it must keep
		d.Statement = append(d.Statement, allow("ParameterSettings", []string{"*"}, "ssm:DescribeParameters"))
	}
	if r.edition >= thirdEdition && !r.forPeople { // people have these among the details
		d.addAction("secretsmanager:GetResourcePolicy", readSecrets, writeSecrets)
		d.addAction("ssm:ListTagsForResource", readPaths, readParameters, writeParameters)
	}
	d.Statement = slices.DeleteFunc(d.Statement, func(s statement) bool { return len(s.Resource) == 0 })
	if len(d.Statement) == 0 { // IAM requires one
		d.Statement = append(d.Statement, allow("NoRights", []string{"*"}, "sts:GetCallerIdentity"))
	}
	return d
}

func allow(sid string, resources []string, actions ...string) statement {
	return statement{Sid: sid, Effect: "Allow", Action: actions, Resource: sortedSet(resources)}
}

// viaService returns kms:ViaService for the service that stores a value.
func viaService(value string) string {
	arn, _ := awstypes.ParseARN(value)
	return arn.Service + "." + arn.Region + ".amazonaws.com"
}

// rightsOf returns the rights from which a policy was generated. It returns false for a text that was edited.
func rightsOf(text string) (rights, bool) {
	var d document
	r, err := noRights(), json.Unmarshal([]byte(text), &d)
	for _, s := range d.Statement {
		for _, arn := range s.Resource {
			switch {
			case keyActions[s.Sid] != nil:
				r.Keys[arn] = s.Sid
			case strings.HasPrefix(s.Sid, ownership.KeyPrefixesSid):
				r.KeyPrefixes = append(r.KeyPrefixes, taggedEntries(arn, s)...)
			case strings.HasPrefix(s.Sid, nameNewKeys):
				r.CreateKeys = append(r.CreateKeys, taggedEntries(arn, s)...)
			case s.Sid == readSecrets:
				r.Secrets = append(r.Secrets, arn)
			case s.Sid == writeSecrets:
				r.WriteSecrets = append(r.WriteSecrets, arn)
			case s.Sid == readParameters:
				r.ReadParameters = append(r.ReadParameters, arn)
			case s.Sid == writeParameters:
				r.WriteParameters = append(r.WriteParameters, arn)
			case s.Sid == peopleLists:
				r.forPeople = true
			case s.Sid == findKeys:
				r.ListsKeys = true
			case s.Sid == readPaths && !strings.HasSuffix(arn, anyBelow):
				r.Paths = append(r.Paths, arn)
			}
		}
	}
	stored, generated := r.editions().editionOf(text)
	if err != nil || !generated {
		return noRights(), false
	}
	r.edition = stored
	return r, true
}

// equals reports whether a text is the same policy, ignoring whitespace and the order of members.
func (d document) equals(text string) bool {
	var ours, theirs any
	return json.Unmarshal([]byte(d.String()), &ours) == nil && json.Unmarshal([]byte(text), &theirs) == nil &&
		reflect.DeepEqual(ours, theirs)
}

// trust identifies the tokens that may assume an application's role.
type trust struct {
	Issuer   string `json:"issuer"`
	Audience string `json:"audience"`
	Subject  string `json:"subject"`
	// Ref is the required ref claim, for a subject that does not name the branch.
	Ref string `json:"ref,omitempty"`
}

// provider returns the issuer as IAM spells it, without the scheme and its default port.
func (t trust) provider() string {
	address := strings.TrimPrefix(t.Issuer, "https://")
	host, _, _ := strings.Cut(address, "/")
	return strings.TrimSuffix(host, ":443") + address[len(host):]
}

func (t trust) providerARN(account string) string {
	return "arn:aws:iam::" + account + ":oidc-provider/" + t.provider()
}

// policy returns the trust policy.
func (t trust) policy(account string) document {
	claims := map[string][]string{t.provider() + ":aud": {t.Audience}, t.provider() + ":sub": {t.Subject}}
	if t.Ref != "" {
		claims[t.provider()+":ref"] = []string{t.Ref}
	}
	return document{Version: policyVersion, Statement: []statement{{
		Effect:    "Allow",
		Principal: map[string]string{"Federated": t.providerARN(account)},
		Action:    []string{"sts:AssumeRoleWithWebIdentity"},
		Condition: conditions{"StringEquals": claims},
	}}}
}

// trustOf returns the tokens that a generated trust policy admits, or nil for a text that was edited.
func trustOf(text, account string) *trust {
	var d document
	if json.Unmarshal([]byte(text), &d) != nil || len(d.Statement) == 0 {
		return nil
	}
	_, provider, _ := strings.Cut(d.Statement[0].Principal["Federated"], "/")
	claim := func(name string) string {
		return strings.Join(d.Statement[0].Condition["StringEquals"][provider+name], "")
	}
	t := &trust{Issuer: "https://" + provider, Audience: claim(":aud"), Subject: claim(":sub"), Ref: claim(":ref")}
	if !t.policy(account).equals(text) {
		return nil
	}
	return t
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }
