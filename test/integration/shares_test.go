package integration_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// typed runs a command of the member with standard input.
func (m *member) typed(input string, args ...string) (code int, said string) {
	m.f.t.Helper()
	cmd := exec.Command(forCommands(m.program), args...)
	cmd.Env = append(os.Environ(), append([]string{"KMSD_CONFIG=" + m.config}, m.env...)...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		m.f.t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), string(out)
}

// TestSharedSeal creates a node that needs two of three shares to unseal.
func TestSharedSeal(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := newDeployment(t)
	m := f.newMember()
	m.env = []string{"KMSD_SEAL=shamir:2of3"}
	r := m.run("init", "--json")
	f.readInit(r)
	var made struct{ SealShares []string }
	f.json(r, &made)
	if len(made.SealShares) != 3 {
		t.Fatalf("got the shares %q", made.SealShares)
	}
	unseal := func(share string, code int, want string) {
		t.Helper()
		if got, said := m.typed(share+"\n", "unseal"); got != code || !strings.Contains(said, want) || share != "" && strings.Contains(said, share) {
			t.Errorf("kmsd unseal exited with %d and %q, want %d and %q", got, said, code, want)
		}
	}
	unseal(made.SealShares[0], 1, "no server is running")
	m.launch()
	m.waitsForSeal(1, "2 shares of set")
	unseal(made.SealShares[2], 0, "1 of 2 shares of set")
	unseal(made.SealShares[2], 3, "share 3 was already entered")
	unseal("3-ABCDEFGH", 3, "this is not a share")
	unseal("", 1, "there is no share")
	if r := runOnce(t, binary, nil, "status", "--data", m.data); r.code != 1 || !strings.Contains(r.stderr, "share numbers received: 3") {
		t.Errorf("kmsd status of a closed node: got %+v", r)
	}
	if code, said := m.typed("", "unseal", "--reset"); code != 0 || !strings.Contains(said, "2 shares of set") {
		t.Errorf("kmsd unseal --reset exited with %d and %q", code, said)
	}
	unseal(made.SealShares[0], 0, "1 of 2 shares of set")
	unseal("\ufeff# Anna's\r\n  Share 2 of 3 of "+m.cluster+", set HZEH7H91:\r\n  "+made.SealShares[1]+"\r", 0, "is unsealing")
	m.awaitReady()
	unseal(made.SealShares[2], 3, "the node is already unsealed")

	// The command opens the seal itself, and prints new shares for other holders.
	spare := filepath.Join(m.dir, "keys", "spare.key")
	code, said := m.typed(made.SealShares[1]+"\n"+made.SealShares[2]+"\n", "seal", "change", "--to", "shamir:2of2", "--to", "file:"+spare)
	if code != 0 || !strings.Contains(said, "Share 2 of 2 of "+m.cluster) || !strings.Contains(said, "\nseal: shamir:2of2\nseal-spare: file:") {
		t.Fatalf("kmsd seal change exited with %d and %q", code, said)
	}
	must(t, "stopping the node", 0, m.Stop())
	m.env = []string{"KMSD_SEAL=shamir:2of2"}
	m.launch()
	m.opened(said)

	// The server creates the shares if nothing else can open the seal.
	must(t, "stopping the node", 0, m.Stop())
	m.env = []string{"KMSD_SEAL=file:" + spare}
	m.launch()
	m.awaitReady()
	must(t, "removing the key file", 0, os.Remove(spare))
	code, said = m.typed("", "seal", "change", "--to", "shamir:2of2", "--no-spare")
	if code != 0 {
		t.Fatalf("kmsd seal change exited with %d and %q", code, said)
	}
	must(t, "stopping the node", 0, m.Stop())
	m.env = []string{"KMSD_SEAL=shamir:2of2"}
	m.launch()
	m.opened(said)
}

// opened gives a starting member all the shares in a command's output.
func (m *member) opened(printed string) {
	m.f.t.Helper()
	m.waitsForSeal(1, "2 shares of set")
	for _, share := range regexp.MustCompile(`(?m)^  (\d-[-0-9A-Z]+)$`).FindAllStringSubmatch(printed, -1) {
		if code, said := m.typed(share[1], "unseal"); code != 0 {
			m.f.t.Errorf("kmsd unseal exited with %d and %q", code, said)
		}
	}
	m.awaitReady()
}

// TestJoinWithShares joins a node that is unsealed with shares.
func TestJoinWithShares(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startOne(t)
	m := f.newMember()
	m.env = []string{"KMSD_SEAL=shamir:2of2"}
	var made struct{ SealShares []string }
	lost := m.run("join", "--json", "--wait", "1s", "--token", f.token(), m.cluster) // nothing listens there
	must(t, "reading what join printed", 0, json.Unmarshal([]byte(lost.stdout), &made))
	if lost.code != 1 || len(made.SealShares) != 2 {
		t.Fatalf("a join without a member: got %+v", lost)
	}
	if code, said := m.typed(strings.Join(made.SealShares, "\n")+"\n", "join", "--token", f.token(), f.members[0].cluster); code != 0 {
		t.Fatalf("kmsd join exited with %d and %q", code, said)
	}
	m.launch()
	m.waitsForSeal(1, "2 shares of set")
	for _, share := range made.SealShares {
		if code, said := m.typed(share, "unseal"); code != 0 {
			t.Errorf("kmsd unseal exited with %d and %q", code, said)
		}
	}
	m.awaitReady()
}
