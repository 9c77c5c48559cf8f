//go:build keep

package integration_test

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"filippo.io/age"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/kmsd/kmsd/test/kit/archives"
	"github.com/kmsd/kmsd/test/kit/samlidp"
)

// fill creates every kind of resource that a cluster can hold. The keys are used now, so that their
// last use is in the state after the nodes restart.
func (k *keeper) fill() {
	k.revocations()
	k.keySpecs()
	k.lives()
	k.imports()
	k.sets()
	k.people()
	k.accounts()
	k.values()
	k.versions()
	k.schedules()
	k.authors("kept/authors", "writer")
	k.retirements("kept/retired")
	k.objects()
	k.repairs()
	k.teams()
	k.signOn()
	k.consoleLink()
	k.f.ok(k.f.members[0].admin("config", "set", "quota.aliases-per-key=60", "quota.keys-per-region=5000", "stale-reads=1h"))
	k.f.token("--uses", "3") // one that nobody has used up
	k.f.ok(k.f.members[0].admin(append([]string{"backup", "recipients", "--yes"}, k.withSecondRecipient()...)...))
	k.f.ok(k.f.members[0].admin("backup", "create", "-o", filepath.Join(k.f.dir, "backup")))
}

// withSecondRecipient returns the recovery identity's public key, and another of its type, which depends on the build.
func (k *keeper) withSecondRecipient() []string {
	if identity, err := age.ParseHybridIdentity(k.f.root.RecoveryIdentity); err == nil {
		other, err := age.GenerateHybridIdentity()
		must(k.t, "creating an identity", other, err)
		return []string{identity.Recipient().String(), other.Recipient().String()}
	}
	identity, err := age.ParseX25519Identity(k.f.root.RecoveryIdentity)
	must(k.t, "reading the recovery identity", identity, err)
	return []string{identity.Recipient().String(), "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"} // from age's documentation
}

// newKey creates a key whose last use will be compared.
func (k *keeper) newKey(body obj) string {
	k.t.Helper()
	id := k.do("CreateKey", body)["KeyMetadata"].(obj)["KeyId"].(string)
	k.early[id] = true
	return id
}

// seal encrypts text and records the current Decrypt response.
func (k *keeper) seal(passing bool, id, text string) {
	k.t.Helper()
	sealed := k.encrypt(id, text)
	k.use(passing, k.root, k.regions[0], "Decrypt", obj{"CiphertextBlob": sealed})
}

func (k *keeper) encrypt(id, text string) (sealed string) {
	k.t.Helper()
	return k.do("Encrypt", obj{"KeyId": id, "Plaintext": encoded([]byte(text)), "EncryptionContext": obj{}})["CiphertextBlob"].(string)
}

// rotate rotates a key, which the leader does asynchronously.
func (k *keeper) rotate(id string) {
	k.t.Helper()
	k.do("RotateKeyOnDemand", obj{"KeyId": id})
	poll(k.t, pollInterval, "the rotation", func() bool {
		return k.do("GetKeyRotationStatus", obj{"KeyId": id})["OnDemandRotationStartDate"] == nil
	})
}

func encoded(b []byte) string { return base64.StdEncoding.EncodeToString(b) }

// keySpecs creates a key of each spec and usage, and something with each algorithm.
func (k *keeper) keySpecs() {
	clients := k.f.everyKMS(k.f.members)
	all := useKeys(k.t, clients...)
	checkKeys(k.t, "at once", all, clients[0])
	for _, u := range all {
		k.early[u.id] = true
		operation, body := u.request()
		body["KeyId"] = u.id
		k.use(false, k.root, k.regions[0], operation, body)
	}
}

// request returns the request that checks the key's output.
func (u *used) request() (operation string, body obj) {
	message, made := encoded(u.message), encoded(u.made)
	switch u.usage {
	case types.KeyUsageTypeEncryptDecrypt:
		return "Decrypt", obj{"CiphertextBlob": made, "EncryptionAlgorithm": u.algorithm}
	case types.KeyUsageTypeSignVerify:
		return "Verify", obj{"Message": message, "Signature": made, "SigningAlgorithm": u.algorithm}
	case types.KeyUsageTypeGenerateVerifyMac:
		return "VerifyMac", obj{"Message": message, "Mac": made, "MacAlgorithm": u.algorithm}
	case types.KeyUsageTypeKeyAgreement:
		der, err := x509.MarshalPKIXPublicKey(u.peer.PublicKey())
		u.must("encoding a public key", err)
		return "DeriveSharedSecret", obj{"PublicKey": encoded(der), "KeyAgreementAlgorithm": u.algorithm}
	default:
		return "Decapsulate", obj{"SharedSecretCiphertextBlob": made, "EncapsulationAlgorithm": u.algorithm}
	}
}

// lives creates keys in each lifecycle state.
func (k *keeper) lives() {
	rotated := k.newKey(obj{"Description": "rotated twice", "Tags": []obj{{"TagKey": "team", "TagValue": "blue"}, {"TagKey": "empty", "TagValue": ""}}})
	k.seal(false, rotated, "before the first rotation")
	for _, when := range []string{"first", "second"} {
		k.rotate(rotated)
		k.seal(false, rotated, "after the "+when+" rotation")
	}
	k.do("EnableKeyRotation", obj{"KeyId": rotated, "RotationPeriodInDays": 90})
	k.do("CreateAlias", obj{"AliasName": "alias/kept/one", "TargetKeyId": rotated})
	k.do("CreateAlias", obj{"AliasName": "alias/kept/two", "TargetKeyId": rotated})

	disabled := k.newKey(obj{"Description": "disabled"})
	sealed := k.encrypt(disabled, "asleep")
	k.do("DisableKey", obj{"KeyId": disabled})
	k.use(false, k.root, k.regions[0], "Decrypt", obj{"CiphertextBlob": sealed})

	ending := k.newKey(obj{"Description": "about to end"})
	sealed = k.encrypt(ending, "for a week")
	k.do("ScheduleKeyDeletion", obj{"KeyId": ending, "PendingWindowInDays": 7})
	k.use(true, k.root, k.regions[0], "Decrypt", obj{"CiphertextBlob": sealed})
}

// imports creates keys with imported material that never expires, expires in a month, or was
// deleted.
func (k *keeper) imports() {
	for name, validity := range map[string]time.Duration{"for ever": 0, "for a month": 30 * 24 * time.Hour} {
		id := k.newKey(obj{"Origin": "EXTERNAL", "Description": "imported " + name})
		k.bring(k.regions[0], id, randomSecret(), validity)
		k.seal(validity > 0, id, "under what was imported "+name)
	}
	gone := k.newKey(obj{"Origin": "EXTERNAL", "Description": "imported and deleted"})
	k.bring(k.regions[0], gone, randomSecret(), 0)
	sealed := k.encrypt(gone, "lost")
	k.do("DeleteImportedKeyMaterial", obj{"KeyId": gone})
	k.use(false, k.root, k.regions[0], "Decrypt", obj{"CiphertextBlob": sealed})
	k.newKey(obj{"Origin": "EXTERNAL", "Description": "waits for material"})
}

func randomSecret() []byte {
	secret := make([]byte, 32)
	_, _ = rand.Read(secret) // never fails
	return secret
}

// bring imports material into a key.
func (k *keeper) bring(region, id string, secret []byte, validity time.Duration) {
	k.t.Helper()
	p := k.must(k.root, region, "GetParametersForImport", obj{"KeyId": id, "WrappingAlgorithm": "RSAES_OAEP_SHA_256", "WrappingKeySpec": "RSA_2048"})
	der, err := base64.StdEncoding.DecodeString(p["PublicKey"].(string))
	must(k.t, "reading the wrapping key", der, err)
	public, err := x509.ParsePKIXPublicKey(der)
	must(k.t, "reading the wrapping key", public, err)
	wrapped, err := rsa.EncryptOAEP(sha256.New(), rand.Reader, public.(*rsa.PublicKey), secret, nil)
	must(k.t, "wrapping", wrapped, err)
	body := obj{"KeyId": id, "ImportToken": p["ImportToken"], "EncryptedKeyMaterial": encoded(wrapped), "ExpirationModel": "KEY_MATERIAL_DOES_NOT_EXPIRE"}
	if validity > 0 {
		body["ExpirationModel"], body["ValidTo"] = "KEY_MATERIAL_EXPIRES", time.Now().Add(validity).Unix()
	}
	k.must(k.root, region, "ImportKeyMaterial", body)
}

// sets are multi-Region keys: of kmsd's material and of imported material, whose primary
// key has moved.
func (k *keeper) sets() {
	here, there := k.regions[0], k.regions[1]
	own := k.newKey(obj{"MultiRegion": true, "Description": "in two Regions"})
	k.do("ReplicateKey", obj{"KeyId": own, "ReplicaRegion": there, "Description": "the replica"})
	k.rotate(own)
	sealed := k.encrypt(own, "from one Region to the other")
	k.use(false, k.root, there, "Decrypt", obj{"CiphertextBlob": sealed, "KeyId": own})

	secret := randomSecret()
	brought := k.newKey(obj{"MultiRegion": true, "Origin": "EXTERNAL", "Description": "imported into two Regions"})
	k.bring(here, brought, secret, 0)
	k.do("ReplicateKey", obj{"KeyId": brought, "ReplicaRegion": there})
	k.bring(there, brought, secret, 0)
	sealed = k.encrypt(brought, "the same material")
	k.use(false, k.root, there, "Decrypt", obj{"CiphertextBlob": sealed, "KeyId": brought})
	k.do("UpdatePrimaryRegion", obj{"KeyId": brought, "PrimaryRegion": there})
}

// people are users, groups, roles, policies and a grant, and sessions of them.
func (k *keeper) people() {
	const allow = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":["kms:Decrypt","sts:AssumeRole"],"Resource":"*"}}`
	k.iam(k.root, nil, "CreatePolicy", "PolicyName", "decrypts", "PolicyDocument", allow, "Description", "kept", "Path", "/kept/")
	policy := arn("policy", "kept/decrypts")
	k.iam(k.root, nil, "CreatePolicyVersion", "PolicyArn", policy, "PolicyDocument", allow, "SetAsDefault", "true")
	user := k.user(k.root, "reader")
	k.iam(k.root, nil, "AttachUserPolicy", "UserName", "reader", "PolicyArn", policy)
	k.iam(k.root, nil, "PutUserPermissionsBoundary", "UserName", "reader", "PermissionsBoundary", policy)
	k.iam(k.root, nil, "TagUser", "UserName", "reader", "Tags.member.1.Key", "team", "Tags.member.1.Value", "blue")
	k.iam(k.root, nil, "CreateGroup", "GroupName", "staff")
	k.iam(k.root, nil, "PutGroupPolicy", "GroupName", "staff", "PolicyName", "inline", "PolicyDocument", allow)
	k.iam(k.root, nil, "CreateGroup", "GroupName", "auditors")
	k.iam(k.root, nil, "AttachGroupPolicy", "GroupName", "auditors", "PolicyArn", "arn:aws:iam::aws:policy/KmsdAuditor")
	k.iam(k.root, nil, "AddUserToGroup", "GroupName", "staff", "UserName", "reader")
	k.iam(k.root, nil, "CreateRole", "RoleName", "opener", "AssumeRolePolicyDocument",
		`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"`+arn("user", "kept/reader")+`"},"Action":"sts:AssumeRole"}}`)
	k.iam(k.root, nil, "AttachRolePolicy", "RoleName", "opener", "PolicyArn", policy)
	k.iam(k.root, nil, "CreateRole", "RoleName", "store", "Tags.member.1.Key", "kmsd:service", "Tags.member.1.Value", "store", "AssumeRolePolicyDocument",
		`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"`+arn("user", "kept/reader")+`"},"Action":["sts:AssumeRole","sts:TagSession"]}}`)
	k.iam(k.root, nil, "CreateOpenIDConnectProvider", "Url", "https://idp.example/realms/kept", "ClientIDList.member.1", "app",
		"ThumbprintList.member.1", strings.Repeat("0a", 20), "Tags.member.1.Key", "team", "Tags.member.1.Value", "blue")
	k.iam(k.root, nil, "CreateSAMLProvider", "Name", "kept", "SAMLMetadataDocument", samlidp.Metadata(samlidp.One()))
	k.iam(k.root, nil, "EnableOutboundWebIdentityFederation")
	k.do("DescribeKey", obj{"KeyId": "alias/aws/store"}) // makes the key that AWS would manage

	k.iam(k.root, nil, "CreateInstanceProfile", "InstanceProfileName", "opener", "Path", "/kept/", "Tags.member.1.Key", "team", "Tags.member.1.Value", "blue")
	k.iam(k.root, nil, "AddRoleToInstanceProfile", "InstanceProfileName", "opener", "RoleName", "opener")
	k.iam(k.root, nil, "CreateAccountAlias", "AccountAlias", "kept")
	k.iam(k.root, nil, "UpdateAccountPasswordPolicy", "MinimumPasswordLength", "14", "HardExpiry", "false")

	shared := k.newKey(obj{"Description": "of AWS"})
	k.f.ok(k.f.members[0].admin("xks", "create", "kept", "--key", "arn:aws:kms:"+k.regions[0]+":111122223333:key/"+shared, "--region", k.regions[0]))

	k.customStores()

	gone := k.user(k.root, "leaver")
	k.iam(k.root, nil, "DeleteAccessKey", "UserName", "leaver", "AccessKeyId", gone.AccessKeyID)

	id := k.newKey(obj{"Description": "of many"})
	sealed := k.encrypt(id, "for those who may")
	for _, by := range []archives.Credential{user, gone} {
		k.use(false, by, k.regions[0], "Decrypt", obj{"CiphertextBlob": sealed})
	}
	k.use(true, k.session(user), k.regions[0], "Decrypt", obj{"CiphertextBlob": sealed}) // it expires in an hour
	k.grants(id)
}

// grants has a user without a policy decrypt in one encryption context.
func (k *keeper) grants(id string) {
	user := k.user(k.root, "grantee")
	context := obj{"file": "one"}
	k.do("CreateGrant", obj{"KeyId": id, "GranteePrincipal": arn("user", "kept/grantee"), "RetiringPrincipal": arn("user", "kept/reader"),
		"Operations": []string{"Decrypt", "RetireGrant"}, "Name": "kept", "Constraints": obj{"EncryptionContextSubset": context}})
	sealed := k.do("Encrypt", obj{"KeyId": id, "Plaintext": encoded([]byte("granted")), "EncryptionContext": context})["CiphertextBlob"]
	k.use(false, user, k.regions[0], "Decrypt", obj{"CiphertextBlob": sealed, "EncryptionContext": context})
}

// user creates a user with an access key.
func (k *keeper) user(root archives.Credential, name string) archives.Credential {
	k.t.Helper()
	var made credential
	k.iam(root, nil, "CreateUser", "UserName", name, "Path", "/kept/")
	k.iam(root, &made, "CreateAccessKey", "UserName", name)
	return archives.Credential{AccessKeyID: made.AccessKeyID, SecretAccessKey: made.SecretAccessKey}
}

// session assumes the role.
func (k *keeper) session(user archives.Credential) archives.Credential {
	k.t.Helper()
	var made struct {
		AccessKeyID     string `xml:"AssumeRoleResult>Credentials>AccessKeyId"`
		SecretAccessKey string `xml:"AssumeRoleResult>Credentials>SecretAccessKey"`
		SessionToken    string `xml:"AssumeRoleResult>Credentials>SessionToken"`
	}
	k.query(&made, query(user, "sts", k.regions[0], "AssumeRole", "2011-06-15", "RoleArn", arn("role", "opener"), "RoleSessionName", "kept"))
	return archives.Credential(made)
}

// accounts are two others: one that shares a key with a user of the other, and a closed
// one.
func (k *keeper) accounts() {
	m := k.f.members[0]
	s := k.f.share(m, k.f.members[len(k.f.members)-1])
	for _, c := range []credential{s.ownerRoot, s.tenantRoot} {
		k.others = append(k.others, archives.Credential{AccessKeyID: c.AccessKeyID, SecretAccessKey: c.SecretAccessKey})
	}
	user := archives.Credential{AccessKeyID: s.user.AccessKeyID, SecretAccessKey: s.user.SecretAccessKey}
	k.use(false, user, k.regions[0], "Decrypt", obj{"CiphertextBlob": encoded(s.blob)})
	closed := m.makeAccount("222233334444")
	k.f.ok(m.admin("account", "close", "222233334444", "--yes"))
	k.use(false, archives.Credential{AccessKeyID: closed.AccessKeyID, SecretAccessKey: closed.SecretAccessKey}, k.regions[0], "ListKeys", obj{})
}

// fillLog makes changes that are not yet in any snapshot.
func (k *keeper) fillLog() {
	for _, spec := range []string{"SYMMETRIC_DEFAULT", "RSA_2048", "ML_KEM_768"} {
		usage := map[string]string{"SYMMETRIC_DEFAULT": "ENCRYPT_DECRYPT", "RSA_2048": "ENCRYPT_DECRYPT", "ML_KEM_768": "ENCAPSULATE_DECAPSULATE"}[spec]
		id := k.newKey(obj{"KeySpec": spec, "KeyUsage": usage, "Description": "of the log"})
		delete(k.early, id)
		k.do("TagResource", obj{"KeyId": id, "Tags": []obj{{"TagKey": "lies in", "TagValue": "the log"}}})
		if spec == "SYMMETRIC_DEFAULT" {
			k.do("CreateAlias", obj{"AliasName": "alias/kept/log", "TargetKeyId": id})
			k.do("EnableKeyRotation", obj{"KeyId": id})
			sealed := k.encrypt(id, "of the log")
			k.rotate(id)
			k.late = append(k.late, request(k.root, k.regions[0], "Decrypt", obj{"CiphertextBlob": sealed}))
		}
	}
	ids := slices.Sorted(func(yield func(string) bool) {
		for id := range k.early {
			if !yield(id) {
				return
			}
		}
	})
	k.do("UpdateKeyDescription", obj{"KeyId": ids[0], "Description": "changed in the log"})
	k.user(k.root, "newcomer")
	k.logProviders()
	k.logStores()
	k.logValues()
	k.logObjects()
	k.logRepairs()
	k.logSignOn()
	k.authors("kept/authors-in-log", "writer-in-log")
	k.retirements("kept/retired-in-log")
}

// logProviders creates, changes and deletes identity providers and instance profiles.
func (k *keeper) logProviders() {
	k.iam(k.root, nil, "CreateOpenIDConnectProvider", "Url", "https://gone.example", "ThumbprintList.member.1", strings.Repeat("0b", 20))
	k.iam(k.root, nil, "DeleteOpenIDConnectProvider", "OpenIDConnectProviderArn", arn("oidc-provider", "gone.example"))
	k.iam(k.root, nil, "AddClientIDToOpenIDConnectProvider", "OpenIDConnectProviderArn", arn("oidc-provider", "idp.example/realms/kept"), "ClientID", "log")
	k.iam(k.root, nil, "CreateSAMLProvider", "Name", "gone", "SAMLMetadataDocument", samlidp.Metadata(samlidp.One()))
	k.iam(k.root, nil, "DeleteSAMLProvider", "SAMLProviderArn", arn("saml-provider", "gone"))
	k.iam(k.root, nil, "TagSAMLProvider", "SAMLProviderArn", arn("saml-provider", "kept"), "Tags.member.1.Key", "in", "Tags.member.1.Value", "log")
	k.iam(k.root, nil, "CreateInstanceProfile", "InstanceProfileName", "gone")
	k.iam(k.root, nil, "DeleteInstanceProfile", "InstanceProfileName", "gone")
	k.iam(k.root, nil, "TagInstanceProfile", "InstanceProfileName", "opener", "Tags.member.1.Key", "in", "Tags.member.1.Value", "log")
	k.iam(k.root, nil, "UpdateAccountPasswordPolicy", "MinimumPasswordLength", "16", "HardExpiry", "false")
	k.iam(k.others[0], nil, "EnableOutboundWebIdentityFederation")
}
