package commandtest

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestOperatorCommandsKnowSecrets runs the operator's commands on a cluster with a secret and a parameter.
func TestOperatorCommandsKnowSecrets(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		type in = map[string]any
		k := startCluster(t)
		operator := &testNode{machine: k.machine, data: t.TempDir()}
		call := func(service, operation string, body in, want string) {
			t.Helper()
			if status, answer := k.callValues(0, service, operation, body); (status == http.StatusOK) != (want == "") || !strings.Contains(answer, want) {
				t.Errorf("%s: got %d %s, want %q", operation, status, answer, want)
			}
		}
		shows := func(want string, args ...string) {
			t.Helper()
			if got := operator.ask(append(args, "--endpoint", k.Endpoint(1))...); !strings.Contains(got.out, want) {
				t.Errorf("kmsd %v does not show %q: %+v", args, want, got)
			}
		}
		secret := in{"Name": "prod/db", "SecretString": strings.Repeat("x", 4000), "ClientRequestToken": strings.Repeat("1", 32)}
		parameter := in{"Name": "/prod/url", "Type": "SecureString", "Value": "x"}
		call("secretsmanager", "CreateSecret", secret, "")
		call("ssm", "PutParameter", parameter, "")

		time.Sleep(5 * time.Second) // for the copies of the audit log
		shows(`"eventName":"CreateSecret"`, "audit", "search", "--secret", "prod/db")
		shows(`"type":"AWS::SSM::Parameter"`, "audit", "search", "--parameter", "/prod/url")
		shows(",cost,secret-months,secret-calls,", "usage", "--csv", "--month", k.clock.Wall().UTC().Format("2006-01"))
		root := "arn:aws:iam::" + k.cmd.Account + ":root"
		shows(":secret:prod/db-", "explain", "--region", testRegion, root, "secretsmanager:GetSecretValue", "prod/db")
		shows("kms:Decrypt", "explain", "--region", testRegion, root, "secretsmanager:GetSecretValue", "prod/db")
		shows("kms:Decrypt", "explain", "--region", testRegion, root, "ssm:GetParameter", "/prod/url")

		shows("quota.cluster-bytes    4KiB", "config", "set", "quota.cluster-bytes=4096")
		shows("of quota.cluster-bytes", "status")
		secret["Name"], parameter["Name"] = "more", "more"
		call("secretsmanager", "CreateSecret", secret, "LimitExceededException")
		call("ssm", "PutParameter", parameter, "ParameterLimitExceeded")
		call("secretsmanager", "GetSecretValue", in{"SecretId": "prod/db"}, "")
		call("secretsmanager", "DeleteSecret", in{"SecretId": "prod/db", "ForceDeleteWithoutRecovery": true}, "")
		call("ssm", "PutParameter", parameter, "")
	})
}
