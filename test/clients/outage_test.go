package clients_test

import (
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// boto3 renews a session that has less than 15 minutes left, so in an outage it assumes its role before every call.
// Neither those renewals nor the calls may be throttled at AWS's rates.
func TestBoto3SessionsAcrossAnOutage(t *testing.T) {
	t.Parallel()
	s, install := newSite(t), openDocument(t, manual.Install)
	for _, section := range []string{prepareHost, initFirstNode, joinOtherNodes, setUpAdmin} {
		install.run(t, s, section)
	}
	s.run(t, "admin", "the settings", "kmsd config set stale-reads=1h throttle=aws --endpoint https://kms1.example.com:9400\n")
	at := s.cluster(filepath.Join(s.hosts["admin"].home, "kmsd-ca.pem"))
	at.endpoints[0] = "https://" + s.hosts["kms1"].api
	root := startPython(t, at, debianPython, "us-east-1", false)
	key := root.kms(t, 0, "CreateKey", nil)["KeyMetadata"].(object)["Arn"]
	app, role := startApplication(t, root)

	others := []*unit{s.hosts["kms2"].units["kmsd"], s.hosts["kms3"].units["kmsd"]}
	for _, u := range others {
		u.kill()
	}
	await(t, "stale reads", func() bool {
		return strings.Contains(s.run(t, "kms1", "the status", "sudo -u kmsd kmsd status || true\n"), "serves its state of")
	})
	dataKey := app.call(0, "GenerateDataKey", object{"KeyId": key, "KeySpec": "AES_256"})
	dataKey.Role = role
	for range 200 {
		if r := app.do(t, dataKey); r.Status != http.StatusOK || r.Retries != 0 || !slices.Equal(r.Assumed, []int{http.StatusOK}) {
			t.Fatalf("in the outage: got %+v (%+v), want one renewal and no retry", r, r.Refusal)
		}
	}

	if err := others[0].start(); err != nil {
		t.Fatal(err)
	}
	list := dataKey
	list.Operation, list.Params = "ListAliases", nil // a session from the outage cannot call it
	await(t, "the application to recover", func() bool { return app.do(t, list).Status == http.StatusOK })
	if r := app.do(t, list); r.Status != http.StatusOK || len(r.Assumed) > 0 {
		t.Errorf("after the outage: got %+v (%+v), want no more renewals", r, r.Refusal)
	}
}

// startApplication starts boto3 as a new user, and returns a role that the user may assume.
func startApplication(t *testing.T, root *python) (app *python, role string) {
	iam := botoIdentities{python: root}
	user := iam.iam(t, 0, "CreateUser", object{"UserName": "app"})["User"].(object)["Arn"].(string)
	key := iam.iam(t, 0, "CreateAccessKey", object{"UserName": "app"})["AccessKey"].(object)
	made := iam.iam(t, 0, "CreateRole", object{"RoleName": "app", "AssumeRolePolicyDocument": trusting(user, "")})
	iam.iam(t, 0, "PutRolePolicy", object{"RoleName": "app", "PolicyName": "keys", "PolicyDocument": allowing("kms:*")})
	at := *root.at
	at.accessKeyID, at.secret = key["AccessKeyId"].(string), key["SecretAccessKey"].(string)
	return startPython(t, &at, debianPython, root.region, false), made["Role"].(object)["Arn"].(string)
}
