package clients_test

import (
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// retiredKeyUsers creates the page's key, data under it, a grantee and a service. It defines a function for
// each way to use the key.
const retiredKeyUsers = `
set -e
kmsd key create orders
kmsd key create successor
KEY=$(kmsd key show orders --json | jq -r .arn)
OLD=$(kmsd api Encrypt '{"KeyId":"alias/orders","Plaintext":"b2xk"}' | jq .CiphertextBlob)
OTHER=$(kmsd api Encrypt '{"KeyId":"alias/successor","Plaintext":"b2xk"}' | jq .CiphertextBlob)
echo old | kmsd encrypt --key orders -o old.enc

kmsd app create retired-grantee --no-rights --env-file grantee.env
GRANTEE=$(set -a; . ./grantee.env; kmsd whoami --json | jq .principal.value)
kmsd api CreateGrant '{"KeyId":"'$KEY'","GranteePrincipal":'$GRANTEE',"Operations":["Encrypt","Decrypt"]}'

ROLE=$(aws iam create-role --role-name retired-store --tags Key=kmsd:service,Value=retired-store --query Role.Arn --output text \
	--assume-role-policy-document '{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":'$GRANTEE'},"Action":["sts:AssumeRole","sts:TagSession"]}}')
read -r ID SECRET TOKEN < <(set -a; . ./grantee.env; aws sts assume-role --role-arn $ROLE --role-session-name node \
	--tags Key=kmsd:account,Value=123456789012 --query 'Credentials.[AccessKeyId,SecretAccessKey,SessionToken]' --output text)
kmsd key policy orders | jq '.Statement += [{"Effect":"Allow","Principal":{"Service":"retired-store.amazonaws.com"},"Action":"kms:*","Resource":"*"}]' >service.json
kmsd key policy orders --set service.json --yes
set +e

grantee() (set -a; . ./grantee.env; "$@")
service() { AWS_ACCESS_KEY_ID=$ID AWS_SECRET_ACCESS_KEY=$SECRET AWS_SESSION_TOKEN=$TOKEN "$@"; }
call() { kmsd api $1 '{"KeyId":"'$KEY'",'$2'}'; }
encrypt() { call Encrypt '"Plaintext":"bmV3"'; }
decrypt() { call Decrypt '"CiphertextBlob":'$OLD; }
reencrypt() { kmsd api ReEncrypt '{"CiphertextBlob":'$1',"DestinationKeyId":"'$2'"}'; }
`

// TestRetireKey runs the compliance page's recipe twice: with a distant date, and with one that passes
// during the test.
func TestRetireKey(t *testing.T) {
	t.Parallel()
	const pageDate = "2030-01-01T00:00:00Z"
	recipe := manual.Steps(manual.Section(t, manual.Compliance, "Retire a key on a date"))
	encrypting := []string{
		`encrypt`,
		`grantee encrypt`,
		`service encrypt`,
		`call GenerateDataKey '"KeySpec":"AES_256"'`,
		`call GenerateDataKeyWithoutPlaintext '"KeySpec":"AES_256"'`,
		`call GenerateDataKeyPair '"KeyPairSpec":"ECC_NIST_P256"'`,
		`call GenerateDataKeyPairWithoutPlaintext '"KeyPairSpec":"ECC_NIST_P256"'`,
		`reencrypt $OTHER $KEY`,
		`printf $DATE | kmsd secret put db --key orders`,
		`printf $DATE | kmsd parameter put /db --key orders`,
	}

	steps := append([]manual.Step{{Command: "DATE=2999-01-01T00:00:00Z\n"}}, recipe...)
	for _, command := range encrypting {
		steps = append(steps, manual.Step{Command: command + "\n"})
	}

	steps = append(steps, manual.Step{Command: "DATE=$(date -u -d '2 seconds' +%FT%TZ)\n"})
	steps = append(steps, recipe...)
	steps = append(steps, manual.Step{Command: "for _ in {1..300}; do encrypt >/dev/null || break; sleep 0.1; done\n"})
	for _, command := range encrypting {
		steps = append(steps, manual.Step{Command: command + "\n", Shown: "kmsd: no permission"})
	}
	steps = append(steps, []manual.Step{
		{Command: "decrypt\n", Shown: "b2xk"},
		{Command: "grantee decrypt\n", Shown: "b2xk"},
		{Command: "service decrypt\n", Shown: "b2xk"},
		{Command: "kmsd decrypt old.enc\n", Shown: "old"},
		{Command: "kmsd secret get db\n", Shown: "2999"},
		{Command: "kmsd parameter get /db\n", Shown: "2999"},
		{Command: "reencrypt $OLD alias/successor\n", Shown: "CiphertextBlob"},
		{Command: "kmsd explain --who Encrypt orders\n", Shown: "No principal is allowed"},
	}...)

	shell := dev.tourShell(t, "ca-north-1")
	shell.Prelude += retiredKeyUsers
	shell.Replace = append(shell.Replace, pageDate, "'$DATE'")
	shell.Run(t, steps)
}
