package server_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const backupWithin = time.Minute

// A backedUpNode is a cluster of one node with daily backups.
type backedUpNode struct {
	*testCluster
	dir      string
	recovery age.Identity
}

func runBackedUp(t *testing.T, test func(*testing.T, *backedUpNode)) {
	t.Parallel()
	dir := t.TempDir()
	adjust := func(cfg *server.Config) {
		cfg.Backups = config.Backup{Dir: dir, Every: 24 * time.Hour, Keep: 720 * time.Hour, Within: backupWithin}
		cfg.LastUseInterval = time.Second
	}
	testcluster.Run(t, testcluster.Options{Size: 1, AdjustNode: adjust}, func(t *testing.T, c *testcluster.Cluster) {
		//lint:ignore SA1019 Recovery identities are X25519 keys.
		identity, err := age.GenerateX25519Identity()
		check(t, err)
		c.Apply(fsm.SetRecovery{Recipient: identity.Recipient().String()})
		test(t, &backedUpNode{&testCluster{Cluster: c, t: t}, dir, identity})
	})
}

// awaitBackup waits for backup.within, and returns the name of the newest backup.
func (n *backedUpNode) awaitBackup() string {
	time.Sleep(backupWithin)
	return n.View(0).Meta().BackupFiles().Counted.Name
}

// awaitBackedUp is like awaitBackup, but returns the state in the file.
func (n *backedUpNode) awaitBackedUp() *fsm.View {
	stored, err := os.Open(filepath.Join(n.dir, n.awaitBackup()))
	check(n.t, err)
	defer stored.Close()
	file, err := backup.Read(stored)
	check(n.t, err)
	machine, _, err := file.Open(n.recovery)
	check(n.t, err)
	return machine.View()
}

func TestRevocationsReachABackup(t *testing.T) {
	runBackedUp(t, func(t *testing.T, n *backedUpNode) {
		alice, id := n.createUser(), n.NewKey(0)
		if _, ok := n.awaitBackedUp().AccessKey(alice.AccessKeyID); !ok {
			t.Error("the backup lacks a new access key")
		}
		n.mustQuery(0, 200, root, "iam", "us-east-1", "DeleteAccessKey", "UserName", "alice", "AccessKeyId", alice.AccessKeyID)
		if _, ok := n.awaitBackedUp().AccessKey(alice.AccessKeyID); ok {
			t.Error("the backup has a deleted access key")
		}
		n.Must(0, "DisableKey", obj{"KeyId": id})
		if key, ok := n.awaitBackedUp().Key(testkit.Region, id); !ok || key.State != "Disabled" {
			t.Errorf("the backup has the disabled key as %+v", key)
		}
		mustIn(t, n.Cluster, "kmsd", "RevokeSessions", obj{})
		if n.awaitBackedUp().Meta().SessionsRevoked == 0 {
			t.Error("the backup lacks the revocation of sessions")
		}
		if files, err := os.ReadDir(n.dir); err != nil || len(files) != 2 {
			t.Errorf("got %v, want one regular and one extra backup: %v", files, err)
		}
	})
}

// The node restarts from a snapshot, which has no trace of the deletion.
func TestDeletionReachesABackupAfterRestart(t *testing.T) {
	runBackedUp(t, func(t *testing.T, n *backedUpNode) {
		deleteUnnoticed := func() bool {
			time.Sleep(3 * time.Second) // each attempt is at another point between two checks for a due backup
			n.Must(0, "CreateAlias", obj{"AliasName": "alias/app", "TargetKeyId": n.NewKey(0)})
			before := n.awaitBackup()
			n.Must(0, "DeleteAlias", obj{"AliasName": "alias/app"})
			check(t, n.Nodes[0].Snapshot(t.Context()))
			return n.View(0).Meta().BackupFiles().Counted.Name == before
		}
		for attempt := 1; !deleteUnnoticed(); attempt++ {
			if attempt == 3 {
				t.Fatal("the backup preceded the restart")
			}
		}
		n.Stop(0)
		n.Start(0)
		if _, ok := n.awaitBackedUp().Alias(testkit.Account, testkit.Region, "alias/app"); ok {
			t.Error("the backup has a deleted alias")
		}
		if first, second := n.awaitBackup(), n.awaitBackup(); first != second {
			t.Errorf("%s was replaced without a change", first)
		}
	})
}

func TestReadsAndSignInsCauseNoBackup(t *testing.T) {
	runBackedUp(t, func(t *testing.T, n *backedUpNode) {
		alice, id := n.createUser(), n.NewKey(0)
		mustIn(t, n.Cluster, "secretsmanager", "CreateSecret", obj{"Name": "db", "SecretString": "v", "ClientRequestToken": id})
		mustIn(t, n.Cluster, "ssm", "PutParameter", obj{"Name": "db", "Type": "SecureString", "Value": "v"})
		before := n.awaitBackup()

		n.Must(0, "GenerateDataKey", obj{"KeyId": id, "KeySpec": "AES_256"})
		mustIn(t, n.Cluster, "secretsmanager", "GetSecretValue", obj{"SecretId": "db"})
		mustIn(t, n.Cluster, "ssm", "GetParameter", obj{"Name": "db", "WithDecryption": true})
		n.mustQuery(0, 200, alice, "sts", "us-east-1", "AssumeRole", "RoleArn", "arn:aws:iam::"+testkit.Account+":role/App", "RoleSessionName", "job")
		mustIn(t, n.Cluster, "kmsd", "CreateConsoleLink", obj{})
		time.Sleep(11 * time.Minute) // the leader compares the states every ten
		if after := n.awaitBackup(); before == "" || after != before {
			t.Errorf("%s has replaced %s", after, before)
		}
	})
}
