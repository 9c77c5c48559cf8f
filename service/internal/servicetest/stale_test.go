package servicetest_test

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// cutOff makes the service stale, and returns its operations.
func cutOff(s *testkit.Solo, committed uint64) (ops []*service.Operation) {
	state := s.Machine.Snapshot()
	s.Service = s.NewServiceWith(func(cfg *service.Config) {
		cfg.StaleView = func() *fsm.View { return state.StaleView(fsm.Staleness{Age: 90_000, Committed: committed}) }
		ops = cfg.Operations
	})
	return ops
}

func TestStaleOperations(t *testing.T) {
	t.Parallel()
	got := map[string][]string{}
	for _, op := range cutOff(testkit.Start(t), 0) {
		if op.Stale {
			got[op.Service] = append(got[op.Service], op.Name+map[bool]string{true: "*"}[op.Encrypts])
			slices.Sort(got[op.Service])
		}
	}
	const want = "map[kmip:[Decrypt DiscoverVersions Encrypt Get GetAttributeList GetAttributes Locate Query] " +
		"kms:[Decrypt DescribeKey Encrypt* GenerateDataKey* GenerateDataKeyWithoutPlaintext* GetPublicKey* Verify VerifyMac] " +
		"kms-xks-proxy:[Decrypt Encrypt* GetHealthStatus GetKeyMetadata] kmsd:[GetBackup] " +
		"secretsmanager:[BatchGetSecretValue DescribeSecret GetSecretValue ListSecretVersionIds ListSecrets] " +
		"ssm:[DescribeParameters GetParameter GetParameterHistory GetParameters GetParametersByPath] " +
		"sts:[AssumeRole AssumeRoleWithSAML AssumeRoleWithWebIdentity GetCallerIdentity]]"
	if fmt.Sprint(got) != want {
		t.Errorf("got %v", got)
	}
}

func TestStaleResponsesAndRecords(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key, disabled := s.NewKey(t), s.NewKey(t)
	s.SetState(t, disabled, "Disabled")
	s.Raw(t, testkit.Root, "ssm", "PutParameter", `{"Name":"p","Type":"SecureString","Value":"v"}`)
	committed, uncommitted := s.Machine.Index(), s.NewKey(t)
	cutOff(s, committed)
	earlier, digest := len(s.Records(t)), s.Machine.Digest()
	encrypt := func(id string) string { return `{"KeyId":"` + id + `","Plaintext":"AA=="}` }
	const unavailable = "ServiceUnavailableException"
	for _, tt := range []struct{ action, body, code, recorded string }{
		{"kms:Encrypt", encrypt(key), "", ""},
		{"ssm:GetParameter", `{"Name":"p","WithDecryption":true}`, "", ""},
		{"kms:Encrypt", `{}`, "ValidationException", "ValidationException"},
		{"kms:Encrypt", encrypt(disabled), unavailable, "DisabledException"},
		{"kms:Encrypt", encrypt("alias/missing"), unavailable, "NotFoundException"},
		{"kms:Encrypt", encrypt(uncommitted), unavailable, unavailable},
		{"kms:DescribeKey", `{"KeyId":"alias/aws/secretsmanager"}`, unavailable, unavailable},
		{"kms:CreateKey", `{}`, unavailable, unavailable},
		{"sts:GetSessionToken", ``, unavailable, unavailable},
		{"kmsd:GetBackup", `{}`, unavailable, unavailable},
		{"ssm:GetParameters", `{"Names":["p","missing"]}`, unavailable, "ParameterNotFound"},
		{"secretsmanager:BatchGetSecretValue", `{"SecretIdList":["missing"]}`, unavailable, "ResourceNotFoundException"},
	} {
		name, op, _ := strings.Cut(tt.action, ":")
		a := s.Raw(t, testkit.Root, name, op, tt.body)
		recorded, _ := s.Record(t, a)["errorCode"].(string)
		if cmp.Or(a.Refusal, &awstypes.Error{}).Code != tt.code || recorded != tt.recorded {
			t.Errorf("%+v: got %v, recorded as %q", tt, a.Refusal, recorded)
		}
	}
	for _, r := range s.Records(t)[earlier:] {
		if !strings.Contains(fmt.Sprint(r["additionalEventData"]), fmt.Sprintf("staleRead:map[ageSeconds:90 index:%d]", s.Machine.Index())) {
			t.Errorf("not marked: %v", r)
		}
	}
	if s.Machine.Digest() != digest {
		t.Error("the state has changed")
	}
}

func TestResponseDoesNotOutlastStaleReads(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	first := s.Machine.Snapshot()
	s.SetState(t, key, "Disabled")
	for _, tt := range []struct {
		name  string
		later *fsm.Snapshot // what the node serves once the call has begun
		want  string
	}{
		{"the permission lasts", first, ""},
		{"the permission ends", nil, awstypes.CodeServiceUnavailable},
		{"another state is served", s.Machine.Snapshot(), awstypes.CodeServiceUnavailable},
	} {
		next := first
		s.Service = s.NewServiceWith(func(cfg *service.Config) {
			cfg.StaleView = func() *fsm.View {
				served := next
				next = tt.later
				if served == nil {
					return nil
				}
				return served.StaleView(fsm.Staleness{Committed: served.Index()})
			}
		})
		answer := s.Raw(t, testkit.Root, "kms", "Encrypt", `{"KeyId":"`+key+`","Plaintext":"AA=="}`)
		if got := cmp.Or(answer.Refusal, &awstypes.Error{}).Code; got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestStaleSessionsStayLimited(t *testing.T) {
	t.Parallel()
	const all = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}`
	s := testkit.Start(t)
	key, role := s.NewKey(t), s.NewIdentity(t, fsm.KindRole, testkit.Account, "App", all)
	s.SetTrust(t, role.ID, `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"`+testkit.Account+`"},"Action":"sts:AssumeRole"}}`)
	s.Change(t, role.ID, func(i *fsm.Identity) { i.MaxSession = 43200 })
	who, _ := s.NewUser(t, testkit.Account, "user", all)
	cutOff(s, s.Machine.Index())
	expires := s.Now().Add(4 * time.Minute).UTC().Format("2006-01-02T15:04")
	for _, seconds := range []string{"43200", "3600"} { // on the stale node, and then chained on a current one
		a := s.Raw(t, who, "sts", "AssumeRole", "RoleSessionName=app&RoleArn="+role.ARN()+"&DurationSeconds="+seconds)
		if a.Refusal != nil {
			t.Fatal(a.Refusal)
		}
		element := func(name string) string {
			return string(regexp.MustCompile("<" + name + ">([^<]*)").FindSubmatch(a.Raw)[1])
		}
		if got := element("Expiration"); !strings.HasPrefix(got, expires) {
			t.Errorf("the session expires at %s, want %s", got, expires)
		}
		who.AccessKey, who.Token = element("AccessKeyId"), awstypes.SessionToken(element("SessionToken"))
		s.Service = s.NewService()
		s.Advance(90 * time.Second)
		s.MustAs(t, who, "DescribeKey", testkit.JSON{"KeyId": key})
		if records := s.Records(t); !strings.Contains(fmt.Sprint(records[len(records)-1]), "staleSession:true") {
			t.Error("the session's call is not marked")
		}
		for action, body := range map[string]string{
			"kms:CreateKey": `{}`, "kms:DescribeKey": `{"KeyId":"alias/aws/ssm"}`, "iam:CreateAccessKey": "UserName=user", "kmsd:GetBackup": `{}`,
		} {
			name, op, _ := strings.Cut(action, ":")
			if a := s.Raw(t, who, name, op, body); a.Refusal == nil || !strings.Contains(a.Refusal.Message, "Assume the role again") {
				t.Errorf("%s: %v", action, a.Refusal)
			}
		}
	}
}
