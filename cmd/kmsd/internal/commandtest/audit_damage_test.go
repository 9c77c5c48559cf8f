package commandtest

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	awskms "github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// overwriteMiddle damages the first file that matches a pattern.
func overwriteMiddle(t *testing.T, pattern string) {
	t.Helper()
	overwrite(t, pattern, func(size int) int { return size / 2 })
}

// overwrite damages the first file that matches a pattern, at the offset that a function chooses.
func overwrite(t *testing.T, pattern string, offset func(size int) int) {
	t.Helper()
	paths, _ := filepath.Glob(pattern)
	if len(paths) == 0 {
		t.Fatalf("no file matches %s", pattern)
	}
	data, err := os.ReadFile(paths[0])
	if err != nil {
		t.Fatal(err)
	}
	copy(data[offset(len(data)):], bytes.Repeat([]byte{1}, 64))
	if err := os.WriteFile(paths[0], data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestNodeStartsWithDamagedAuditLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.asRoot()
		for range 3 {
			if _, err := n.kms().CreateKey(t.Context(), &awskms.CreateKeyInput{}); err != nil {
				t.Fatal(err)
			}
		}
		n.stop()
		dir := filepath.Join(n.data, "audit")
		overwriteMiddle(t, filepath.Join(dir, "audit-*"))
		n.examine().want("warning audit : the node's audit log is damaged.*kmsd audit verify")
		n.serve()
		time.Sleep(11 * time.Second)
		n.want(cli.ExitOK, `(?s).*Warning +the audit log continues after a file that is damaged.*`, "", "status")
		n.examine().want("warning audit .*the audit log continues after")
		if got := n.ask("audit", "search"); !strings.Contains(got.out, "FindDamagedAuditFile") || !strings.Contains(got.out, "CreateKey") {
			t.Errorf("audit search: %+v", got)
		}
		before := n.ask("usage")
		if _, err := n.kms().ListKeys(t.Context(), &awskms.ListKeysInput{}); err != nil {
			t.Fatal(err)
		}
		if got := n.ask("usage"); got.code != cli.ExitOK || got.out == before.out {
			t.Errorf("a call after the break is not counted: %+v", got)
		}
		if got := n.run("audit", "verify", dir); got.code != cli.ExitFailed || !strings.Contains(got.err, "audit log broken") {
			t.Errorf("audit verify: %+v", got)
		}
	})
}

func TestDoctorFindsDamagedCopy(t *testing.T) {
	sweep.Long(t)
	runExamined(t, func(t *testing.T, e *examinedCluster) {
		e.on(0, "--endpoint", e.Endpoint(0)).want("ok audit kms1")
		time.Sleep(time.Second)
		overwriteMiddle(t, filepath.Join(e.Nodes[1].Server.Config().AuditDir, "nodes", "*", "audit-*"))
		e.on(0).want("warning audit kms1: a copy of another node's audit log is damaged.*sudo mv", "ok audit kms2")
	})
}

func TestStatusReportsMissingAuditRecords(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const warning = "audit records are missing"
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.asRoot()
		createKey := func() string {
			out, err := n.kms().CreateKey(t.Context(), &awskms.CreateKeyInput{})
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(11 * time.Second)
			return *out.KeyMetadata.KeyId
		}
		before := createKey()
		dir := filepath.Join(n.data, "audit")
		paths, _ := filepath.Glob(filepath.Join(dir, "audit-*"))
		if err := os.Rename(paths[0], paths[0]+".1"); err != nil {
			t.Fatal(err)
		}
		after := createKey()
		n.want(cli.ExitOK, `(?s).*Warning +`+warning+`.*`, "", "status")
		n.examine().want("warning audit .*" + warning)
		if got := n.ask("audit", "search"); !strings.Contains(got.out, "FindMissingAuditRecords") || !strings.Contains(got.out, after) {
			t.Errorf("audit search: %+v", got)
		}

		n.stop()
		if err := os.Rename(paths[0]+".1", paths[0]); err != nil {
			t.Fatal(err)
		}
		n.serve()
		if got := n.ask("status"); got.code != cli.ExitOK || strings.Contains(got.out, warning) {
			t.Errorf("status with the file back: %+v", got)
		}
		if got := n.ask("audit", "search"); !strings.Contains(got.out, before) {
			t.Errorf("audit search with the file back: %+v", got)
		}
		if got := n.run("audit", "verify", dir); got.code != cli.ExitOK {
			t.Errorf("audit verify: %+v", got)
		}
	})
}

func TestSearchReportsGapWithinLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.asRoot()
		for range 3 {
			if _, err := n.kms().CreateKey(t.Context(), &awskms.CreateKeyInput{}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Second)
		}
		wantGaps := func(want int) {
			t.Helper()
			got := n.ask("audit", "search", "--endpoint", "https://"+n.api, "--ca-bundle", n.created.CAFile)
			if got.code != cli.ExitOK || strings.Count(got.err, "Not searched: 1 record") != want {
				t.Errorf("want %d gaps: %+v", want, got)
			}
		}
		wantGaps(0)
		paths, _ := filepath.Glob(filepath.Join(n.data, "audit", "audit-*"))
		text, err := os.ReadFile(paths[0])
		if err != nil {
			t.Fatal(err)
		}
		damaged := strings.Replace(string(text), `"seq":2,`, `"???":2,`, 1)
		if err := os.WriteFile(paths[0], []byte(damaged), 0o600); err != nil {
			t.Fatal(err)
		}
		wantGaps(1)
		n.stop()
		n.serve()
		wantGaps(1)
	})
}
