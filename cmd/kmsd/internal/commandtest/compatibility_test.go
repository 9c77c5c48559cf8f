package commandtest

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis"
)

var update = flag.Bool("update", false, "rewrite the generated parts of the manual")

// TestCompatibilityTable compares docs/reference/compatibility.md with the supported operations.
func TestCompatibilityTable(t *testing.T) {
	wantGenerated(t, manual.Compatibility, "the operation table", kmsOperations(t)+otherOperations())
}

// wantGenerated compares the part of a page between two markers with the generated
// text. With -update, it rewrites that part instead.
func wantGenerated(t *testing.T, page, source, want string) {
	t.Helper()
	begin, end := "<!-- generated from "+source+": begin -->\n", "<!-- generated from "+source+": end -->\n"
	head, rest, found := strings.Cut(manual.Read(t, page), begin)
	got, tail, closed := strings.Cut(rest, end)
	if !found || !closed {
		t.Fatalf("%s has no part that is generated from %s", page, source)
	}
	if *update {
		if err := os.WriteFile(manual.Path(t, page), []byte(head+begin+want+end+tail), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if got != want {
		t.Errorf("%s is not up to date: run make generate: %s", page, cmp.Diff(got, want))
	}
}

// kmsOperations returns the section on KMS. The test fails if an operation of AWS KMS is missing.
func kmsOperations(t *testing.T) string {
	t.Helper()
	served := map[string]*service.Operation{}
	for _, operation := range servedOperations() {
		if operation.Service == apis.KMS.Name {
			served[operation.Name] = operation
		}
	}
	var b strings.Builder
	b.WriteString("### KMS\n\nkmsd supports every operation of AWS KMS. Any node serves reads, and the leader executes writes. " +
		"A deduplicated write is applied only once, even if the SDK retries it.\n\n" +
		"| operation | kind | permission | cross-account | DryRun |\n|---|---|---|---|---|\n")
	for _, op := range apis.KMS.Operations {
		operation, ok := served[op.Name]
		if !ok {
			t.Fatalf("the page says that every KMS operation is supported, but %s is not", op.Name)
		}
		b.WriteString("| " + op.Name + " | " + operationKind(operation) + " | " + strings.Join(operation.Actions(), ", ") + " | " +
			yesNo(operation.CrossAccount) + " | " + yesNo(operation.HasDryRun) + " |\n")
	}
	return b.String() + "\n"
}

// otherOperations returns one paragraph for each of the other AWS services, and one for the token
// issuer's routes.
func otherOperations() string {
	var b strings.Builder
	for _, s := range apis.Served.Services() {
		if s != apis.KMS && s.IsAWS() {
			names := operationNames(func(op *service.Operation) bool { return op.Service == s.Name })
			b.WriteString("### " + s.ID + "\n\n" + names + ".\n\n")
		}
	}
	issuerRoutes := operationNames(func(op *service.Operation) bool {
		return op.Service == admin.ServiceName && strings.HasPrefix(op.Name, "GetIssuer")
	})
	b.WriteString("### kmsd's token issuer routes\n\nThese public routes are not AWS operations. They serve the OIDC discovery document " +
		"and the JWKS of an account's [token issuer](../use/federation.md#outbound-identity-tokens) under `" + admin.IssuersPath + "`: " +
		issuerRoutes + ".\n\n")
	return b.String()
}

// operationNames lists the selected operations in alphabetical order.
func operationNames(selected func(*service.Operation) bool) string {
	var names []string
	for _, op := range servedOperations() {
		if selected(op) {
			names = append(names, op.Name)
		}
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

func operationKind(op *service.Operation) string {
	switch {
	case !op.Write:
		return "read"
	case op.Once:
		return "write, deduplicated"
	}
	return "write"
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}
