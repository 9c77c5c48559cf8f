package deny_test

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server/operations"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// reasons are the exemptions that rows can name, with their sources.
var reasons = map[string]string{
	"new":        "the resource has no tags yet, and the request's are aws:RequestTag (AWS IAM: Controlling access using tags)",
	"reference":  "it is not a resource type of the action (AWS: Service Authorization Reference)",
	"path":       "only the path is authorized (AWS SSM: GetParametersByPath)",
	"replica":    "the primary is authorized, with secretsmanager:AddReplicaRegions (AWS: Prevent AWS Secrets Manager replication)",
	"key-policy": "key policies lack aws:ResourceTag (AWS KMS: Use tags to control access to KMS keys)",
	"sts":        "no permission is required (AWS STS: GetCallerIdentity, GetSessionToken)",
	"absent":     "kmsd never has such a resource (docs/reference/compatibility.md)",
	"deleted":    "the agreement is for an ARN, whose resource is usually gone (docs/operate/backup.md)",
	"kmip":       "every client may ask what the server supports (docs/use/kmip.md)",
	"follow-up":  "clients cannot send it: it follows an allowed Get or Encrypt (docs/reference/kmip.md)",
	"health":     "it names no key, and a key store has no identity policies (docs/use/xks-proxy.md)",
	"public":     "the call is unsigned, so no policy applies (service.Traits.Public)",
	"self":       "it shows or passes on only the caller's own permissions (docs/use/access-denied.md, docs/use/console.md)",
	"either":     "kmsd:ExplainAccess allows it too (TestCheckNeedsOneOfTwoPermissions in service/adminapi/keyshare)",
	"root":       "only a root user may call it, who has no identity policies (docs/reference/permissions.md)",
	"socket":     "no policy can allow it (docs/reference/permissions.md)",
	"node":       "only a whole node has its back end (operations.Backends)",
}

// failures are the errors of the allowed calls that cannot succeed, by their reason.
var failures = map[string]*regexp.Regexp{
	"absent": regexp.MustCompile(`^(NoSuchEntity|InvalidAuthorizationMessage|InvalidRequest.*[Cc]ross-account)`),
	"node":   regexp.MustCompile(`^UnsupportedOperation`),
}

// taggable matches the kinds of resources that have tags.
var taggable = regexp.MustCompile(`:(key/|secret:|parameter/|user/|role/|policy/|instance-profile/|oidc-provider/|saml-provider/)`)

// A row is a call, or the definition of a variable.
type row struct {
	variable                  string
	service, op, region, body string
	needs                     []need
	saves                     []string
}

type need struct {
	action, resource, region string
	exempt                   map[string]string
}

func readTables(t *testing.T) map[string][]row {
	tables := map[string][]row{}
	for _, file := range must(filepath.Glob("testdata/*.txt")) {
		service := strings.TrimSuffix(filepath.Base(file), ".txt")
		for line := range strings.SplitSeq(string(must(os.ReadFile(file))), "\n") {
			if line != "" && line[0] != '#' {
				tables[service] = append(tables[service], parseRow(t, service, line))
			}
		}
	}
	return tables
}

func parseRow(t *testing.T, service, line string) (r row) {
	if rest, ok := strings.CutPrefix(line, "let "); ok {
		r.variable, r.body, _ = strings.Cut(rest, " ")
		return r
	}
	cells := strings.Split(line+"|", "|")
	op, region, _ := strings.Cut(strings.TrimSpace(cells[0]), "@")
	if other, name, ok := strings.Cut(op, ":"); ok {
		service, op = other, name
	}
	r = row{service: service, op: op, region: cmp.Or(region, testkit.Region), body: strings.TrimSpace(cells[1]), saves: strings.Fields(cells[3])}
	for text := range strings.SplitSeq(cells[2], ",") {
		n, words := need{exempt: map[string]string{}}, []string{service + ":" + op}
		for word := range strings.FieldsSeq(text) {
			switch what, reason, ok := strings.Cut(word, "="); {
			case !ok:
				words = append(words, word)
			case reasons[reason] == "":
				t.Fatalf("%s: the exemption %s has no source", op, word)
			default:
				n.exempt[what] = reason
			}
		}
		n.action = words[len(words)-2]
		n.resource, n.region, _ = strings.Cut(words[len(words)-1], "@")
		r.needs = append(r.needs, n)
	}
	return r
}

func TestEveryOperationHasARow(t *testing.T) {
	t.Parallel()
	actions := map[string][]string{}
	for _, table := range readTables(t) {
		for _, r := range table {
			for _, n := range r.needs {
				actions[r.service+":"+r.op] = append(actions[r.service+":"+r.op], n.action)
			}
		}
	}
	for _, op := range operations.Config(operations.Backends{}).Operations {
		name := op.Service + ":" + op.Name
		if actions[name] == nil {
			t.Errorf("%s has no row in testdata", name)
		}
		for _, action := range op.Actions() {
			if !slices.Contains(actions[name], action) {
				t.Errorf("no row of %s denies %s", name, action)
			}
		}
	}
}

func TestDenyStopsEveryCall(t *testing.T) {
	t.Parallel()
	for service, table := range readTables(t) {
		t.Run(service, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			for _, r := range table {
				if r.body = w.expand(r.body); r.variable != "" {
					w.vars[r.variable] = r.body
				} else if r.needs[0].exempt["all"] == "" {
					w.check(r)
				}
			}
		})
	}
}

// denial also matches the error of one item in a batch's response, and that of a reference to a secret.
var denial = regexp.MustCompile(`AccessDenied|PermissionDenied|not authorized|Access to KMS is not allowed|calling one AWS dependency`)

func (w *world) check(r row) {
	for _, n := range r.needs {
		for _, statement := range w.denies(r, n) {
			if out, ok := w.call(r, statement); !denial.MatchString(out) || ok && !slices.Contains(itemized, r.op) {
				w.t.Fatalf("%s is not stopped by a Deny of %s: %.300s", r.op, encode(statement), out)
			}
		}
	}
	w.succeed(r)
}

// unrelated is a Deny that stops no call.
var unrelated = obj{"Action": "sts:Unrelated"}

// succeed makes an allowed call, and saves the members of its response.
func (w *world) succeed(r row) {
	out, ok := w.call(r, unrelated)
	if failure := failures[r.needs[0].exempt["success"]]; failure != nil {
		ok = failure.MatchString(out)
	}
	if !ok || slices.Contains(itemized, r.op) && denial.MatchString(out) {
		w.t.Fatalf("%s fails without a Deny: %.400s", r.op, out)
	}
	for _, save := range r.saves {
		name, member, _ := strings.Cut(save, "=")
		w.vars[name] = w.member(out, member)
	}
}

// itemized are the operations that report a denial for each item, in a successful response.
var itemized = []string{"BatchGetSecretValue", "ReplicateSecretToRegions", "MoveSecrets", "MoveParameters", "MoveKMIPObjects"}

// denies returns the statements that must each stop the call.
func (w *world) denies(r row, n need) []obj {
	if n.exempt["all"] != "" {
		return nil
	}
	when := func(key, value string) obj {
		return obj{"Action": n.action, "Condition": obj{"StringEquals": obj{key: value}}}
	}
	resource := w.expand(n.resource)
	arn, _ := awstypes.ParseARN(resource)
	statements := []obj{{"Action": n.action}, when("aws:RequestedRegion", cmp.Or(n.region, arn.Region, r.region))}
	if resource != "*" {
		statements = append(statements, obj{"Action": n.action, "Resource": resource})
	}
	if n.action == r.service+":"+r.op && strings.Contains(r.body, "AddReplicaRegions") {
		statements = append(statements, when("secretsmanager:AddReplicaRegions", w.member(r.body, "Region")))
	}
	if taggable.MatchString(resource) && n.exempt["tags"] == "" {
		statements = append(statements, when("aws:ResourceTag/id", n.resource[1:]))
		if ownTagKey.MatchString(resource) {
			statements = append(statements, when(arn.Service+":ResourceTag/id", n.resource[1:]))
		}
	}
	return statements
}

// ownTagKey matches the resources whose tags also have a condition key of their service.
var ownTagKey = regexp.MustCompile(`:(secret:|parameter/|user/|role/)`)
