package adminapi_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// awsFigures are AWS's request quotas, in requests per second (AWS: "Request quotas
// for each AWS KMS API operation").
const awsFigures = `"kmip.Create":50,"kmip.Get":10000,"kmip.Locate":10000,"kmip.ModifyAttribute":500,
	"secretsmanager.BatchGetSecretValue":100,"secretsmanager.CreateSecret":50,"secretsmanager.DeleteSecret":50,
	"secretsmanager.DescribeSecret":40000,"secretsmanager.GetRandomPassword":50,"secretsmanager.GetSecretValue":10000,
	"secretsmanager.ListSecretVersionIds":50,"secretsmanager.ListSecrets":100,"secretsmanager.PutResourcePolicy":50,
	"secretsmanager.PutSecretValue":50,"secretsmanager.RestoreSecret":50,"secretsmanager.RotateSecret":50,"secretsmanager.TagResource":50,
	"CancelKeyDeletion":5,"ConnectCustomKeyStore":5,"CreateAlias":5,"CreateCustomKeyStore":5,"CreateGrant":50,"CreateKey":5,
	"DeleteAlias":15,"DeleteCustomKeyStore":5,"DeleteImportedKeyMaterial":5,"DescribeCustomKeyStores":5,"DescribeKey":2000,"DisableKey":5,
	"DisableKeyRotation":5,"DisconnectCustomKeyStore":5,"EnableKey":5,"EnableKeyRotation":15,
	"GenerateDataKeyPair.ECC_NIST_P256":25,"GenerateDataKeyPair.ECC_NIST_P384":10,"GenerateDataKeyPair.ECC_NIST_P521":5,
	"GenerateDataKeyPair.ECC_SECG_P256K1":25,"GenerateDataKeyPair.RSA_2048":1,"GenerateDataKeyPair.RSA_3072":0.5,
	"GenerateDataKeyPair.RSA_4096":0.1,"GenerateDataKeyPair.SM2":25,"GetKeyPolicy":1000,"GetKeyRotationStatus":1000,
	"GetParametersForImport":0.25,"GetPublicKey":2000,"ImportKeyMaterial":5,"ListAliases":500,"ListGrants":100,"ListKeyPolicies":100,
	"ListKeyRotations":100,"ListKeys":500,"ListResourceTags":2000,"ListRetirableGrants":100,"PutKeyPolicy":15,"ReplicateKey":5,
	"RetireGrant":30,"RevokeGrant":30,"RotateKeyOnDemand":5,"ScheduleKeyDeletion":15,"TagResource":10,"UntagResource":5,"UpdateAlias":5,
	"UpdateCustomKeyStore":5,"UpdateKeyDescription":5,"UpdatePrimaryRegion":5,"custom-key-store":1800,"ecc":1000,"ml-dsa":1000,"rsa":1000,"symmetric":10000`

// Settings change one by one; both operations answer what is in force.
func TestConfig(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	want := `{"keysPerRegion":100000,"aliasesPerKey":50,"leaseMode":"on",` + defaultBytes + `,"throttle":"off"}`
	a := s.Admin(t, testkit.Root, "GetConfig", ``)
	wantOK(t, a)
	wantSame(t, any(a.Body), parse(t, want))
	for _, step := range []struct{ body, want string }{
		{`{"keysPerRegion":7}`, `{"keysPerRegion":7,"aliasesPerKey":50,"leaseMode":"on",` + defaultBytes + `,"throttle":"off"}`},
		{`{"aliasesPerKey":100000,"throttle":"aws"}`, `{"keysPerRegion":7,"aliasesPerKey":100000,"leaseMode":"on",` + defaultBytes + `,"throttle":"aws","rates":{` + awsFigures + `}}`},
		{`{"keysPerRegion":10000000}`, `{"keysPerRegion":10000000,"aliasesPerKey":100000,"leaseMode":"on",` + defaultBytes + `,"throttle":"aws","rates":{` + awsFigures + `}}`},
		{`{"throttle":"custom","rates":{"rsa":0.01,"CreateKey":1000000}}`,
			`{"keysPerRegion":10000000,"aliasesPerKey":100000,"leaseMode":"on",` + defaultBytes + `,"throttle":"custom","rates":{"rsa":0.01,"CreateKey":1000000}}`},
		{`{"throttle":"custom","rates":{"symmetric":2.5}}`, `{"keysPerRegion":10000000,"aliasesPerKey":100000,"leaseMode":"on",` + defaultBytes + `,"throttle":"custom","rates":{"symmetric":2.5}}`},
		{`{"throttle":"custom","rates":{` + awsFigures + `}}`, `{"keysPerRegion":10000000,"aliasesPerKey":100000,"leaseMode":"on",` + defaultBytes + `,"throttle":"custom","rates":{` + awsFigures + `}}`},
		{`{"throttle":"off","keysPerRegion":1,"aliasesPerKey":1}`, `{"keysPerRegion":1,"aliasesPerKey":1,"leaseMode":"on",` + defaultBytes + `,"throttle":"off"}`},
		{`{"throttle":"off"}`, `{"keysPerRegion":1,"aliasesPerKey":1,"leaseMode":"on",` + defaultBytes + `,"throttle":"off"}`},
		{`{"leaseMode":"off"}`, `{"keysPerRegion":1,"aliasesPerKey":1,"leaseMode":"off",` + defaultBytes + `,"throttle":"off"}`},
		{`{"aliasesPerKey":2}`, `{"keysPerRegion":1,"aliasesPerKey":2,"leaseMode":"off",` + defaultBytes + `,"throttle":"off"}`},
		{`{"leaseMode":"on"}`, `{"keysPerRegion":1,"aliasesPerKey":2,"leaseMode":"on",` + defaultBytes + `,"throttle":"off"}`},
	} {
		for range 2 { // setting it again changes nothing
			a := s.Admin(t, testkit.Root, "SetConfig", step.body)
			wantOK(t, a)
			wantSame(t, any(a.Body), parse(t, step.want))
			a = s.Admin(t, testkit.Root, "GetConfig", ``)
			wantOK(t, a)
			wantSame(t, any(a.Body), parse(t, step.want))
		}
	}
}

// A Region with keys cannot be removed, and a Region that the settings omit is not served.
func TestRegions(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.NewKeyOf(t, testkit.Root.In("eu-west-1"))
	set := func(regions string) testkit.Answer {
		return s.Admin(t, testkit.Root, "SetConfig", `{"regions":`+regions+`}`)
	}
	const others = `"keysPerRegion":100000,"aliasesPerKey":50,"leaseMode":"on",` + defaultBytes + `,"throttle":"off"`
	a := set(`["us-east-1","eu-west-1","us-east-1"]`)
	wantOK(t, a)
	wantSame(t, any(a.Body), parse(t, `{`+others+`,"regions":["eu-west-1","us-east-1"]}`))
	view := s.Machine.View()
	if !view.Serves("eu-west-1") || !view.Serves("us-east-1") || view.Serves("eu-west-2") || view.Serves("eu-west") {
		t.Error("other Regions are served than were named")
	}
	wantRefusal(t, set(`["us-east-1"]`), "ConflictException",
		"There are keys in the Region eu-west-1, which is not among those named. Nothing was changed.")
	// An AWS managed key is created wherever it is requested, so it counts only if it has been
	// used.
	s.NewServiceRole(t, "shelf")
	wantOK(t, s.Call(t, testkit.Root.In("eu-west-1"), "DescribeKey", `{"KeyId":"alias/aws/shelf"}`))
	wantOK(t, set(`[]`))
	made := s.Call(t, testkit.Root.In("xx-nowhere-1"), "DescribeKey", `{"KeyId":"alias/aws/shelf"}`)
	wantOK(t, made)
	wantOK(t, set(`["us-east-1","eu-west-1"]`))
	id := made.Body["KeyMetadata"].(testkit.JSON)["KeyId"].(string)
	s.Apply(t, fsm.RecordUsage{Entries: []fsm.Usage{{Region: "xx-nowhere-1", KeyID: id, Operation: "Encrypt", Time: s.Now().UnixMilli(), RequestID: "r"}}})
	wantRefusal(t, set(`["us-east-1","eu-west-1"]`), "ConflictException",
		"There are keys in the Region xx-nowhere-1, which is not among those named. Nothing was changed.")
	a = set(`[]`)
	wantOK(t, a)
	wantSame(t, any(a.Body), parse(t, `{`+others+`}`))
	if !s.Machine.View().Serves("ap-south-2") {
		t.Error("not every Region is served after the setting was taken back")
	}
}

// What is refused changes nothing, and says what is wrong.
func TestConfigRefuses(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	wantOK(t, s.Admin(t, testkit.Root, "SetConfig", `{"keysPerRegion":7,"throttle":"custom","rates":{"rsa":1}}`))
	before := s.Machine.Digest()
	for body, message := range map[string]string{
		``:                                     "The request specifies no setting.",
		`{}`:                                   "The request specifies no setting.",
		`{"throttle":"custom"}`:                "The throttle mode custom requires rates.",
		`{"throttle":"custom","rates":{}}`:     "The throttle mode custom requires rates.",
		`{"rates":{"rsa":1}}`:                  "Rates can be set only with the throttle mode custom.",
		`{"rates":{}}`:                         "Rates can be set only with the throttle mode custom.",
		`{"throttle":"aws","rates":{"rsa":1}}`: "Rates can be set only with the throttle mode custom.",
		`{"throttle":"custom","rates":{"rsa":1,"CreateKeys":5}}`:                  `There is no request quota "CreateKeys".`,
		`{"throttle":"custom","rates":{"createkey":5}}`:                           `There is no request quota "createkey".`,
		`{"throttle":"custom","rates":{"":5}}`:                                    `There is no request quota "".`,
		`{"throttle":"custom","rates":{"rsa":0}}`:                                 "The rate of rsa must be between 0.01 and 1000000 requests per second.",
		`{"throttle":"custom","rates":{"rsa":-1}}`:                                "The rate of rsa must be between 0.01 and 1000000 requests per second.",
		`{"throttle":"custom","rates":{"rsa":0.009}}`:                             "The rate of rsa must be between 0.01 and 1000000 requests per second.",
		`{"throttle":"custom","rates":{"rsa":1000000.001}}`:                       "The rate of rsa must be between 0.01 and 1000000 requests per second.",
		`{"aliasesPerKey":3,"throttle":"custom","rates":{"rsa":1,"CreateKey":0}}`: "The rate of CreateKey must be between 0.01 and 1000000 requests per second.",
	} {
		a := s.Admin(t, testkit.Root, "SetConfig", body)
		wantRefusal(t, a, "ValidationException", message)
		if got := s.Record(t, a)["errorMessage"]; got != message {
			t.Errorf("recorded %v", got)
		}
	}
	const one = "1 validation error detected: "
	wantRefusal(t, s.Admin(t, testkit.Root, "SetConfig", `{"keysPerRegion":0}`), "ValidationException",
		one+"Value '0' at 'keysPerRegion' failed to satisfy constraint: Member must have value greater than or equal to 1")
	wantRefusal(t, s.Admin(t, testkit.Root, "SetConfig", `{"keysPerZone":5}`), "SerializationException", "Payload contains an unknown member")
	if s.Machine.Digest() != before {
		t.Error("a refused call changed the state")
	}
}

// Two concurrent changes of different settings both take effect: the second is evaluated again, and
// returns the resulting settings.
func TestConfigRace(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	raced := false
	s.Fault = func(fsm.Command) error {
		if !raced {
			raced = true
			wantOK(t, s.Admin(t, testkit.Root, "SetConfig", `{"keysPerRegion":9}`))
		}
		return nil
	}
	a := s.Admin(t, testkit.Root, "SetConfig", `{"aliasesPerKey":8}`)
	wantOK(t, a)
	wantSame(t, any(a.Body), parse(t, `{"keysPerRegion":9,"aliasesPerKey":8,"leaseMode":"on",`+defaultBytes+`,"throttle":"off"}`))
}

// The leader's reply is lost after the settings have changed.
func TestConfigReplyLost(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	lost := 0
	s.Lost = func(fsm.Command) error {
		if lost++; lost == 1 {
			return awstypes.ErrOutcomeUnknown
		}
		return nil
	}
	a := s.Admin(t, testkit.Root, "SetConfig", `{"aliasesPerKey":8}`)
	wantOK(t, a)
	wantSame(t, any(a.Body), parse(t, `{"keysPerRegion":100000,"aliasesPerKey":8,"leaseMode":"on",`+defaultBytes+`,"throttle":"off"}`))
}

// Rate limits apply only to AWS KMS operations, so the operator can always lift them and any caller
// can look up its identity.
func TestOperatorIsNotThrottled(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	figures := parse(t, "{"+awsFigures+"}").(map[string]any)
	var rates []string
	for name := range maps.Keys(figures) {
		rates = append(rates, fmt.Sprintf(`"%s":0.01`, name))
	}
	for range 5 {
		wantOK(t, s.Admin(t, testkit.Root, "SetConfig", `{"throttle":"custom","rates":{`+strings.Join(rates, ",")+`}}`))
		wantOK(t, s.Admin(t, testkit.Root, "GetConfig", ``))
		wantOK(t, s.Admin(t, testkit.Root, "CreateJoinToken", ``))
		wantOK(t, s.Raw(t, testkit.Root, "sts", "GetCallerIdentity", ``))
	}
	wantOK(t, s.Raw(t, testkit.Root, "kms", "CreateKey", `{}`))
	wantRefusal(t, s.Raw(t, testkit.Root, "kms", "CreateKey", `{}`), "ThrottlingException",
		"You have exceeded the rate at which you may call KMS. Reduce the frequency of your calls.")
}

// defaultBytes are the default byte quotas: 128 MiB and 512 MiB.
const defaultBytes = `"accountBytes":134217728,"clusterBytes":536870912`
