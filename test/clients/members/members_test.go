// Package members_test compares the members of every served operation with those of the AWS SDK for Go.
// Decoders skip members that they do not know, so one that AWS adds would otherwise go unnoticed. Both
// sides are read as source code, because no table lists the types of responses.
package members_test

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/wire/apis"
)

// absent are the SDK's members that kmsd lacks on purpose, with the reasons.
var absent = map[string]string{
	"secretsmanager DescribeSecretOutput.CrossAccountPrimary":               "there are no cross-account replicas",
	"secretsmanager DescribeSecretOutput.CrossAccountReplicas":              "there are no cross-account replicas",
	"secretsmanager AssociateCrossAccountReplicaOutput":                     "the call is always refused",
	"secretsmanager DisassociateCrossAccountReplicaOutput":                  "the call is always refused",
	"ssm DeleteResourcePolicyInput.DeletionMode":                            "AWS ignores it for parameters",
	"sts AssumeRoleWithSAMLOutput.TrustedIdentityPropagationContext":        "there is no Identity Center",
	"sts AssumeRoleWithWebIdentityOutput.TrustedIdentityPropagationContext": "there is no Identity Center",
	"iam EvaluationResult.EvalDecisionDetails":                              "simulations do not return it",
	"iam ResourceSpecificResult.EvalDecisionDetails":                        "simulations do not return it",
	"iam PolicyIdentifier.InlinePolicyIdentifier":                           "exclusion lists are refused",
	"iam GetMFADeviceOutput.Certifications":                                 "there are no MFA devices",
	"iam Role.SourceRoleTemplate":                                           "there are no role templates",

	"iam ContextProvider":                                                    "context providers are refused",
	"iam GetSAMLProviderOutput.SAMLKeyHashes":                                "the metadata document has the keys",
	"iam Role.MaxSigninSessionDuration":                                      "the duration cannot be set",
	"iam LoginProfile.MaxSigninSessionDuration":                              "the duration cannot be set",
	"iam UpdateRoleInput.ResetMaxSigninSessionDuration":                      "the duration cannot be set",
	"iam GetOpenIDConnectProviderOutput.ContextProvider":                     "there is no Identity Center",
	"iam GetOpenIDConnectProviderOutput.IdentityCenterInstanceArn":           "there is no Identity Center",
	"iam GetOpenIDConnectProviderOutput.IdentityStoreArn":                    "there is no Identity Center",
	"iam GetSAMLProviderOutput.ContextProvider":                              "there is no Identity Center",
	"iam GetSAMLProviderOutput.IdentityCenterInstanceArn":                    "there is no Identity Center",
	"iam GetSAMLProviderOutput.IdentityStoreArn":                             "there is no Identity Center",
	"iam OpenIDConnectProviderListEntry.IsTrustedIdentityPropagationEnabled": "there is no Identity Center",
	"iam SAMLProviderListEntry.IsTrustedIdentityPropagationEnabled":          "there is no Identity Center",
	"iam UpdateSAMLProviderInput.RemoveContextProvider":                      "there is no Identity Center",
	"iam UpdateSAMLProviderInput.RemoveIdentityCenterInstance":               "there is no Identity Center",
}

func TestMembersMatchTheSDK(t *testing.T) {
	t.Parallel()
	used := map[string]bool{}
	for _, service := range apis.Served.Services() {
		if len(service.Operations) == 0 {
			continue
		}
		out, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", "github.com/aws/aws-sdk-go-v2/service/"+service.Name).Output()
		if err != nil {
			t.Fatalf("finding the SDK of %s: %v", service.Name, err)
		}
		dir := strings.TrimSpace(string(out))
		c := comparison{t, service.Name, read(t, dir+"/api_op_*.go", dir+"/types/types.go"), read(t, "../../../wire/"+service.Name+"/*_gen.go"), used}
		for _, op := range service.Operations {
			if c.sdk[op.Name+"Input"] == nil {
				t.Fatalf("the SDK has no %s %s", service.Name, op.Name)
			}
			c.compare(op.Name+"Input", reflect.TypeOf(op.New()).Elem().Name())
			response := strings.Replace(op.Name, "ListRetirableGrants", "ListGrants", 1) + "Response" // they share a shape
			if c.own[response] == nil {
				response = op.Name + "Result"
			}
			c.compare(op.Name+"Output", response)
		}
	}
	for name := range absent {
		if !used[name] {
			t.Errorf("%s needs no exemption", name)
		}
	}
}

// shapes holds the name of each member's element type, by structure and member.
type shapes map[string]map[string]string

type comparison struct {
	t        *testing.T
	service  string
	sdk, own shapes
	used     map[string]bool
}

func (c comparison) compare(sdk, own string) {
	shape := c.service + " " + sdk
	for member, element := range c.sdk[sdk] {
		switch name := shape + "." + member; {
		case member == "ResultMetadata":
		case c.own[own][member] != "":
			c.compare(element, c.own[own][member])
		case cmp.Or(absent[name], absent[shape]) != "":
			c.used[name], c.used[shape] = true, true
		default:
			c.t.Errorf("%s is missing: add it to the service's api.txt in wire, and serve or refuse it", name)
		}
	}
}

func read(t *testing.T, patterns ...string) shapes {
	all := shapes{}
	for _, pattern := range patterns {
		paths, _ := filepath.Glob(pattern)
		for _, path := range paths {
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for node := range ast.Preorder(file) {
				if spec, ok := node.(*ast.TypeSpec); ok {
					all.add(spec)
				}
			}
		}
	}
	return all
}

// add adds a structure, or a member of a union, which the SDK declares as a type UnionMemberName.
func (s shapes) add(spec *ast.TypeSpec) {
	structure, ok := spec.Type.(*ast.StructType)
	if !ok {
		return
	}
	name, variant, _ := strings.Cut(spec.Name.Name, "Member")
	if s[name] == nil {
		s[name] = map[string]string{}
	}
	for _, field := range structure.Fields.List {
		for node := range ast.Preorder(field.Type) { // the last identifier is the element type
			if element, ok := node.(*ast.Ident); ok && len(field.Names) == 1 {
				s[name][cmp.Or(variant, field.Names[0].Name)] = element.Name
			}
		}
	}
}
