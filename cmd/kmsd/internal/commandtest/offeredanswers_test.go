package commandtest

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/auditcmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupcmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/doctorcmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/encryptcmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/migratecmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/nodecmd"
	"github.com/kmsd/kmsd/internal/version"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/wire/admin"
)

// printers are the commands that print JSON, either a value or the response of an operation. Those
// with arguments can be run against a node, in this order.
var printers = []struct {
	command string
	what    any
	args    []string
}{
	{"kmsd account create", "CreateAccount", []string{"--account-id=444455556666"}},
	{"kmsd account list", "ListAccounts", []string{}},
	{"kmsd account revoke-sessions", "RevokeSessions", []string{"--yes"}},
	{"kmsd account reset-root", "ResetRootCredential", []string{"444455556666", "--yes"}},
	{"kmsd account close", "CloseAccount", []string{"444455556666", "--yes"}},
	{"kmsd account purge", "PreviewAccountPurge", []string{"444455556666", "--yes"}},
	{"kmsd repair-time", "RepairTime", []string{"--yes"}},
	{"kmsd resume", "ResumeDue", []string{"--yes"}},
	{"kmsd backup recipients", "SetBackupRecipients", []string{"--yes", "--keep-root", "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"}},
	{"kmsd rotate-ca", "RotateAuthority", []string{}},
	{"kmsd rotate-root", "RotateRootKey", []string{}},
	{"kmsd rotate-recovery", backupfile.Recovery{}, nil},
	{"kmsd ca", "GetAuthority", []string{}},
	{"kmsd restore-agreement", "AgreeToRestoreKey", []string{"arn:aws:kms:us-east-1:999988887777:key/1234abcd-12ab-34cd-56ef-1234567890ab"}},
	{"kmsd config get", "GetConfig", []string{}},
	{"kmsd config set", "SetConfig", []string{"throttle=off"}},
	{"kmsd explain", "Explain", []string{"999988887777", "kms:ListKeys"}},
	{"kmsd doctor", doctorcmd.Report{}, nil},
	{"kmsd members", "ListMembers", []string{}},
	{"kmsd key list", "ListKeyInventory", []string{}},
	{"kmsd key move-values", "MoveSecrets", nil},
	{"kmsd key rotate-managed", "RotateManagedKeys", []string{}},
	{"kmsd key reset-agreement", "AgreeToResetKeyPolicy", nil},
	{"kmsd key reset-policy", "ResetKeyPolicy", nil},
	{"kmsd policy review", "ListAccessFindings", []string{}},
	{"kmsd usage", "GetUsage", []string{}},
	{"kmsd kmip client create", "CreateKMIPClient", nil},
	{"kmsd kmip client list", "ListKMIPClients", nil},
	{"kmsd kmip client renew", "RenewKMIPClient", nil},
	{"kmsd kmip client revoke", "RevokeKMIPClient", nil},
	{"kmsd kmip object create", "CreateKMIPObject", nil},
	{"kmsd kmip object list", "ListKMIPObjects", nil},
	{"kmsd kmip ca", "GetKMIPAuthority", nil},
	{"kmsd kmip rotate-ca", "RotateKMIPAuthority", nil},
	{"kmsd sso setup", "GetSignOn", nil},
	{"kmsd sso show", "GetSignOn", []string{}},
	{"kmsd sso remove", "GetSignOn", nil},
	{"kmsd xks create", "CreateKeyStore", nil},
	{"kmsd xks list", "ListKeyStores", []string{}},
	{"kmsd xks set", "SetKeyStore", nil},
	{"kmsd xks rotate", "RotateKeyStore", nil},
	{"kmsd xks delete", "DeleteKeyStore", nil},
	{"kmsd status", "GetStatus", []string{}},
	{"kmsd token create", "CreateJoinToken", []string{}},
	{"kmsd token list", "ListJoinTokens", []string{}},
	{"kmsd token revoke", "RevokeJoinToken", nil},
	{"kmsd root-credential reset", "ResetRootCredential", []string{"--yes"}},
	{"kmsd stale-reads start", "StartStaleReads", nil},
	{"kmsd stale-reads stop", "StopStaleReads", []string{}},
	{"kmsd unfence", "Unfence", nil},
	{"kmsd leave", "LeaveCluster", nil},
	{"kmsd remove-peer", "RemoveMember", nil},
	{"kmsd init", nodecmd.InitResult{}, nil},
	{"kmsd join", nodecmd.JoinResult{}, nil},
	{"kmsd backup create", backup.Header{}, nil},
	{"kmsd backup compare", backupcmd.CompareResult{}, nil},
	{"kmsd backup verify", backupfile.Contents{}, nil},
	{"kmsd recover", nodecmd.RecoverResult{}, nil},
	{"kmsd restore", backupcmd.RestoreResourceResult{}, nil},
	{"kmsd restore", "RestoreKey", nil},
	{"kmsd restore", backupcmd.RestoreMissingResult{}, nil},
	{"kmsd restore", backupcmd.RestoreResult{}, nil}, // without --key
	{"kmsd seal change", nodecmd.SealChangeResult{}, nil},
	{"kmsd unseal", admin.UnsealResponse{}, nil},
	{"kmsd rewrap", encryptcmd.RowCounts{}, nil}, // with --rows --check
	{"kmsd inspect", encryptcmd.InspectResult{}, nil},
	{"kmsd dev", map[string]string{}, nil},
	{"kmsd disk enroll", encryptcmd.DiskResult{}, nil},
	{"kmsd disk rekey", encryptcmd.DiskResult{}, nil},
	{"kmsd kubernetes credential", nodecmd.CredentialResult{}, nil},
	{"kmsd migrate aws", migratecmd.Output{}, nil},
	{"kmsd migrate vault", migratecmd.Output{}, nil},
	{"kmsd version", version.Info{}, nil},
	{"kmsd config check", config.Config{}, nil},
	{"kmsd audit search", json.RawMessage{}, nil},         // records, as the log has them
	{"kmsd audit search", auditcmd.InvalidSummary{}, nil}, // with --invalid-credentials
	{"kmsd audit tail", json.RawMessage{}, nil},
	{"kmsd audit verify", auditcmd.AuditVerifyResult{}, nil},
}

// detailAlways marks JSON fields that are present whenever their parent is.
const detailAlways = "always"

// TestOfferedAnswers pins the fields of all JSON that the admin API accepts and returns, and that
// commands print.
func TestOfferedAnswers(t *testing.T) {
	t.Parallel()
	today := facts{}
	for _, d := range admin.Operations {
		if d == admin.Unseal.Declaration || strings.HasPrefix(d.Path, admin.IssuersPath) {
			continue // only kmsd unseal is documented, and OIDC defines an issuer's documents
		}
		addValue(today, d.Name+" request", d.Request, detailRequired)
		addValue(today, d.Name+" answer", d.Response, detailAlways)
	}
	for _, p := range printers {
		switch what := p.what.(type) {
		case string:
			today.add(p.command, "prints the answer of "+what)
		case config.Config:
			addSettings(today, p.command)
		default:
			addValue(today, p.command, reflect.TypeOf(what), detailAlways)
		}
	}
	wantOffered(t, "answers", today)
}

// addValue adds the JSON type of a value and of the fields inside it, under paths such as
// members[].memberId. Fields that cannot be omitted get the detail given in whole.
func addValue(f facts, path string, t reflect.Type, whole string) {
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[json.RawMessage]():
		f.add(path, "any")
	case t.Implements(reflect.TypeFor[json.Marshaler]()):
		text, _ := json.Marshal(reflect.Zero(t).Interface())
		f.add(path, map[bool]string{true: "string", false: "number"}[text[0] == '"'])
	case kind == reflect.Pointer:
		addValue(f, path, t.Elem(), whole)
	case kind == reflect.Slice:
		f.add(path, "list")
		addValue(f, path+"[]", t.Elem(), whole)
	case kind == reflect.Map:
		f.add(path, "object")
		addValue(f, path+".*", t.Elem(), whole)
	case kind == reflect.Struct:
		f.add(path, "object")
		for field := range t.Fields() {
			name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
			if name == "-" || (!field.IsExported() && !field.Anonymous) {
				continue
			}
			if field.Type == reflect.PointerTo(t) {
				f.add(path+"."+name, "object") // with the same fields
				continue
			}
			addValue(f, path+"."+name, field.Type, whole)
			isEmbeddedInRequest := field.Anonymous && whole == "required" // only its fields can be required
			if options == "" && !isEmbeddedInRequest {
				f.add(path+"."+name, whole)
			}
		}
	case kind == reflect.String:
		f.add(path, "string")
	case kind == reflect.Bool:
		f.add(path, "boolean")
	default:
		f.add(path, "number")
	}
}

// addSettings adds the settings of a node as they are printed.
func addSettings(f facts, path string) {
	for _, s := range config.Settings() {
		if s.Type == reflect.TypeFor[time.Duration]() {
			s.Type = reflect.TypeFor[string]()
		}
		addValue(f, path+"."+s.Key, s.Type, detailAlways)
		f.add(path+"."+s.Key, detailAlways)
	}
}

// TestPrinters compares printers with the command tree, and with what the commands print when run
// against a node.
func TestPrinters(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init("--account=999988887777")
		n.serve()
		n.asRoot()
		unknown := map[string]bool{}
		findJSONCommands(unknown, commandModel().Node)
		printing := maps.Clone(unknown) // a command may print several things
		for _, p := range printers {
			if !printing[p.command] {
				t.Errorf("%s has no --json", p.command)
			}
			delete(unknown, p.command)
			if p.args != nil {
				n.wantAnswer(p.command, p.what.(string), p.args)
			}
		}
		for _, sample := range samples {
			delete(unknown, "kmsd "+sample[0])
		}
		if len(unknown) > 0 {
			t.Errorf("printers lacks %v", slices.Sorted(maps.Keys(unknown)))
		}
	})
}

// findJSONCommands notes the commands that have the flag --json.
func findJSONCommands(found map[string]bool, n *kong.Node) {
	for _, flag := range n.Flags {
		if flag.Name == "json" {
			found[n.FullPath()] = true
		}
	}
	for _, below := range n.Children {
		findJSONCommands(found, below)
	}
}

// wantAnswer runs a command and checks that it prints the response of an operation.
func (n *testNode) wantAnswer(command, operation string, args []string) {
	n.t.Helper()
	got := n.ask(append(append(strings.Fields(command)[1:], args...), "--json")...)
	var members map[string]any
	if err := json.Unmarshal([]byte(got.out), &members); err != nil || got.code != cli.ExitOK {
		n.t.Errorf("%s: %+v, %v", command, got, err)
	}
	declared := admin.Operations[slices.IndexFunc(admin.Operations, func(d *admin.Declaration) bool { return d.Name == operation })]
	for field := range declared.Response.Fields() {
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		if _, ok := members[name]; !ok && options == "" {
			n.t.Errorf("%s does not print %s, which the response of %s has", command, name, operation)
		}
		delete(members, name)
	}
	if len(members) > 0 {
		n.t.Errorf("%s prints fields that the response of %s lacks: %v", command, operation, slices.Sorted(maps.Keys(members)))
	}
}
