//go:build slow

package migration

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// shapes names the files in testdata/policies whose keys must move. Each has the secret shop/NAME. The policies have
// the shapes that AWS's console, the CDK and terraform-aws-modules/kms generate, and further statements of a company.
var shapes = []string{"console", "cdk", "terraform", "restricted"}

// administrators exist only at AWS, and get the placeholders that the plan prints.
var administrators = []string{
	"role/KeyAdmin",
	"role/aws-reserved/sso.amazonaws.com/AWSReservedSSO_Admin_0123456789abcdef",
	"role/aws-service-role/autoscaling.amazonaws.com/AWSServiceRoleForAutoScaling",
}

// A program is a role or user at AWS, and an application or person in kmsd. Its IAM policy allows all secrets.
type program struct {
	identity string
	// key is what that policy lets it decrypt with: "*", an alias, or nothing.
	key string
	// reads lists the secrets under shop/ that it can read. All others must be refused.
	reads string
}

var programs = []program{
	{"role/shop-api", "*", "api db stripe console cdk"},
	{"user/alice", "*", "api db stripe console cdk"},
	{"role/shop-worker", "shop", "api db cdk terraform"},
	{"role/service-role/shop-billing", "", "api terraform restricted"},
	{"user/reports", "", "api console"},
}

func (p program) name() string { return path.Base(p.identity) }

// isOnThePage reports whether the page's own commands create the program and restore its rights.
func (p program) isOnThePage() bool { return p.key != "" }

// createIdentity returns the kind of a new user or role, as IAM's actions spell it.
func (s *side) createIdentity(identity string) (kind string) {
	kind, rest, _ := strings.Cut(identity, "/")
	folder, name := path.Split("/" + rest)
	if kind == "user" {
		s.call("iam:CreateUser", input{"UserName": name, "Path": folder}, nil)
		return "User"
	}
	trust := input{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": input{"AWS": iamARN + "user/shop"}}
	s.call("iam:CreateRole", input{"RoleName": name, "Path": folder, "AssumeRolePolicyDocument": s.policy(trust)}, nil)
	return "Role"
}

// createPrograms adds the programs, and the keys whose policies name them, to the account at AWS.
func (s *shop) createPrograms() {
	at := s.aws
	for _, identity := range administrators {
		at.createIdentity(identity)
	}
	for _, p := range programs {
		kind := at.createIdentity(p.identity)
		statements := []input{statement("Allow", "*", "secretsmanager:GetSecretValue")}
		if p.key == "*" {
			statements = append(statements, statement("Allow", "*", "kms:Decrypt"))
		} else if p.key != "" {
			statements = append(statements, statement("Allow", at.key(p.key), "kms:Decrypt"))
		}
		at.call("iam:Put"+kind+"Policy", input{kind + "Name": p.name(), "PolicyName": "access", "PolicyDocument": at.policy(statements...)}, nil)
	}
	for _, shape := range shapes {
		name := "shop/" + shape
		at.call("secretsmanager:CreateSecret", input{"Name": name, "SecretString": name, "KmsKeyId": s.createKey(shape)}, nil)
		s.programValues[name] = name
	}
	rotating := at.policy(statementFor("root", "Deny", "secretsmanager:DeleteSecret"))
	at.call("secretsmanager:PutResourcePolicy", input{"SecretId": "shop/cdk", "ResourcePolicy": rotating}, nil)
	s.createKey("organization")
}

// createKey creates a key at AWS with the policy and the alias of a shape.
func (s *shop) createKey(shape string) string {
	text, err := os.ReadFile("testdata/policies/" + shape + ".json")
	check(s.T, err)
	s.aws.cluster.NewKey("alias/" + shape)
	arn := s.aws.key(shape)
	s.aws.call("kms:PutKeyPolicy", input{"KeyId": arn, "Policy": strings.ReplaceAll(string(text), "ACCOUNT", realcluster.Account)}, nil)
	return arn
}

// followForPrograms runs a section of the page, and repeats its commands about shop-worker for the other programs.
func (s *shop) followForPrograms(heading string) {
	steps := s.steps(heading)
	s.step(steps)
	for _, p := range programs {
		pairs := []string{"shop-worker", p.name()}
		if strings.HasPrefix(p.identity, "user/") {
			pairs = append(pairs, "get-role-policy", "get-user-policy", "--role-name", "--user-name")
		}
		for _, step := range steps {
			if !p.isOnThePage() && strings.Contains(step.Command, "shop-worker") {
				s.run(strings.NewReplacer(pairs...).Replace(step.Command))
			}
		}
	}
}

// createKeys follows step 2, whose first run asks for the administrators' placeholders.
func (s *shop) createKeys() {
	steps := s.steps("## 2.")
	plan := s.wantFailure(strings.TrimSpace(steps[0].Command)+" --yes", "principals that the target lacks")
	printed := regexp.MustCompile(`(?m)^  (aws|kmsd) .*`).FindAllString(plan, -1)
	if len(printed) != len(administrators) {
		s.Fatalf("want one command for each of %v:\n%s", administrators, plan)
	}
	for _, command := range printed {
		s.run(command)
	}
	s.step(steps)

	const all = "kmsd migrate aws --from-profile aws --only keys --dry-run --json"
	out, _ := s.command(all).Output() // it exits with 1 because of the refusal
	var got struct {
		Plan []struct{ Source, Status, Reason string }
	}
	check(s.T, json.Unmarshal(out, &got))
	for _, key := range got.Plan {
		isExcluded := key.Source == "alias/organization" && strings.Contains(key.Reason, "aws:PrincipalOrgID")
		if !isExcluded && (key.Status != "unchanged" || key.Reason != "") {
			s.Fatalf("%s shows %+v", all, key)
		}
	}
	if want := len(shapes) + len(bothKeys) + 1; len(got.Plan) != want {
		s.Fatalf("%s shows %+v, want %d keys", all, got.Plan, want)
	}
}

// credentialsOf returns a session of a program's role at AWS, and otherwise an access key of its user.
func (s *shop) credentialsOf(p program, at *side) aws.Credentials {
	if at == s.aws && strings.HasPrefix(p.identity, "role/") {
		var out struct {
			Credentials struct{ AccessKeyId, SecretAccessKey, SessionToken string }
		}
		check(s.T, at.callAs("shop", "sts:AssumeRole", input{"RoleArn": iamARN + p.identity, "RoleSessionName": "test"}, &out))
		c := out.Credentials
		return aws.Credentials{AccessKeyID: c.AccessKeyId, SecretAccessKey: c.SecretAccessKey, SessionToken: c.SessionToken}
	}
	if at.accessKey(p.name()).AccessKeyID == "" {
		at.addAccessKey(p.name())
	}
	return at.accessKey(p.name())
}

// wantProgramAccess tries every program with every secret that it could tell apart.
func (s *shop) wantProgramAccess(at *side) {
	values := maps.Clone(s.programValues)
	for _, name := range []string{"shop/api", "shop/db", "shop/stripe"} {
		values[name] = s.values[name]
	}
	for _, p := range programs {
		client := kmsclient.Static{ // the proxy knows no sessions
			Endpoint: at.cluster.Nodes[0].Endpoint, Region: realcluster.Region, UserAgent: "test",
			Credentials: s.credentialsOf(p, at), Transport: at.transport,
		}
		for name, want := range values {
			var out struct{ SecretString string }
			err := client.Call(s.Context(), "secretsmanager:GetSecretValue", input{"SecretId": name}, &out)
			allowed := slices.Contains(strings.Fields(p.reads), path.Base(name))
			s.wantDecision(fmt.Sprint(p.name(), " reads ", name, " at ", at.name), err, allowed)
			if allowed && out.SecretString != want {
				s.Fatalf("%s at %s is %q, want %q", name, at.name, out.SecretString, want)
			}
		}
	}
}
