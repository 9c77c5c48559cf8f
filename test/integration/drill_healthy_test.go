//go:build drill

package integration_test

import (
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// wantRecovered ends every accident. The running members must serve the application and the ledgers,
// and do what a healthy cluster promises.
func (f *deployment) wantRecovered(ledgers ...[]drillEntry) {
	f.t.Helper()
	f.wantApplicationWorks()
	f.wantLedger(ledgers...)
	ledger := slices.Concat(ledgers...)
	members := f.alive()
	for _, m := range members {
		ledger = append(ledger, m.write(1)...)
	}
	f.wantCallsAudited()
	f.wantDeletionAnnounced()
	backups := f.backUpEverything()
	supervise("the members to expect that they would start", (*member).expectsToStart, members...)

	f.crashAll()
	rehearsal := f.rehearse(backups)
	rehearsal.wantLedger(ledger)
	rehearsal.end()

	startAll(members...)
	f.wantLedger(ledger, members[0].write(1))
}

// wantCallsAudited checks that every member's search finds a call to each of them.
func (f *deployment) wantCallsAudited() {
	f.t.Helper()
	var ids []string
	for _, m := range f.alive() {
		ids = append(ids, m.auditedCall())
	}
	for _, m := range f.alive() {
		m.awaitCalls(ids, "--endpoint", "https://"+m.api, "--ca-bundle", f.root.APICAFile)
	}
}

// auditedCall makes a call that awaitCalls can find, and returns its request ID.
func (m *member) auditedCall() string {
	t := m.f.t
	t.Helper()
	out, err := m.f.kms(m).GenerateRandom(t.Context(), &kms.GenerateRandomInput{NumberOfBytes: aws.Int32(1)})
	must(t, "GenerateRandom", out, err)
	id, _ := awsmiddleware.GetRequestIDMetadata(out.ResultMetadata)
	return id
}

// awaitCalls waits until kmsd audit search finds calls in a directory or through an endpoint.
func (m *member) awaitCalls(ids []string, where ...string) {
	m.f.t.Helper()
	search := append([]string{"audit", "search", "--json", "--limit=0", "--operation=GenerateRandom"}, where...)
	poll(m.f.t, 10*pollInterval, m.name+" to find the calls with "+strings.Join(where, " "), func() bool {
		found := m.admin(search...).stdout
		return !slices.ContainsFunc(ids, func(id string) bool { return !strings.Contains(found, id) })
	})
}

// wantDeletionAnnounced checks that every member warns of a key that is still called while it is pending deletion.
func (f *deployment) wantDeletionAnnounced() {
	t := f.t
	t.Helper()
	client := f.kms(f.alive()[0])
	_, key := create(t, client)
	out, err := client.ScheduleKeyDeletion(t.Context(), &kms.ScheduleKeyDeletionInput{KeyId: &key})
	must(t, "ScheduleKeyDeletion", out, err)
	if _, err := client.Encrypt(t.Context(), &kms.EncryptInput{KeyId: &key, Plaintext: []byte("x")}); err == nil {
		t.Fatal("a key that is pending deletion encrypts")
	}
	supervise("the deletion to be announced", warns(key), f.alive()...)
}

// backUpEverything waits for "In no backup: 0", and returns where the backups are. Without automatic
// backups, it makes one.
func (f *deployment) backUpEverything() (location string) {
	f.t.Helper()
	first := f.alive()[0]
	for _, variable := range first.env {
		if dir, ok := strings.CutPrefix(variable, "KMSD_BACKUP_DIR="); ok {
			location = dir
		}
	}
	if location == "" {
		location, _ = f.backup(first, "recovered.backup")
	}
	f.awaitNothingUnbacked()
	return location
}

func (m *member) expectsToStart() bool { return m.run("config", "check").code == 0 }
