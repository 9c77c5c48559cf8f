package valuerestore_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi/valuerestore"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// A kit has a secret or a parameter "db" in an account other than the operator's.
type kit struct {
	*testkit.Solo
	t        *testing.T
	api, key string
}

func forBothServices(t *testing.T, test func(*kit)) {
	t.Parallel()
	for _, api := range []string{"secretsmanager", "ssm"} {
		t.Run(api, func(t *testing.T) {
			s := testkit.Start(t)
			test(&kit{s, t, api, s.NewKeyOf(t, testkit.Other)})
		})
	}
}

// want checks that a call was refused with a text, or succeeded if that is empty.
func (k *kit) want(a testkit.Answer, refusal string) testkit.Answer {
	k.t.Helper()
	if a.Err != nil || (a.Refusal == nil) != (refusal == "") || !strings.Contains(fmt.Sprint(a.Refusal), refusal) {
		k.t.Fatalf("got %v, %v; want %q", a.Refusal, a.Err, refusal)
	}
	return a
}

// call runs the operation of the kit's service, which ignores the members that it does not know.
func (k *kit) call(ofSecret, ofParameter, value string) string {
	k.t.Helper()
	k.Advance(time.Second)
	body := fmt.Sprintf(`{"Name":"db","SecretId":"db","SecretString":%q,"Value":%[1]q,"KmsKeyId":%q,"KeyId":%[2]q,"ClientRequestToken":%q,`+
		`"Overwrite":true,"WithDecryption":true,"ForceDeleteWithoutRecovery":true}`, value, k.key, service.NewUUID())
	op := ofSecret
	if k.api == "ssm" {
		op, body = ofParameter, `{"Type":"SecureString",`+body[1:]
	}
	return string(k.want(k.Raw(k.t, testkit.Other, k.api, op, body), "").Raw)
}

func (k *kit) kept() []fsm.KeptValue {
	v := k.Machine.View()
	if s, ok := v.Secret(testkit.OtherAccount, testkit.Region, "db"); ok {
		return v.KeptSecret(s)
	}
	p, _ := v.Parameter(fsm.ParameterID{Account: testkit.OtherAccount, Region: testkit.Region, Path: "db"})
	return v.KeptParameter(p)
}

// lose deletes a resource, and returns it as backups had it with two and with three versions.
func (k *kit) lose() (older, newer []fsm.KeptValue) {
	k.call("CreateSecret", "PutParameter", "value-1")
	k.call("PutSecretValue", "PutParameter", "value-2")
	older = k.kept()
	k.call("PutSecretValue", "PutParameter", "value-3")
	newer = k.kept()
	k.call("DeleteSecret", "DeleteParameter", "")
	return older, newer
}

func (k *kit) body(step fsm.KeptValue, withoutOwner bool) string {
	request, err := valuerestore.Seal(k.Keyring, &step)
	if err != nil {
		k.t.Fatal(err)
	}
	request.WithoutOwner = &withoutOwner
	body, _ := json.Marshal(request)
	return string(body)
}

func (k *kit) restore(step fsm.KeptValue, withoutOwner bool, refusal string) testkit.Answer {
	k.t.Helper()
	return k.want(k.Admin(k.t, testkit.Root.In("me-south-1"), "RestoreValue", k.body(step, withoutOwner)), refusal)
}

func TestConsent(t *testing.T) {
	forBothServices(t, func(k *kit) {
		t := k.t
		older, newer := k.lose()
		k.want(k.Admin(t, testkit.Other, "RestoreValue", k.body(older[0], true)), "AccessDenied")
		k.restore(older[0], false, "has not agreed")
		k.restore(older[0], true, "")
		k.restore(newer[0], true, "always requires")
		k.restore(older[0], true, "AlreadyExists")
		records := k.RecordsOf(t, k.restore(older[1], true, "").RequestID)
		for _, want := range []string{"recipientAccountId:" + testkit.OtherAccount, "awsRegion:" + testkit.Region, "withoutOwner:true", older[0].ARN()} {
			if got := fmt.Sprint(records[len(records)-1]); !strings.Contains(got, want) {
				t.Errorf("the owner's record lacks %s: %s", want, got)
			}
		}
		if got := k.call("GetSecretValue", "GetParameter", ""); !strings.Contains(got, "value-2") {
			t.Errorf("got %s", got)
		}

		agreement := `{"keyArn":"` + older[0].ARN() + `"}`
		k.want(k.Admin(t, testkit.Root, "AgreeToRestoreKey", agreement), "Validation")
		k.want(k.Admin(t, testkit.Other, "AgreeToRestoreKey", agreement), "")
		k.Advance(73 * time.Hour)
		k.restore(newer[0], false, "has not agreed")
		k.want(k.Admin(t, testkit.Other, "AgreeToRestoreKey", agreement), "")
		k.restore(newer[0], false, "")
	})
}

func TestOwnersSearchFindsARestore(t *testing.T) {
	forBothServices(t, func(k *kit) {
		older, _ := k.lose()
		k.restore(older[0], true, "")
		filter := map[string]string{"secretsmanager": "secret", "ssm": "parameter"}[k.api]
		for _, name := range []string{"db", older[0].ARN()} {
			newest := k.Admin(k.t, testkit.Other, "SearchEvents", fmt.Sprintf(`{%q:%q,"limit":1}`, filter, name)).Raw
			if !strings.Contains(string(newest), "RestoreValue") {
				k.t.Errorf("%s: got %s", name, newest)
			}
		}
	})
}

func TestRefusals(t *testing.T) {
	forBothServices(t, func(k *kit) {
		t := k.t
		steps, other := k.lose()
		k.want(testkit.Start(t).Admin(t, testkit.Root, "RestoreValue", k.body(steps[0], true)), "not from a backup")
		k.want(testkit.StartInVersion(t, 9).Admin(t, testkit.Root, "RestoreValue", k.body(steps[0], true)), "ServiceUnavailable")
		other[0].History = steps[0].History
		k.restore(other[0], true, "not from a backup")
		k.restore(steps[1], true, "current version")

		k.call("CreateSecret", "PutParameter", "another")
		k.restore(steps[0], true, "must delete it")
		k.call("DeleteSecret", "DeleteParameter", "")

		k.Apply(t, fsm.SetConfig{BytesPerAccount: new(uint64(1))})
		k.restore(steps[0], true, "LimitExceeded")

		date := k.Now().AddDate(0, 0, 7).UnixMilli()
		k.Apply(t, fsm.ScheduleKeyDeletion{Account: testkit.OtherAccount, Region: testkit.Region, KeyID: k.key, Window: 7, DeletionDate: date})
		k.restore(steps[0], true, "kmsd key undelete")
		k.Advance(9 * 24 * time.Hour)
		k.Apply(t, fsm.DeleteKey{Account: testkit.OtherAccount, Region: testkit.Region, KeyID: k.key, DeletionDate: date})
		k.restore(steps[0], true, k.key+" that the cluster lacks")
	})
}

func TestHistoryWithAGap(t *testing.T) {
	forBothServices(t, func(k *kit) {
		_, steps := k.lose()
		k.restore(steps[0], true, "")
		k.restore(steps[2], true, "")
		if got := k.call("GetSecretValue", "GetParameterHistory", ""); !strings.Contains(got, "value-3") || strings.Contains(got, "value-1") != (k.api == "ssm") {
			k.t.Errorf("got %s", got)
		}
		move := fmt.Sprintf(`{"from":%q,"to":%q}`, testkit.OtherARN(k.key), testkit.OtherARN(k.NewKeyOf(k.t, testkit.Other)))
		if a := k.Admin(k.t, testkit.Other, "MoveParameters", move); k.api == "ssm" && fmt.Sprint(a.Body["moved"]) != "2" {
			k.t.Errorf("want both versions moved to another key, got %s, %v", a.Raw, a.Refusal)
		}
		k.restore(steps[1], true, "")
	})
}

// Whatever policy the caller seals, the resource gets no statement that allows access.
func TestOnlyDenialsAreRestored(t *testing.T) {
	const rest = `"Principal":"*","Action":"*","Resource":"*"`
	forBothServices(t, func(k *kit) {
		_, steps := k.lose()
		step := steps[0]
		for _, malformed := range []string{`[]`, `{"Statement":{"Effect":"Deny"}}`} {
			step.Policy = malformed
			k.restore(step, true, "not from a backup")
		}
		step.Policy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","effect":"Deny",` + rest + `},{"Effect":"Deny",` + rest + `}]}`
		k.restore(step, true, "")
		restored := k.kept()[0]
		if err := valuerestore.AddDenials(k.Machine.View(), &restored); err != nil {
			k.t.Fatal(err)
		}
		stored, _ := k.Machine.View().PolicyText(sha256.Sum256([]byte(restored.Policy)))
		if !strings.Contains(stored, "Deny") || strings.Contains(stored, "Allow") {
			k.t.Errorf("the policy is %q", stored)
		}
	})
}

func TestAuthorsAreRestoredFromTheirClusterVersionOn(t *testing.T) {
	t.Parallel()
	s := testkit.StartInVersion(t, fsm.VersionSecretAuthors-1)
	k := &kit{s, t, "secretsmanager", s.NewKeyOf(t, testkit.Other)}
	steps, _ := k.lose()
	for _, step := range steps {
		step.SecretVersion.Author = "ada"
	}
	k.restore(steps[0], true, "")
	k.Apply(t, fsm.VersionBump{Version: fsm.VersionSecretAuthors})
	k.restore(steps[1], true, "") // it continues the same restore, so it needs no agreement
	got := k.kept()
	if before, after := got[0].SecretVersion.Author, got[1].SecretVersion.Author; before != "" || after != "ada" {
		t.Errorf("the authors are %q before the upgrade, and %q after it", before, after)
	}
}
