package adminapi_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// leadUntilKeysAreGone runs the leader's tasks until the other account has no key.
func leadUntilKeysAreGone(t *testing.T, s *testkit.Solo) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var led sync.WaitGroup
	defer led.Wait()
	defer cancel()
	led.Go(func() { s.Service.Lead(ctx, 0) })
	gone := testkit.Eventually(func() bool {
		staying, pending := s.Machine.View().CountAccountKeys(testkit.OtherAccount)
		return staying+pending == 0
	})
	if !gone {
		t.Fatal("the keys were not destroyed")
	}
}

func TestKeysOfAClosedAccountAreDestroyed(t *testing.T) {
	t.Parallel()
	s := start(t)
	own := s.NewKey(t)
	for range fsm.MaxAccountKeys {
		s.NewKeyOf(t, testkit.Other)
	}
	s.MustAs(t, testkit.Other, "DescribeKey", obj{"KeyId": "alias/aws/ssm"})
	s.MustAs(t, testkit.Other, "CreateKey", obj{"Origin": "EXTERNAL"})
	const open = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":["111122223333","444455556666"]},"Action":"kms:*","Resource":"*"}}`
	shared := s.MustAs(t, testkit.Other, "CreateKey", obj{"Policy": open})["KeyMetadata"].(obj)["Arn"]
	wantOK(t, s.Raw(t, testkit.Root, "secretsmanager", "CreateSecret", fmt.Sprintf(`{"Name":"a","SecretString":"x","KmsKeyId":%q}`, shared)))
	var arns []any
	for key := range s.Machine.Snapshot().EachKey() {
		if key.ID != own {
			arns = append(arns, key.ARN())
		}
	}
	body := bodyOf(t, "DeleteAccountKeys")
	wantOK(t, s.Admin(t, testkit.Root, "CloseAccount", body))
	wantSame(t, s.Admin(t, testkit.Root, "PurgeAccount", body).Body, obj{"done": true})
	wantSame(t, s.Admin(t, testkit.Root, "PreviewAccountPurge", body).Body["keys"], any(53.0))

	first := s.Admin(t, testkit.Root, "DeleteAccountKeys", body).Body
	last := s.Admin(t, testkit.Root, "DeleteAccountKeys", fmt.Sprintf(`{"accountId":%q,"marker":%q}`, testkit.OtherAccount, first["nextMarker"]))
	wantSame(t, last.Body, obj{"deletionDate": s.Now().Add(30 * 24 * time.Hour).Format(time.RFC3339Nano)})
	s.Advance(31 * 24 * time.Hour)
	leadUntilKeysAreGone(t, s)
	s.Must(t, "DescribeKey", obj{"KeyId": own})

	var noticed, destroyed []any
	for _, record := range recordsFor(t, s, testkit.OtherAccount) {
		switch record["eventName"] {
		case "DeleteAccountKeys":
			noticed = append(noticed, record["serviceEventDetails"].(obj)["keyArns"].([]any)...)
		case "DeleteKey":
			destroyed = append(destroyed, record["resources"].([]any)[0].(obj)["ARN"])
		}
	}
	for _, arn := range arns {
		if !slices.Contains(noticed, arn) || !slices.Contains(destroyed, arn) {
			t.Errorf("the account's audit log lacks a record for %s", arn)
		}
	}
}

func TestDeletingAnAccountsKeysNeedsVersion15(t *testing.T) {
	t.Parallel()
	s := testkit.StartInVersion(t, fsm.VersionAccountKeyDeletion-1)
	body := bodyOf(t, "DeleteAccountKeys")
	s.NewKeyOf(t, testkit.Other)
	wantOK(t, s.Admin(t, testkit.Root, "CloseAccount", body))
	wantRefusal(t, s.Admin(t, testkit.Root, "DeleteAccountKeys", body), "ServiceUnavailableException",
		"The cluster is being upgraded. The request can be served when every node runs the new release. Nothing was done.")
	wantOK(t, s.Admin(t, testkit.Root, "PurgeAccount", body))
	wantSame(t, s.Admin(t, testkit.Root, "PreviewAccountPurge", body).Body["keys"], any(1.0))
}

// A page whose response is lost between nodes is resent. Its answer must not move the marker past other keys.
func TestResentPageSkipsNoKey(t *testing.T) {
	t.Parallel()
	s := start(t)
	const keys = 2*fsm.MaxAccountKeys + 1
	for range keys {
		s.NewKeyOf(t, testkit.Other)
	}
	body := bodyOf(t, "DeleteAccountKeys")
	wantOK(t, s.Admin(t, testkit.Root, "CloseAccount", body))
	losses := 2
	s.Lost = func(fsm.Command) error {
		if losses--; losses < 0 {
			return nil
		}
		return awstypes.ErrOutcomeUnknown
	}
	for {
		page := s.Admin(t, testkit.Root, "DeleteAccountKeys", body)
		wantOK(t, page)
		wantSame(t, page.Body["deletionDate"], any(s.Now().Add(30*24*time.Hour).Format(time.RFC3339Nano)))
		if page.Body["nextMarker"] == nil {
			break
		}
		body = fmt.Sprintf(`{"accountId":%q,"marker":%q}`, testkit.OtherAccount, page.Body["nextMarker"])
	}
	_, pending := s.Machine.View().CountAccountKeys(testkit.OtherAccount)
	wantSame(t, pending, keys)
}
