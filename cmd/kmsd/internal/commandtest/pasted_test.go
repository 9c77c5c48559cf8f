package commandtest

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// hostileVersion is a ClientRequestToken with shell syntax, and with words that could pass for flags.
const hostileVersion = "it's;echo injected;: -- --profile --endpoint x"

// shellArguments returns the arguments that a shell passes to the command after lead, up to the end of the line.
func shellArguments(t *testing.T, text, lead string) []string {
	t.Helper()
	_, rest, found := strings.Cut(text, lead)
	line, _, _ := strings.Cut(rest, "\n")
	shell := exec.Command("/bin/sh", "-c", `kmsd() { printf '%s\0' "$@"; }; aws() { kmsd "$@"; }; `+line)
	shell.Dir = t.TempDir()
	out, err := shell.CombinedOutput()
	arguments, isOnlyOutput := strings.CutSuffix(string(out), "\x00")
	if !found || err != nil || !isOnlyOutput {
		t.Fatalf("the command after %q prints %q (%v):\n%s", lead, out, err, text)
	}
	return strings.Split(arguments, "\x00")
}

// runArguments is line for arguments that are already split.
func (s *appSite) runArguments(code int, input string, args ...string) result {
	s.t.Helper()
	time.Sleep(time.Second) // the request quotas
	got := s.runWithInput(input, args...)
	if got.code != code {
		s.t.Fatalf("%q: got %+v, want exit code %d", args, got, code)
	}
	return got
}

// pasteAfter runs the command that follows lead as a shell would, and checks that it succeeds.
func (s *appSite) pasteAfter(r result, lead string) result {
	s.t.Helper()
	return s.runArguments(0, "", shellArguments(s.t, r.out+r.err, lead)...)
}

// requireEndpointFlag lets only commands with the returned flag reach the node.
func (s *appSite) requireEndpointFlag() string {
	flag := " --endpoint " + s.env["AWS_ENDPOINT_URL"]
	delete(s.env, "AWS_ENDPOINT_URL")
	return flag
}

// scheduleRotation turns on the built-in function, and keeps the current version.
func (s *appSite) scheduleRotation(name string) {
	s.t.Helper()
	s.do("secretsmanager:RotateSecret", appInput{
		"SecretId": name, "RotationLambdaARN": "arn:aws:lambda:" + testRegion + ":" + s.account + ":function:kmsd-random-password",
		"RotationRules": appInput{"AutomaticallyAfterDays": 30}, "RotateImmediately": false,
	}, nil)
}

func TestPastedUndoOfSecretRollback(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		endpoint := s.requireEndpointFlag()
		const value = `{"password":"1"}`
		ordinary := strings.Repeat("1", 32)
		for name, version := range map[string]string{
			"db": hostileVersion, "-db": ordinary, "--profile=prod": hostileVersion,
			"dash": "--" + ordinary, "period": ordinary + ".", "-period.": ordinary,
		} {
			s.line(0, `{"password":"0"}`, "secret put"+endpoint+" -- "+name)
			s.do("secretsmanager:PutSecretValue", appInput{"SecretId": name, "SecretString": value, "ClientRequestToken": version}, nil)
			s.scheduleRotation(name)
			s.pasteAfter(s.line(0, "", "secret rollback"+endpoint+" -- "+name), "undo this: ")
			s.line(0, "", "secret get"+endpoint+" -- "+name, "^"+value+"$")
		}
	})
}

func TestVersionCannotAddALineToTheUndo(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const version = "2027-01-04-release-candidate\necho injected\n"
		s.line(0, "0", "secret put db")
		s.do("secretsmanager:PutSecretValue", appInput{"SecretId": "db", "SecretString": "1", "ClientRequestToken": version}, nil)
		s.scheduleRotation("db")
		got := s.line(0, "", "secret rollback db")
		if args := shellArguments(t, got.err, "undo this: "); len(args) != 5 || strings.Count(got.err, "\n") != 2 {
			t.Errorf("got the arguments %q from:\n%s", args, got.err)
		}
	})
}

func TestPastedComparisonWithASimultaneousVersion(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "{}", "secret put -- -db")
		racing := s.beforeCall(2, func() {
			s.do("secretsmanager:PutSecretValue", appInput{"SecretId": "-db", "SecretString": `{"D":"4"}`, "ClientRequestToken": hostileVersion}, nil)
		})
		got := s.pasteAfter(s.line(0, `{"A":"1"}`, "secret put"+racing+" -- -db"), "To compare them: ")
		if !strings.Contains(got.out, "removed") {
			t.Errorf("got %+v", got)
		}
	})
}

func TestPastedEndOfARotation(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, `{"password":"1"}`, "secret put -- -db")
		s.line(0, "", "secret rotate --every 30d -- -db")
		got := s.pasteAfter(s.line(0, "", "secret put --remove-field password -- -db"), "To end the schedule: ")
		if !strings.Contains(got.out, "The rotation of -db is off") {
			t.Errorf("got %+v", got)
		}
	})
}

// Whoever replicates a secret chooses the key's name, which a failed replica keeps.
func TestPastedRepairOfAReplica(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		for name, key := range map[string]string{"a": "x;echo injected", "b": "alias/x,Region=sa-east-1", "c": "x\necho injected"} {
			s.line(0, "1", "secret put "+name)
			replicas := []appInput{{"Region": "ap-south-1", "KmsKeyId": key}}
			s.do("secretsmanager:ReplicateSecretToRegions", appInput{"SecretId": name, "AddReplicaRegions": replicas}, nil)
			got := s.line(0, "2", "secret put "+name)
			args := shellArguments(t, got.err, "and run: ")
			if args[len(args)-1] != "Region=ap-south-1,KmsKeyId=KEY" || strings.Count(got.err, "\n") != 2 {
				t.Errorf("got the arguments %q from:\n%s", args, got.err)
			}
		}
	})
}

func TestPastedExplanationOfADenial(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("--profile=prod", s.key)
		endpoint := s.requireEndpointFlag()
		var denied result
		s.asUserWith("bob", nil, func() { denied = s.line(3, "", "secret get"+endpoint+" -- --profile=prod") })
		if got := s.pasteAfter(denied, "To see why: "); !strings.Contains(got.out, "secret:--profile=prod") {
			t.Errorf("got %+v", got)
		}
	})
}

func TestPastedEnableReachesTheUndeletedKey(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "", "key disable shop --yes")
		endpoint := s.requireEndpointFlag()
		other := " shop --region ap-south-1" + endpoint
		s.line(0, "", "key create"+other)
		s.line(0, "", "key delete --yes"+other)
		s.pasteAfter(s.line(0, "", "key undelete"+other), "To use it, run ")
		s.line(0, "", "key show"+other, "Enabled")
		s.line(0, "", "key show shop"+endpoint, "Disabled")
	})
}

func TestPastedAdviceForADashedKeyName(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newKey("-k", appInput{"Tags": []appInput{{"TagKey": "-Tag", "TagValue": "1"}}})
		s.line(0, "", "key delete --yes -- -k")
		s.pasteAfter(s.line(0, "", "key undelete -- -k"), "To use it, run ")
		s.line(0, "", "key update alias/-k --remove-tag=-tag", "You may have meant --remove-tag=-Tag\n")

		const move = "key alias --move --yes -- shop -k"
		s.pasteAfter(s.line(3, "", move), "First give it another name: ")
		s.line(0, "", move)
		s.line(0, "", "key show alias/-k-old", "Enabled")
	})
}

func TestPastedRemediesForRemainingAccess(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "", "app create --key shop -- --profile=prod")
		s.line(0, "", "team create --no-rights -- -ops")
		s.line(0, "", "user create --team=-ops -- -bob")
		s.line(0, "", "key share shop --team=-ops")
		endpoint := s.requireEndpointFlag()
		for holder, want := range map[string]string{"--app=--profile=prod": "IAM policy", "--user=-bob": "unshare with --team=-ops "} {
			unshare := "key unshare shop " + holder + endpoint
			s.pasteAfter(s.line(1, "", unshare, want), "\n  ")
			s.line(0, "", unshare)
		}
	})
}

func TestPastedSearchForADashedUser(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("db", s.key)
		s.asUserWith("-bob", []string{"*"}, func() { s.line(0, "", "secret get db") })
		got := s.pasteAfter(s.line(0, "", "audit search --values-read --user=-bob"), "To search again: ")
		if !strings.Contains(got.out, " db ") {
			t.Errorf("got %+v", got)
		}
	})
}
