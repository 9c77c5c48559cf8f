package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

const blockIssuer = "https://id.example.com"

func blockOf(subject string) fsm.BlockSubject {
	return fsm.BlockSubject{Account: account, Issuer: blockIssuer, Subject: subject, Email: subject + "@example.com"}
}

func unblockOf(subject string) fsm.UnblockSubject {
	return fsm.UnblockSubject{Account: account, Issuer: blockIssuer, Subject: subject}
}

func signOnWith(client string) fsm.SetSignOn {
	return fsm.SetSignOn{Settings: &fsm.SignOn{
		Account: account, Issuer: blockIssuer, Client: client, CLIClient: "terminal", GroupsClaim: "groups",
		Scopes: []string{"openid"}, Origins: []string{"https://tokens.example.com"},
	}}
}

func TestBlockQuotaKeepsRecentlyLiftedBlocks(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	d := started(t, nil)
	for i := range 10_000 {
		d.ok(blockOf(fmt.Sprint(i)))
	}
	d.ok(blockOf("1"))
	d.ok(unblockOf("0"))
	wantFull := func(subject string) {
		t.Helper()
		if refusal := d.do(blockOf(subject)).Err; refusal == nil || refusal.Code != awstypes.CodeLimitExceeded {
			t.Errorf("blocking %s: got %v, want a refusal", subject, refusal)
		}
	}
	wantFull("ada")
	d.atTime(start + 5*day).ok(blockOf("ada"))
	wantFull("bob")
}

func TestRollbackListsBlocksAndSignOn(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(fsm.VersionBump{Version: fsm.VersionPeople})
	d.ok(blockOf("ada"))
	d.ok(signOnWith("old"))
	backup := d.Snapshot()
	d.ok(blockOf("bob"))
	d.ok(signOnWith("new"))
	changes := strings.Join(d.rollBack(backup, false), "\n")
	if !strings.Contains(changes, "removed blocked subject") || !strings.Contains(changes, "reverted single sign-on") {
		t.Errorf("the changes are %q", changes)
	}
	blocks, _ := d.View().SubjectBlocks(account, "", 10)
	if len(blocks) != 1 || blocks[0].Subject != "ada" || d.View().SignOn().Client != "old" {
		t.Errorf("got %v and %v", blocks, d.View().SignOn())
	}
}

func TestBlocksAreNotStagedBelowTheirVersion(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(fsm.VersionBump{Version: fsm.VersionPeople - 1})
	newer := started(t, nil)
	newer.ok(blockOf("ada"))
	if d.do(fsm.StageState{Restore: restoreID, Records: slices.Collect(newer.Snapshot().Parts())[0]}).Err == nil {
		t.Error("a backup with a block was staged")
	}
}
