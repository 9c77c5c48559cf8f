package clients_test

import (
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

const storeValues = `export AWS_ENDPOINT_URL=https://kms1.example.com:9400
for name in databases payments; do
  aws kms create-alias --alias-name alias/$name --target-key-id "$(aws kms create-key --query KeyMetadata.Arn --output text)"
done
aws secretsmanager create-secret --name default --secret-string one
aws ssm put-parameter --name /default --type SecureString --value two
aws secretsmanager create-secret --name payments/database --kms-key-id alias/payments --secret-string three
aws ssm put-parameter --name /payments/token --type SecureString --key-id alias/payments --value four
kmsd kmip client create gateway --key alias/databases --server kms.example.com:5696 --endpoint "$AWS_ENDPOINT_URL"
kmsd kmip object create invoices --client gateway --endpoint "$AWS_ENDPOINT_URL"
echo forged | kmsd encrypt --key databases >stolen.enc
printf 'new password' >new-password
printf 'new token' >new-token
`

const readValues = `aws secretsmanager get-secret-value --secret-id default --query SecretString --output text
aws ssm get-parameter --name /default --with-decryption --query Parameter.Value --output text
for stage in AWSPREVIOUS AWSCURRENT; do
  aws secretsmanager get-secret-value --secret-id payments/database --version-stage $stage --query SecretString --output text
done
aws ssm get-parameter-history --name /payments/token --with-decryption --query 'Parameters[].Value' --output text
`

// TestCompromise follows docs/operate/compromised-node.md. Every stored value must stay readable.
func TestCompromise(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	installWithCustody(t, s, "socket", "")
	d := openDocument(t, manual.CompromisedNode)
	s.run(t, "admin", "stored values", storeValues)
	d.run(t, s, "Lock the attacker out")

	// A reader who comes from the page on a stolen operator credential has already rotated the root key once.
	stolen := openDocument(t, manual.StolenOperator)
	stolen.done = []string{revokeCredential, checkCustody, rollBackTheft, finishRollback, returnToService} // in TestStolenOperatorCredential
	stolen.run(t, s, closeKeyAccess)
	stolen.finish(t)

	wantShown(t, d.run(t, s, "Secure the cluster"), `All sessions are revoked.\nAWS managed keys rotated: 2\.`)
	wantShown(t, d.run(t, s, "Secure each account"), `(?s)^(Moved: 1\. Left: 0.*){3}databases has retired this material.*Moved: 2\. Left: 0.*Moved: 0\. Left: 0.*will be destroyed`)
	wantShown(t, s.run(t, "admin", "a file under the stolen material", "kmsd decrypt stolen.enc 2>&1 || true\n"), `is retired`)
	const oldKeyState = `aws kms describe-key --key-id alias/payments-stolen --query KeyMetadata.KeyState --output text`
	wantShown(t, s.run(t, "admin", "the replaced key", oldKeyState), `^PendingDeletion\n$`)
	wantShown(t, s.run(t, "admin", "reading the values", readValues), `^one\ntwo\nthree\nnew password\nfour\tnew token\n$`)
	wantShown(t, openDocument(t, manual.Operations).run(t, s, rotateAPICA), `The next API CA is in use`)
	wantShown(t, s.run(t, "admin", "the trusted CAs", "grep -c BEGIN kmsd-ca.pem\n"), `^1\n$`)
	const list = "aws --endpoint-url https://kms1.example.com:9400 kms list-keys --query 'length(Keys)' --output json 2>&1 || true\n"
	wantShown(t, s.run(t, "admin", "a client with the next API CA", list), `^5\n`)
	s.run(t, "kms1", "a new root access key", "sudo -u kmsd kmsd root-credential reset --yes\n")
	wantShown(t, s.run(t, "admin", "the old credential", list), `UnrecognizedClientException`)
	d.finish(t)
}
