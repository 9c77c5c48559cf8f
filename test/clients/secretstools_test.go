package clients_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// writeSecretResources adds the manual's secrets, and those of testdata, to an OpenTofu configuration.
func (a application) writeSecretResources(t *testing.T, dir string) {
	more, err := os.ReadFile(filepath.Join("testdata", "secrets.tf"))
	if err != nil {
		t.Fatal(err)
	}
	a.write(t, dir, "secrets.tf", a.get(t, manual.SecretsTools, "Terraform and OpenTofu", "hcl"))
	a.write(t, dir, "more.tf", string(more))
}

// wantSecretOutputs checks what the data sources of testdata/secrets.tf have read.
func wantSecretOutputs(t *testing.T, shown, word string, version int) {
	t.Helper()
	wantShown(t, shown, fmt.Sprintf(`description=%[1]s policy=%[1]s replica=%[1]s versions=%[2]d rotation=true `+
		`secrets=tofu/replicated,tofu/rotated parameter=%[1]s:%[3]d path=(%[1]s,){5}%[1]s"`, word, version+1, version))
}

func (a application) changeSecretResources(t *testing.T, dir, settings string) {
	a.write(t, dir, "terraform.tfvars", "changed = true\n")
	wantSecretOutputs(t, a.run(t, dir, settings+"tofu apply\n"), "second", 2)
	a.run(t, dir, settings+"tofu plan -detailed-exitcode\n")
}

func (a application) wantSecretResourcesGone(t *testing.T, dir string) {
	const list = `for region in us-east-1 eu-west-1 eu-north-1; do
  aws secretsmanager list-secrets --region $region --filters Key=name,Values=tofu,billing --query 'length(SecretList)'
done
aws ssm describe-parameters --parameter-filters Key=Name,Option=Contains,Values=tofu,billing --query 'length(Parameters)'
`
	same(t, "what is left after the destroy", "0\n0\n0\n0\n", a.run(t, dir, list))
}

// allowMoreToPipeline adds the actions for which the manual asks for a policy of one's own.
const allowMoreToPipeline = `aws iam put-user-policy --user-name ci --policy-name more --policy-document '{
  "Version": "2012-10-17",
  "Statement": {"Effect": "Allow", "Resource": "*", "Action": ["secretsmanager:GetRandomPassword", "secretsmanager:DeleteSecret", "ssm:DeleteParameter"]}
}'
`

// tofuPipeline runs OpenTofu with the credentials of kmsd app.
func (a application) tofuPipeline(t *testing.T, dir string) {
	settings := a.tofuSettings(t)
	as := func(app, script string) string {
		return a.run(t, filepath.Join(dir, app), settings+"unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY\nset -a\n. ./app.env\n"+script)
	}
	if err := os.CopyFS(dir, os.DirFS(filepath.Join("testdata", "pipeline"))); err != nil {
		t.Fatal(err)
	}
	a.run(t, dir, "kmsd app create ci --key orders --write-secrets ci/ --write-parameters /ci/ --env-file ci/app.env\n"+
		"kmsd app create reader --read-secrets ci/ --read-parameters /ci/ --env-file reader/app.env\n")
	// The plan would replace a tainted resource, and so exit with 2.
	wantShown(t, as("ci", "tofu init\ntofu apply\ntofu plan -detailed-exitcode\n"), `3 added`)
	wantShown(t, as("reader", "tofu init\ntofu apply\n"), `read = "first first"`)
	wantShown(t, as("ci", "cp ../reader/lookups.tf .\ntofu apply -var word=second\n"), `2 changed`)

	a.run(t, dir, allowMoreToPipeline)
	example := a.get(t, manual.SecretsTools, "Terraform and OpenTofu", "hcl")
	a.write(t, dir, "ci/secrets.tf", strings.ReplaceAll(example, "billing/", "ci/"))
	wantShown(t, as("ci", "tofu apply -var word=second\ntofu apply -destroy\n"), `(?s)3 added.*read = "second second".*6 destroyed`)
}

// helmfile renders a chart that prints its values.
func (a application) helmfile(t *testing.T, dir string) {
	findTool(t, "helmfile")
	if err := os.MkdirAll(filepath.Join(dir, "chart", "templates"), 0o700); err != nil {
		t.Fatal(err)
	}
	a.write(t, dir, "chart/Chart.yaml", "apiVersion: v2\nname: orders\nversion: 1.0.0\n")
	a.write(t, dir, "chart/templates/values.yaml", "{{ toYaml .Values }}\n")
	a.write(t, dir, "helmfile.yaml", a.get(t, manual.SecretsTools, "helmfile", "yaml"))
	wantShown(t, a.run(t, dir, a.get(t, manual.SecretsTools, "helmfile", "sh")),
		`host: api.example.com\npassword: first-password\ntoken: first-token\n`)
}

// moreLookups continues the manual's play. The lookups recognize some errors by their text.
const moreLookups = `    - ansible.builtin.assert:
        that:
          - token == 'first-token'
          - api.host == 'api.example.com' and api.token == 'first-token'
          - "'first-password' in db | string"
          - not lookup('amazon.aws.aws_ssm', '/orders/missing', on_missing='skip', endpoint=kmsd)
    - tags: recent_boto3
      ansible.builtin.assert:
        that:
          - password == 'first-password'
          - lookup('amazon.aws.aws_secret', 'orders/', bypath=true) | list == ['orders/db']
          - not lookup('amazon.aws.aws_secret', 'orders/missing', on_missing='skip')
          - not lookup('amazon.aws.aws_secret', 'retired', on_deleted='skip')
`

func (a application) ansible(t *testing.T, dir string) {
	const playbook = debianPython + " /usr/bin/ansible-playbook play.yaml" // package ansible
	a.write(t, dir, "play.yaml", a.get(t, manual.SecretsTools, "Ansible", "yaml")+moreLookups)
	wantShown(t, a.run(t, dir, playbook+" --skip-tags recent_boto3\n"), `ok=2 `)
	interpreter, found := otherBoto3()
	if !found {
		t.Log("aws_secret is not tested: it needs boto3 1.28 or newer for the python3 on the PATH")
		return
	}
	a.run(t, dir, "aws secretsmanager create-secret --name retired --secret-string x\naws secretsmanager delete-secret --secret-id retired\n")
	wantShown(t, a.run(t, dir, "PYTHONPATH="+linkBoto3(t, interpreter)+" "+playbook+"\n"), `ok=4 `)
}

// linkBoto3 returns a directory that contains only an interpreter's boto3 and its AWS dependencies.
func linkBoto3(t *testing.T, interpreter string) string {
	const print = "import boto3, botocore, s3transfer\nfor m in boto3, botocore, s3transfer: print(m.__path__[0])"
	out, err := exec.Command(interpreter, "-c", print).Output()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for line := range strings.Lines(string(out)) {
		path := strings.TrimSpace(line)
		if err := os.Symlink(path, filepath.Join(dir, filepath.Base(path))); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
