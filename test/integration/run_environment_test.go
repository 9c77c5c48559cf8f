package integration_test

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testhost"
)

// environmentKit defines the checks of the scripts below. Each looks at the last command.
const environmentKit = `
kmsd() { last="$*"; "$kmsd" "$@" >out 2>err; }
trap 'echo "after kmsd $last:"; cat out err' EXIT
fail() { echo "FAILED: $*"; exit 1; }
put() { name=$1; shift; printf '%s\n' "$@" >file; kmsd secret put "$name" --env-file file; }
run() { kmsd run "$@" -- env; }
refused() { if "$@" || [ -s out ]; then fail "not refused"; fi; }
has() { for line; do grep -qxF -- "$line" out || fail "want $line"; done; }
lacks() { for name; do ! grep -q "^$name=" out || fail "$name is set"; done; }
says() { for text; do grep -qF -- "$text" err || fail "want $text"; done; ! grep hunter2 err || fail "a value is quoted"; }
quiet() { ! grep warning err || fail "a warning"; }
advice() { grep -o -- '--env [^ ]*=[^ ]*' err; }
url=$AWS_ENDPOINT_URL
services="AWS_ENDPOINT_URL_KMS=$url AWS_ENDPOINT_URL_SECRETS_MANAGER=$url AWS_ENDPOINT_URL_SSM=$url"
`

const projectsScript = `
refused kmsd secret put laravel --env-file "$projects/laravel.env"
says 'line 14:' --expand --no-expand
kmsd secret put laravel --env-file "$projects/laravel.env" --no-expand
quiet
run --secret laravel
has 'MAIL_FROM_NAME=${APP_NAME}' AWS_USE_PATH_STYLE_ENDPOINT=false
! grep own-aws err || fail "an empty key is no key"
for project in laravel compose node; do
	kmsd secret put $project --env-file "$projects/$project.env" --expand
	quiet
	kmsd secret get $project
	mv out $project.json
	kmsd run --secret $project --own-aws -- jq -e 'to_entries | all(.value == env[.key])' $project.json
	quiet
done
run --secret laravel --secret node
has 'MAIL_FROM_NAME=Corner Bakery' 'DB_PASSWORD=rye$and#spelt' NODE_ENV=production '2FA_ISSUER=Bäckerei Süd'

printf 'A=${AWS_SECRET_ACCESS_KEY}\nB=#hunter2\nC=#hunter2\n' >file
refused kmsd secret put bad --env-file file --expand
says 'line 1:' 'lines 2-3:'
refused kmsd secret put bad --env-file "$projects/node.env" --expand --no-expand
refused kmsd secret put bad --file file --expand
says 'need --env-file'
refused kmsd secret get bad
`

const overridesScript = `
put defaults A=default B=default
put service A=service
refused run --secret defaults --secret service
says 'A is set twice' --override
run --secret defaults --secret service --override
has A=service B=default
run --secret defaults --secret service --env A=secret:defaults#B
has A=default
for name in shop/a shop/env clash/a-b clash/a/b; do printf $name | kmsd parameter put /$name; done
refused run --parameter-path /clash --override
says 'A_B is set twice'

put reserved JAVA_OPTS=hunter2 HTTP_PROXY= AWS_ENDPOINT_URL_S3=hunter2 A=reserved
run --secret reserved $(advice)
refused run --secret reserved --parameter-path /shop --override
says JAVA_OPTS AWS_ENDPOINT_URL_S3 parameter:/shop/env
run --secret reserved --parameter-path /shop --override $(advice)
has JAVA_OPTS=hunter2 HTTP_PROXY= ENV=shop/env A=shop/a
printf '{"a b":"","c=hunter2":""}' | kmsd secret put names
refused run --secret names
says '"a b"' '"c="'

put harmless LD_SDK_KEY=sdk https_proxy=
quiet
run --secret harmless
has LD_SDK_KEY=sdk https_proxy=
HTTPS_PROXY=$url run --secret harmless
lacks https_proxy

B= run --secret defaults
has B=default
quiet
export B=inherited
run --secret defaults
has B=inherited
run --secret defaults $(advice)
has B=default
quiet
`

const ownAWSScript = `
put s3 AWS_ACCESS_KEY_ID=own AWS_SECRET_ACCESS_KEY=hunter2
run --secret s3
has AWS_ACCESS_KEY_ID=own AWS_SECRET_ACCESS_KEY=hunter2 AWS_ENDPOINT_URL=$url
says AWS_SECRET_ACCESS_KEY --own-aws
run --secret s3 --keep-credentials
says 'replace --keep-credentials with --own-aws'
refused run --secret s3 --keep-credentials --own-aws
AWS_ENDPOINT_URL_STS=$url/ AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true run --secret s3 --own-aws --endpoint $url
has AWS_SECRET_ACCESS_KEY=hunter2 $services
lacks AWS_ENDPOINT_URL AWS_ENDPOINT_URL_STS AWS_REGION AWS_DEFAULT_REGION AWS_IGNORE_CONFIGURED_ENDPOINT_URLS
quiet
AWS_ENDPOINT_URL=$url/store AWS_DEFAULT_REGION=eu-north-1 run --secret s3 --own-aws --endpoint $url
has AWS_ENDPOINT_URL=$url/store AWS_DEFAULT_REGION=eu-north-1 $services
run --secret service --own-aws --keep-credentials
has AWS_ACCESS_KEY_ID=$AWS_ACCESS_KEY_ID AWS_ENDPOINT_URL_STS=$url $services

AWS_CREDENTIAL_EXPIRATION=2000-01-01T00:00:00Z run --secret s3 --own-aws
lacks AWS_CREDENTIAL_EXPIRATION

kmsd login $url </dev/null
run --secret service --own-aws --profile kmsd
lacks AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_ENDPOINT_URL
run --secret service --profile kmsd
has AWS_ACCESS_KEY_ID=$AWS_ACCESS_KEY_ID
unset AWS_ENDPOINT_URL KMSD_ENDPOINT
AWS_ACCESS_KEY_ID=mine run --secret service --own-aws --profile kmsd --endpoint $url
has AWS_ACCESS_KEY_ID=mine
run --secret service --keep-credentials --endpoint $url
says 'set AWS_ENDPOINT_URL'
AWS_ENDPOINT_URL=$url run --secret service --keep-credentials --endpoint $url
quiet

unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
AWS_PROFILE=kmsd refused kmsd run --secret service -- "$kmsd" secret get service
says 'no endpoint' --keep-credentials
for profile in '' --profile=kmsd; do
	refused kmsd run --secret service -- "$kmsd" run --endpoint $url $profile --secret service -- true
	says --keep-credentials
	kmsd run --secret service --keep-credentials -- "$kmsd" run --endpoint $url $profile --secret service -- true
done
AWS_PROFILE=kmsd run --secret service --keep-credentials
quiet
AWS_PROFILE=kmsd run --secret s3 --own-aws --profile kmsd
has AWS_CONFIG_FILE=/dev/null AWS_ACCESS_KEY_ID=own $services
lacks AWS_PROFILE
AWS_PROFILE=mine run --secret service --own-aws --profile kmsd
has AWS_PROFILE=mine "AWS_CONFIG_FILE=$AWS_CONFIG_FILE" $services
refused run --secret service --own-aws --keep-credentials --profile kmsd
says "hides kmsd's profile"

# kmsd falls back to the profile of kmsd login, which an SDK would not.
run --secret service
has $services
lacks AWS_PROFILE
run --secret service --keep-credentials
has AWS_PROFILE=kmsd AWS_ENDPOINT_URL=$url
quiet
`

func TestRunEnvironment(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	if _, err := exec.LookPath("jq"); err != nil {
		testhost.Lacks(t, "jq")
	}
	projects, err := filepath.Abs("../../cmd/kmsd/internal/valuecmd/internal/envfile/testdata/projects")
	if err != nil {
		t.Fatal(err)
	}
	script := "projects=$1" + environmentKit + projectsScript + overridesScript + ownAWSScript
	if out, err := devCommand(t, "--", "bash", "-ec", script, "bash", projects).CombinedOutput(); err != nil {
		t.Errorf("%v:\n%s", err, out)
	}
}
