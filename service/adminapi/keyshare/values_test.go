package keyshare_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const notChecked = "were not checked"

var viaServices = allowing("kms:Decrypt", `,"Condition":{"StringLike":{"kms:ViaService":"*"}}`)

func (s *site) callService(as testkit.Caller, action string, in obj) testkit.Answer {
	service, operation, _ := strings.Cut(action, ":")
	body, _ := json.Marshal(in)
	return s.Raw(s.t, as, service, operation, string(body))
}

func (s *site) putParameter(name, key string) {
	in := obj{"Name": name, "Value": "v", "Type": "SecureString", "KeyId": key, "Overwrite": true}
	s.wantCode(s.callService(testkit.Root, "ssm:PutParameter", in), "")
}

// newValueSite has the secret db and the parameter /host under its key, which the user reader may read.
func newValueSite(t *testing.T) *site {
	s := newSite(t)
	in := obj{"Name": "db", "SecretString": "v", "KmsKeyId": s.key, "ClientRequestToken": strings.Repeat("a", 32)}
	s.wantCode(s.callService(testkit.Root, "secretsmanager:CreateSecret", in), "")
	s.putParameter("/host", s.key)
	s.addUser("user reader", testkit.Account, "reader", viaServices, allowing("secretsmanager:Get*", ""), allowing("ssm:Get*", ""))
	return s
}

func TestCheckNamesOnlyValuesThatCanBeRead(t *testing.T) {
	s := newValueSite(t)
	secrets, parameters := allowing("secretsmanager:Get*", ""), allowing("ssm:Get*", "")
	for i, policies := range [][]string{
		{viaServices}, {secrets, parameters}, {viaServices, secrets}, {viaServices, parameters},
		{viaServices, secrets, parameters, strings.Replace(secrets, "Allow", "Deny", 1)},
	} {
		name := fmt.Sprint("u", i)
		user := s.addUser("user "+name, testkit.Account, name, policies...)
		readsSecret := s.callService(user, "secretsmanager:GetSecretValue", obj{"SecretId": "db"}).Refusal == nil
		readsParameter := s.callService(user, "ssm:GetParameter", obj{"Name": "/host", "WithDecryption": true}).Refusal == nil
		s.setTeams("user "+name, "team pay")
		for _, holder := range []string{"user " + name, "team pay"} {
			findings := s.wantVerdict(testkit.Root, "remove", holder, true)
			wantSame(t, strings.Contains(findings, ": db."), readsSecret)
			wantSame(t, strings.Contains(findings, ": /host."), readsParameter)
		}
		s.setTeams("user " + name)
	}
	wantSame(t, s.wantVerdict(testkit.Root, "remove", "app job", true), "")
}

func TestCheckQualifiesReadsOfValues(t *testing.T) {
	s := newValueSite(t)
	fromOffice := `,"Condition":{"IpAddress":{"aws:SourceIp":"192.0.2.0/24"}}`
	s.addUser("user office", testkit.Account, "office", viaServices, allowing("secretsmanager:Get*", fromOffice))
	s.wantVerdict(testkit.Root, "remove", "user office", true, "db (under conditions)")

	bySessionTag := `,"Condition":{"StringEquals":{"aws:PrincipalTag/t":"a"}}`
	s.NewIdentity(t, fsm.KindRole, testkit.Account, "/kmsd-app/ci", viaServices, allowing("secretsmanager:Get*", bySessionTag))
	s.wantVerdict(testkit.Root, "remove", "app ci", true, "db (under conditions)")

	s.putParameter("/host", s.openKey)
	s.wantCode(s.callService(testkit.Root, "secretsmanager:DeleteSecret", obj{"SecretId": "db"}), "")
	s.Must(t, "DisableKey", obj{"KeyId": s.key})
	s.wantVerdict(testkit.Root, "remove", "user reader", true, "/host (older versions)", "db (if it is undeleted)", "once the key is enabled")
}

func TestCheckSaysThatItSkippedValues(t *testing.T) {
	s := newValueSite(t)
	s.addUser("user tree", testkit.Account, "tree", viaServices, allowing("ssm:GetParametersByPath", ""))
	s.wantVerdict(testkit.Root, "remove", "user tree", true, notChecked)
	s.wantVerdict(testkit.Root, "remove", partner, true, notChecked)
	for i := range 30 {
		s.putParameter(fmt.Sprint("/p", i), s.key)
	}
	s.wantVerdict(testkit.Root, "remove", "user reader", true, ", and 26 more.")
	for i := range 40 {
		name := fmt.Sprint("m", i)
		s.addUser(name, testkit.Account, name)
		s.setTeams(name, "team pay")
	}
	s.wantVerdict(testkit.Root, "remove", "team pay", true, notChecked)
}

func TestCheckOfValuesShowsOnlyWhatTheCallerMaySee(t *testing.T) {
	s := newValueSite(t)
	s.addUser("user other", testkit.Account, "other", viaServices)
	s.addUser("user direct", testkit.Account, "direct", allowing("kms:Decrypt", ""))
	lists := allowing("secretsmanager:ListSecrets", "")
	explainsKey := strings.Replace(allowing("kmsd:ExplainAccess", ""), "*", s.key, 1)
	for name, policies := range map[string][]string{"no-list": {explainsKey}, "no-explain": {lists, allowing("kms:PutKeyPolicy", "")}} {
		caller := s.addUser(name, testkit.Account, name, policies...)
		wantSame(t, s.wantVerdict(caller, "remove", "user reader", true, notChecked), s.wantVerdict(caller, "remove", "user bob", true))
	}
	owner := s.addUser("owner", testkit.Account, "owner", lists, explainsKey)
	findings := s.wantVerdict(owner, "remove", "user reader", true, "if the rights to them allow it: db.")
	wantSame(t, s.wantVerdict(owner, "remove", "user other", true), strings.ReplaceAll(findings, "user reader", "user other"))
	wantSame(t, strings.Contains(s.wantVerdict(owner, "remove", "user direct", false, notChecked), ": db"), false)
}
