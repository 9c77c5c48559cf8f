package clients_test

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"time"
)

// A remedyShell is a workstation that runs the fixes in its node's status.
type remedyShell struct {
	*testing.T
	w *workstation
}

const (
	remedyRegion = "eu-west-1"
	remedyURL    = "https://kms.example.com" // the workstation replaces it with its node's
)

func (s remedyShell) run(script string) string {
	s.Helper()
	return strings.TrimSpace(s.w.run(s.T, s.w.home, script+"\n"))
}

func (s remedyShell) aws(arguments string) string {
	s.Helper()
	return s.run("aws " + arguments + " --output text --region " + remedyRegion + " --endpoint-url " + remedyURL)
}

// fix returns a warning that contains text and its command, or empty strings.
func (s remedyShell) fix(text string) (warning, command string) {
	s.Helper()
	var status struct {
		Fixes []struct{ Warning, Command string }
	}
	out, _ := s.w.shell(s.Context(), s.w.home, "kmsd status --json --data data").Output() // a busy node may not be ready
	if err := json.Unmarshal(out, &status); err != nil {
		s.Fatalf("kmsd status: %v: %s", err, out)
	}
	for _, fix := range status.Fixes {
		if strings.Contains(fix.Warning, text) {
			return fix.Warning, fix.Command
		}
	}
	return "", ""
}

// follow waits for a warning, and runs its command with only the placeholders replaced.
func (s remedyShell) follow(text string, placeholders ...string) string {
	s.Helper()
	var command string
	await(s.T, "the warning "+text, func() bool {
		_, command = s.fix(text)
		return command != ""
	})
	if !strings.HasSuffix(command, " --endpoint-url URL") && !strings.HasSuffix(command, " --endpoint URL") {
		s.Fatalf("%s would not address the node", command)
	}
	return s.run(strings.NewReplacer(append(placeholders, "REGION", remedyRegion, "URL", remedyURL)...).Replace(command))
}

func (s remedyShell) awaitNoWarning(text string) {
	s.Helper()
	await(s.T, "the end of the warning "+text, func() bool {
		warning, _ := s.fix(text)
		return warning == ""
	})
}

func dateInDays(days int) string { return time.Now().UTC().AddDate(0, 0, days).Format(time.RFC3339) }

func TestDeadlineRemedies(t *testing.T) {
	t.Parallel()
	s := remedyShell{t, newWorkstation(t)}
	s.w.profile = "export AWS_ACCESS_KEY_ID=AKIAIOSFODNN7EXAMPLE AWS_SECRET_ACCESS_KEY=wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY " +
		"AWS_CA_BUNDLE=$HOME/kmsd-ca.pem " + attempts + "\n"
	s.extendMaterial()
	s.keepParameter()
	s.repairRotation()
}

func (s remedyShell) extendMaterial() {
	key := s.aws("kms create-key --origin EXTERNAL --query KeyMetadata.Arn")
	parameters := strings.Fields(s.aws("kms get-parameters-for-import --key-id " + key +
		" --wrapping-algorithm RSAES_OAEP_SHA_1 --wrapping-key-spec RSA_2048 --query '[PublicKey,ImportToken]'"))
	s.run("base64 -d >public <<<" + parameters[0] + "\nbase64 -d >token <<<" + parameters[1])
	s.run("openssl rand 32 | openssl pkeyutl -encrypt -pubin -keyform DER -inkey public -pkeyopt rsa_padding_mode:oaep -out wrapped")
	s.aws("kms import-key-material --key-id " + key + " --import-token fileb://token --encrypted-key-material fileb://wrapped --valid-to " + dateInDays(2))

	s.follow(key, "KEY-ARN", key, "TOKEN", "token", "WRAPPED", "wrapped", "DATE", dateInDays(90))
	s.awaitNoWarning(key)
	s.aws("kms generate-data-key-without-plaintext --key-spec AES_256 --key-id " + key)
}

func (s remedyShell) keepParameter() {
	const warning = "a parameter expires"
	key := s.aws("kms create-key --query KeyMetadata.Arn")
	s.run("printf hunter2 >value")
	s.aws("ssm put-parameter --name /shop/trial --value file://value --type SecureString --tier Advanced --key-id " + key +
		` --policies '[{"Type":"Expiration","Version":"1.0","Attributes":{"Timestamp":"` + dateInDays(1) + `"}}]'`)

	s.follow(warning, "NAME", "/shop/trial", "VALUE-FILE", "value", "KEY-ARN", key)
	s.awaitNoWarning(warning)
	expect(s.T, "the value", "hunter2", s.aws("ssm get-parameter --name /shop/trial --with-decryption --query Parameter.Value"))
	expect(s.T, "the type and key", "SecureString\t"+key, s.aws("ssm describe-parameters --query 'Parameters[].[Type,KeyId]'"))
}

func (s remedyShell) repairRotation() {
	const title = "the rotation of a secret has failed"
	s.aws(`secretsmanager create-secret --name db --secret-string '{"user":"shop"}'`)
	s.aws("secretsmanager rotate-secret --secret-id db --no-rotate-immediately --rotation-rules AutomaticallyAfterDays=30" +
		" --rotation-lambda-arn arn:aws:lambda:" + remedyRegion + ":" + account + ":function:kmsd-random-password")

	await(s.T, "the failure's reason", func() bool {
		return strings.Contains(s.follow(title, "NAME", "db"), "not an object with the member")
	})
	warning, _ := s.fix(title)
	s.aws(`secretsmanager put-secret-value --secret-id db --secret-string '{"user":"shop","password":"x"}'`)
	s.aws(regexp.MustCompile(`secretsmanager rotate-secret .*`).FindString(warning) + " --secret-id db")
	await(s.T, "the repeated test", func() bool {
		return s.aws("cloudtrail lookup-events --lookup-attributes AttributeKey=EventName,AttributeValue=TestRotationSucceeded") != ""
	})
	s.awaitNoWarning(title)
}
