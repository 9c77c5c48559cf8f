package migratecmd_test

import (
	"encoding/json"
	"fmt"
	"path"
	"regexp"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/accesscmd"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const (
	trustsAccount = `{"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Principal": {"AWS": "` + iamPrefix + `root"}, "Action": "sts:AssumeRole"}}`
	sessionPrefix = "arn:aws:sts::" + testkit.Account + ":assumed-role/"
	signOnRole    = "role/aws-reserved/sso.amazonaws.com/AWSReservedSSO_Admin_0123456789abcdef"
)

// addIdentities creates users and roles such as role/path/name on one side.
func (r *rig) addIdentities(profile string, resources ...string) {
	r.Helper()
	for _, resource := range resources {
		kind, rest, _ := strings.Cut(resource, "/")
		folder, name := path.Split("/" + rest)
		if kind == "user" {
			r.callIAM(profile, "CreateUser", obj{"UserName": name, "Path": folder})
		} else {
			r.callIAM(profile, "CreateRole", obj{"RoleName": name, "Path": folder, "AssumeRolePolicyDocument": trustsAccount})
		}
	}
}

// addPlaceholder creates a role in the target that nobody can assume.
func (r *rig) addPlaceholder(name string) {
	r.callIAM("kmsd", "CreateRole", obj{"RoleName": name, "AssumeRolePolicyDocument": strings.Replace(trustsAccount, "Allow", "Deny", 1)})
}

// addRoleApplication creates what kmsd app create does for a pod, without an issuer.
func (r *rig) addRoleApplication(name string) {
	tags := []obj{{"Key": "kmsd:app", "Value": name}}
	r.callIAM("kmsd", "CreateRole", obj{"RoleName": name, "Path": "/kmsd-app/", "Tags": tags, "AssumeRolePolicyDocument": trustsAccount})
}

// manage runs kmsd app, team or user at the target, and returns the ID of the access key that it prints, if any.
func (r *rig) manage(args string) string {
	r.Helper()
	code, out := r.tryToManage(args)
	if code != 0 {
		r.Fatalf("%s: %s", args, out)
	}
	return regexp.MustCompile(`AKIA\w+`).FindString(out)
}

func (r *rig) tryToManage(args string) (int, string) {
	r.Helper()
	var grammar struct {
		App  accesscmd.App  `cmd:""`
		Team accesscmd.Team `cmd:""`
		User accesscmd.User `cmd:""`
	}
	return r.runCommand(&grammar, args+" --profile kmsd")
}

// followPlaceholders runs the commands of the AWS CLI that a plan prints, and returns their number.
func (r *rig) followPlaceholders(args string) int {
	r.Helper()
	_, out := r.run(args + " --dry-run")
	commands := regexp.MustCompile(`aws iam create-(\w+) \S+ (\S+) --path (\S+) .*Key=(\S+),Value=(\w+)(?:.*-document '(.*)')?`).FindAllStringSubmatch(out, -1)
	if len(commands) != strings.Count(out, "aws iam create-") {
		r.Fatalf("a command has another form:\n%s", out)
	}
	for _, c := range commands {
		tags := []obj{{"Key": c[4], "Value": c[5]}}
		if c[1] == "user" {
			r.callIAM("kmsd", "CreateUser", obj{"UserName": c[2], "Path": c[3], "Tags": tags})
		} else {
			r.callIAM("kmsd", "CreateRole", obj{"RoleName": c[2], "Path": c[3], "Tags": tags, "AssumeRolePolicyDocument": c[6]})
		}
	}
	return len(commands)
}

// canRead reports whether an access key of the target gets a secret.
func (r *rig) canRead(accessKey, secret string) bool {
	r.Helper()
	caller := testkit.Caller{AccessKey: accessKey, Region: targetRegion}
	_, refusal := r.cluster.DoIn(0, caller, "secretsmanager", "GetSecretValue", obj{"SecretId": secret})
	if refusal != nil && refusal.Code != denied {
		r.Fatalf("reading %s: %v", secret, refusal)
	}
	return refusal == nil
}

func (r *rig) policyOf(region, key string) string {
	return r.call(region, "kms:GetKeyPolicy", obj{"KeyId": key})["Policy"].(string)
}

// naming returns a statement about Decrypt. where is Principal, NotPrincipal or an operator on aws:PrincipalArn.
func naming(effect, where string, principals ...string) string {
	var arns []string
	for _, p := range principals {
		if !strings.HasPrefix(p, "arn:") {
			p = iamPrefix + p
		}
		arns = append(arns, p)
	}
	list, _ := json.Marshal(arns)
	element := fmt.Sprintf(`%q: {"AWS": %s}`, where, list)
	if !strings.HasSuffix(where, "Principal") {
		element = fmt.Sprintf(`"Principal": "*", "Condition": {%q: {"aws:PrincipalARN": %s}}`, where, list)
	}
	return fmt.Sprintf(`{"Effect": %q, "Action": "kms:Decrypt", "Resource": "*", %s}`, effect, element)
}

// guardedKey creates a source key with an alias and further statements, and the secret NAME/db under it.
func (r *rig) guardedKey(name string, statements ...string) string {
	key := r.newKey(atAWS, obj{"Policy": keyPolicy(statements...)}, name)
	r.putUnder(atAWS, name+"/db", key, 1)
	return key
}

// wantNoAdvice fails if the output of a dry run has a text.
func (r *rig) wantNoAdvice(args, text string) {
	r.Helper()
	if _, out := r.run(args + " --dry-run"); strings.Contains(out, text) {
		r.Errorf("%s: want no %q in:\n%s", args, text, out)
	}
}
