package commandtest

import (
	"encoding/base64"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

const keyForAWS = "AWS_ACCESS_KEY_ID=AKIAIOSFODNN7EXAMPLE AWS_SECRET_ACCESS_KEY=other"

// loggedInLaptop returns a laptop with the root's login, and with the profile "work" for AWS.
func (s *appSite) loggedInLaptop() *servedNode {
	laptop := s.newLaptop()
	key := s.created.AccessKeyID + " " + s.created.SecretAccessKey
	laptop.env["AWS_PROFILE"] = "work"
	got := laptop.runWithInput(key, "login", s.env["AWS_ENDPOINT_URL"], "--region", testRegion, "--ca-bundle", s.created.CAFile)
	s.wantPrinted(got, cli.ExitOK, "hidden by AWS_PROFILE.*run: unset AWS_PROFILE\n")
	delete(laptop.env, "AWS_PROFILE")
	laptop.addAWSProfile("work")
	return laptop
}

func (m *machine) addAWSProfile(name string) {
	path := m.env["AWS_SHARED_CREDENTIALS_FILE"]
	text := savedIn(path).out + "\n[" + name + "]\naws_access_key_id = AKIAIOSFODNN7EXAMPLE\naws_secret_access_key = other\n"
	mustWork(m.t, os.WriteFile(path, []byte(text), 0o600))
}

// runWithVariables runs a command with more variables, which are given as NAME=value.
func (m *machine) runWithVariables(assignments, input, line string) result {
	before := maps.Clone(m.env)
	defer func() { m.env = before }()
	for assignment := range strings.FieldsSeq(assignments) {
		name, value, _ := strings.Cut(assignment, "=")
		m.env[name] = value
		if value == "" {
			delete(m.env, name)
		}
	}
	return m.runWithInput(input, strings.Fields(line)...)
}

var unsetRemedy = regexp.MustCompile(`run: unset ([\w ]+)(?:; export (\S+))?\n(?:.*also needs:(.*))?`)

// wantWorkingRemedies checks that a command fails, names the first variable, and works with each remedy.
func (m *machine) wantWorkingRemedies(assignments, input, line string) {
	m.t.Helper()
	name, _, _ := strings.Cut(assignments, "=")
	failure := m.runWithVariables(assignments, input, line).err
	remedy := unsetRemedy.FindStringSubmatch(failure)
	if remedy == nil || !strings.Contains(remedy[1], name) || strings.Contains(failure, "kmsd login URL") {
		m.t.Errorf("%s kmsd %s: got %q", assignments, line, failure)
		return
	}
	line += remedy[3]
	corrected := assignments + " " + remedy[1] + " " + remedy[2]
	attempts := map[string]string{corrected: line}
	if strings.Contains(failure, "pass --profile kmsd") {
		attempts[assignments] = line + " --profile kmsd"
	}
	for assignments, line := range attempts {
		// Without the variables for the files, the tests' AWS configuration would be empty.
		files := " AWS_CONFIG_FILE=" + m.env["AWS_CONFIG_FILE"] + " AWS_SHARED_CREDENTIALS_FILE=" + m.env["AWS_SHARED_CREDENTIALS_FILE"]
		if got := m.runWithVariables(assignments+files, input, line); got.code != cli.ExitOK {
			m.t.Errorf("%s kmsd %s: got %q after %q", assignments, line, got.err, failure)
		}
	}
}

func TestErrorsNameTheVariableThatHidesALogin(t *testing.T) {
	sweep.Long(t)
	withNetworkCustody(t, func(t *testing.T, s *appSite) {
		laptop := s.loggedInLaptop()
		endpoint := " --endpoint " + s.env["AWS_ENDPOINT_URL"]
		sealed := laptop.runWithInput("text", "encrypt", "--key", "shop").out
		for _, assignments := range []string{
			"AWS_PROFILE=work", "AWS_PROFILE=absent", "AWS_PROFILE=work AWS_REGION=ap-south-1", keyForAWS, keyForAWS + " AWS_PROFILE=kmsd",
		} {
			for _, line := range []string{
				"whoami", "key list", "members", "console", "token create", "sso remove", "whoami" + endpoint, "key list" + endpoint, "encrypt --key shop", "decrypt",
			} {
				laptop.wantWorkingRemedies(assignments, sealed, line)
			}
		}
		for _, assignments := range []string{
			"AWS_DEFAULT_PROFILE=work", "AWS_WEB_IDENTITY_TOKEN_FILE=/absent AWS_ROLE_ARN=a", "AWS_SESSION_TOKEN=a", "AWS_CONFIG_FILE=/absent",
			"AWS_SHARED_CREDENTIALS_FILE=/absent", "AWS_ENDPOINT_URL=https://" + s.freeAddr(), "AWS_CA_BUNDLE=" + s.newLoginProvider().caFile,
		} {
			laptop.wantWorkingRemedies(assignments, "", "whoami")
			laptop.wantWorkingRemedies(assignments, "", "key list")
		}
		laptop.addAWSProfile("default")
		laptop.wantWorkingRemedies("AWS_PROFILE=work", "", "whoami")
	})
}

func TestRevokedKeyLeadsToNewVariablesFirst(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		laptop := s.loggedInLaptop()
		s.newSecret("db", s.key)
		const run = "run --env PASSWORD=secret:db -- true"
		revoked := keyForAWS + " AWS_ENDPOINT_URL=" + s.env["AWS_ENDPOINT_URL"] + " AWS_CA_BUNDLE=" + s.created.CAFile + " AWS_REGION=" + testRegion
		for _, line := range []string{"secret get db", run} {
			got := laptop.runWithVariables(revoked, "", line)
			if !strings.Contains(got.err, "load the new variables") || strings.Contains(got.err, "unset") {
				t.Errorf("kmsd %s: got %q", line, got.err)
			}
		}
		// Without an endpoint, the access key may be meant for AWS.
		for line, warns := range map[string]bool{"secret get db": false, run: true} {
			got := laptop.runWithVariables(keyForAWS+" AWS_PROFILE=kmsd", "", line)
			if !strings.Contains(got.err, "unset") || strings.Contains(got.err, "with your rights") != warns {
				t.Errorf("kmsd %s: got %q", line, got.err)
			}
		}
	})
}

func TestSummariesNameTheVariableThatHidesALogin(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		laptop := s.loggedInLaptop()
		sealed := laptop.runWithInput("text", "encrypt", "--key", "shop").out
		line := "rewrap --key shop"
		for range 2 {
			path := filepath.Join(t.TempDir(), "sealed")
			mustWork(t, os.WriteFile(path, []byte(sealed), 0o600))
			line += " " + path
		}
		for _, assignments := range []string{"AWS_PROFILE=work", keyForAWS + " AWS_PROFILE=kmsd", "AWS_REGION=ap-south-1"} {
			s.wantPrinted(laptop.runWithVariables(assignments, "", line), cli.ExitFailed, "2 of 2 files were not rewrapped")
			laptop.wantWorkingRemedies(assignments, "", line)
		}
	})
}

func TestMovesNameTheVariableThatHidesALogin(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		laptop := s.loggedInLaptop()
		ownKey := "AWS_ACCESS_KEY_ID=" + s.created.AccessKeyID + " AWS_SECRET_ACCESS_KEY=" + s.created.SecretAccessKey
		for _, line := range []string{"migrate aws --from-profile absent", "rewrap --key shop --from-profile absent file"} {
			got := laptop.runWithVariables(keyForAWS+" AWS_PROFILE=kmsd", "", line)
			if !strings.Contains(got.err, "the target: ") || !strings.Contains(got.err, "unset AWS_ACCESS_KEY_ID") {
				t.Errorf("kmsd %s with a key for AWS: got %q", line, got.err)
			}
			got = laptop.runWithVariables(ownKey+" AWS_PROFILE=kmsd", "", line)
			if !strings.Contains(got.err, "absent") || strings.Contains(got.err, "unset") {
				t.Errorf("kmsd %s with a key for kmsd: got %q, want the source's error", line, got.err)
			}
		}
	})
}

func TestAgeSaysWhyItDoesNotUseALogin(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		laptop := s.loggedInLaptop()
		recipient := laptop.runWithInput("", "age", "recipient", "--key", "shop").out
		input := "-> add-recipient " + recipient + "\n-> wrap-file-key\n" + strings.Repeat("A", 22) + "\n-> done\n\n"
		for _, c := range []struct{ variable, value, want string }{
			{"AWS_PROFILE", "work", "To use the login, run: unset AWS_PROFILE"},
			{"AWS_ENDPOINT_URL_SSM", s.env["AWS_ENDPOINT_URL"], "this would call AWS KMS"},
		} {
			laptop.env[c.variable] = c.value
			var out stoppingWriter
			process := laptop.process(&out, io.Discard)
			process.Stdin = io.MultiReader(strings.NewReader(input), ageReplies{&out})
			run(t.Context(), []string{"age", "plugin", "recipient-v1"}, process)
			delete(laptop.env, c.variable)

			_, body, _ := strings.Cut(string(out.Bytes()), "-> error recipient 0\n")
			message, err := base64.RawStdEncoding.DecodeString(body)
			if err != nil || !strings.Contains(string(message), c.want) {
				t.Errorf("%s: got %q in %q", c.variable, message, out.Bytes())
			}
		}
	})
}

func TestErrorsNameTheVariableThatChangesTheRegion(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(_ *testing.T, s *appSite) {
		const elsewhere = "AWS_REGION=ap-south-1"
		laptop := s.loggedInLaptop()
		s.newSecret("db", s.key)
		s.putParameter("/a", s.key)
		for _, line := range []string{"secret get db", "secret get db --profile kmsd", "parameter get /a", "key show shop", "app create a --key shop"} {
			laptop.wantWorkingRemedies(elsewhere, "", line)
		}
		laptop.wantWorkingRemedies(elsewhere, laptop.runWithInput("text", "encrypt", "--key", "shop").out, "decrypt")
		bob := s.invite("bob")
		bob.mustAccept()
		bob.wantWorkingRemedies(elsewhere, "text", "encrypt --key shop")
	})
}

func TestErrorsDoNotBlameVariablesForAnOutage(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		laptop := s.loggedInLaptop()
		path := laptop.env["AWS_CONFIG_FILE"]
		stopped := strings.ReplaceAll(savedIn(path).out, s.env["AWS_ENDPOINT_URL"], "https://"+s.freeAddr())
		mustWork(t, os.WriteFile(path, []byte(stopped), 0o600))
		for _, line := range []string{"encrypt --key shop", "secret get db", "key list", "members"} {
			got := laptop.runWithVariables(keyForAWS+" AWS_PROFILE=kmsd", "text", line)
			if !strings.Contains(got.err, "connection refused") || strings.Contains(got.err, "unset") {
				t.Errorf("kmsd %s: got %q", line, got.err)
			}
		}
	})
}

func TestErrorsDoNotBlameHarmlessVariables(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		laptop := s.loggedInLaptop()
		laptop.runWithInput(s.created.AccessKeyID+" "+s.created.SecretAccessKey,
			"login", s.env["AWS_ENDPOINT_URL"], "--region", testRegion, "--ca-bundle", s.created.CAFile, "--profile", "staging")
		ownVariables := "AWS_ENDPOINT_URL=" + s.env["AWS_ENDPOINT_URL"] + " AWS_CA_BUNDLE=" + s.created.CAFile + " AWS_REGION=" + testRegion +
			" AWS_ACCESS_KEY_ID=" + s.created.AccessKeyID + " AWS_SECRET_ACCESS_KEY=" + s.created.SecretAccessKey
		for _, c := range [][2]string{
			{ownVariables, "secret delete absent --yes"},
			{"AWS_PROFILE=staging", "secret delete absent --yes"},
			{ownVariables, "key delete absent --yes"},
			{"AWS_PROFILE=kmsd AWS_CA_BUNDLE=" + s.created.CAFile + " AWS_ENDPOINT_URL=" + s.env["AWS_ENDPOINT_URL"], "secret get absent"},
			{"AWS_REGION=" + testRegion + " AWS_DEFAULT_REGION=ap-south-1", "secret get absent"},
			{"AWS_REGION=ap-south-1", "secret get absent --region eu-north-1"},
			{"AWS_PROFILE=work", "secret get absent --profile kmsd"},
			{"AWS_PROFILE=work", "whoami --profile work"},
			{"AWS_PROFILE=work", "members --data /absent"},
			{"AWS_CONFIG_FILE=" + os.DevNull, "whoami"},
		} {
			if got := laptop.runWithVariables(c[0], "", c[1]); got.code == cli.ExitOK || strings.Contains(got.err, "unset") {
				t.Errorf("%q: got %+v", c, got)
			}
		}
	})
}
