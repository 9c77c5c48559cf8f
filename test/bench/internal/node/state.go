package node

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"time"
	"uuid"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/kmsapi"
)

const (
	Region = "us-east-1"
	// Accounts is the number of accounts. The keys are spread evenly over them.
	Accounts = 10
	// users is the number of users, unless there are fewer keys than that.
	users = 10_000
	// Every rotatedEvery-th key has three key materials, and every grantedEvery-th key has a grant.
	rotatedEvery, grantedEvery = 10, 10
	// together is the number of commands in a batch.
	together = 1024
)

// The credential of the benchmark's clients. It belongs to a user of the first account, whose own
// policy allows everything in that account.
const (
	accessKeyID     = "AKIASCALEBENCHMARK00"
	secretAccessKey = "the secret of a cluster that only this program uses"
	userPolicy      = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["kms:*","iam:*","sts:*","cloudtrail:*"],"Resource":"*"}]}`
)

// The operator's credential.
const (
	rootAccessKeyID     = "AKIASCALEBENCHMARK01"
	rootSecretAccessKey = "another secret that only this program uses"
)

// AccountID returns the ID of the i-th account.
func AccountID(i int) string { return fmt.Sprintf("%012d", 100_000_000_001+i%Accounts) }

// KeyID returns the ID of the i-th key, which belongs to AccountID(i).
func KeyID(i int) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "key %d", i))
	sum[6], sum[8] = sum[6]&0x0f|0x40, sum[8]&0x3f|0x80
	return uuid.UUID(sum[:16]).String()
}

// A builder builds a state from the commands that a cluster would have applied.
type builder struct {
	keyring *crypto.Keyring
	machine *fsm.Machine
	now     int64
	index   uint64
	next    batch
	// batches are applied while the next batch is being built.
	batches chan batch
	applied chan error
}

// A batch holds commands and their log indexes.
type batch struct {
	indexes []uint64
	cmds    []fsm.Command
}

// Build returns a state with the given number of keys, and the keyring that decrypts it.
func Build(keys int) (*fsm.Machine, *crypto.Keyring, error) {
	return build(func(b *builder) error { return b.make(keys) })
}

// build returns the state that results from a cluster's first commands, and those that fill adds.
func build(fill func(*builder) error) (*fsm.Machine, *crypto.Keyring, error) {
	b := &builder{machine: fsm.New(), now: time.Now().UnixMilli(), batches: make(chan batch, 2), applied: make(chan error, 1)}
	b.keyring = crypto.NewKeyring(service.NewUUID(), crypto.NewRoot())
	go func() { b.applied <- b.applyAll() }()
	err := b.begin()
	if err == nil {
		err = fill(b)
	}
	b.batches <- b.next
	close(b.batches)
	return b.machine, b.keyring, errors.Join(err, <-b.applied)
}

// make generates the commands for the given number of keys.
func (b *builder) make(keys int) error {
	for i := range min(keys, users) {
		if err := b.add(fsm.CreateIdentity{Identity: fsm.Identity{
			ID: fmt.Sprintf("AIDA%017d", i), Kind: fsm.KindUser, Account: AccountID(i), Name: fmt.Sprintf("user-%d", i), Path: "/", Created: b.now,
		}}); err != nil {
			return err
		}
	}
	for i := range keys {
		if err := b.addKey(i); err != nil {
			return err
		}
	}
	return nil
}

// begin applies the cluster's first commands.
func (b *builder) begin() error {
	wrapped, err := b.keyring.NewTerm(1)
	if err != nil {
		return err
	}
	if err := b.keyring.Load(map[uint32][]byte{1: wrapped}); err != nil {
		return err
	}
	root, err := b.credential(rootAccessKeyID, rootSecretAccessKey)
	if err != nil {
		return err
	}
	root.Type, root.UniqueID = awstypes.PrincipalRoot, root.Account
	g := &fsm.Genesis{
		ClusterID: b.keyring.ClusterID(), ClusterVersion: fsm.NewestVersion, OperatorAccount: root.Account,
		Keyring: []fsm.KeyringTerm{{Term: 1, Wrapped: wrapped, Created: b.now}}, AccessKeys: []fsm.AccessKey{root},
		Config: &fsm.Config{KeysPerRegion: fsm.MaxKeysPerRegion},
	}
	for i := range Accounts {
		g.Accounts = append(g.Accounts, fsm.Account{ID: AccountID(i), Created: b.now, Status: fsm.StatusActive})
	}
	user, err := b.credential(accessKeyID, secretAccessKey)
	if err != nil {
		return err
	}
	user.Type, user.UniqueID = awstypes.PrincipalUser, "AIDASCALEBENCHMARK000"
	for _, args := range []fsm.Args{
		g,
		fsm.CreateIdentity{
			Identity: fsm.Identity{
				ID: user.UniqueID, Kind: fsm.KindUser, Account: user.Account, Name: "bench", Path: "/", Created: b.now,
				Inline: []fsm.InlinePolicy{{Name: "all", Hash: sha256.Sum256([]byte(userPolicy))}},
			},
			Texts: []string{userPolicy},
		},
		fsm.CreateAccessKey{AccessKey: user},
	} {
		if err := b.add(args); err != nil {
			return err
		}
	}
	return nil
}

// credential returns an access key of the first account.
func (b *builder) credential(id, secret string) (fsm.AccessKey, error) {
	sealed, err := b.keyring.Seal(service.SecretPurpose, id, []byte(secret))
	return fsm.AccessKey{ID: id, Account: AccountID(0), Status: fsm.StatusActive, Created: b.now, SecretTerm: 1, Secret: sealed}, err
}

// addKey creates the i-th key with an alias. Some keys also get more key materials and a grant.
func (b *builder) addKey(i int) error {
	account, id := AccountID(i), KeyID(i)
	material, err := b.material(id)
	if err != nil {
		return err
	}
	cmds := []fsm.Args{
		b.createKey(account, material),
		fsm.CreateAlias{Account: account, Region: Region, KeyID: id, Name: fmt.Sprintf("alias/service-%d", i)},
	}
	for range 2 {
		if i%rotatedEvery != 0 {
			break
		}
		if material, err = b.material(id); err != nil {
			return err
		}
		cmds = append(cmds, fsm.RotateKeyOnDemand{Account: account, Region: Region, KeyID: id},
			fsm.RotateKey{Account: account, Region: Region, KeyID: id, Type: awstypes.RotationOnDemand, Due: b.now, Material: *material})
	}
	if i%grantedEvery == 1 {
		sum := sha256.Sum256([]byte(id))
		cmds = append(cmds, fsm.CreateGrant{Grant: fsm.Grant{
			Account: account, Region: Region, KeyID: id, ID: hex.EncodeToString(sum[:]), Created: b.now, Issuer: account,
			Grantee: fmt.Sprintf("AIDA%017d", i%users), Operations: awstypes.GrantDecrypt,
		}})
	}
	return b.addAll(cmds...)
}

// createKey returns the command that creates a symmetric key with the default policy.
func (b *builder) createKey(account string, material *fsm.Material, tags ...fsm.Tag) fsm.CreateKey {
	policy := iam.DefaultKeyPolicy(account)
	return fsm.CreateKey{
		Key: fsm.Key{
			Account: account, Region: Region, ID: material.KeyID, Created: b.now, Spec: awstypes.SymmetricDefault, Usage: awstypes.EncryptDecrypt, Origin: awstypes.OriginKMS,
			Manager: awstypes.ManagerCustomer, State: awstypes.Enabled, PolicyHash: sha256.Sum256([]byte(policy)), CurrentMaterial: material.ID,
		},
		Material: material, Policy: policy, Tags: tags,
	}
}

func (b *builder) addAll(cmds ...fsm.Args) error {
	for _, args := range cmds {
		if err := b.add(args); err != nil {
			return err
		}
	}
	return nil
}

func (b *builder) material(keyID string) (*fsm.Material, error) {
	secret := crypto.NewMaterial()
	id := crypto.MaterialID(keyID, secret)
	sealed, err := b.keyring.Seal(kmsapi.MaterialPurpose, keyID+"/"+id, secret)
	return &fsm.Material{KeyID: keyID, ID: id, Created: b.now, Sealed: sealed}, err
}

// add adds a command to the next batch.
func (b *builder) add(args fsm.Args) error {
	cmd, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{Time: b.now}, args)
	if err != nil {
		return err
	}
	b.index++
	b.next.indexes, b.next.cmds = append(b.next.indexes, b.index), append(b.next.cmds, cmd)
	if len(b.next.cmds) == together {
		b.batches <- b.next
		b.next = batch{}
	}
	return nil
}

// applyAll applies the batches and returns the first error.
func (b *builder) applyAll() (err error) {
	for next := range b.batches {
		for i, r := range b.machine.ApplyBatch(next.indexes, next.cmds) {
			if err == nil && (r.Err != nil || r.Fatal != nil || r.Conflict) {
				err = fmt.Errorf("command %d of type %d was not applied: %+v", next.indexes[i], next.cmds[i].Type, r)
			}
		}
	}
	return err
}

// Write creates the data directory of a cluster's first node from the state.
func (n *Node) Write(ctx context.Context, state *fsm.Machine, keyring *crypto.Keyring) error {
	sealer, err := seal.CreateFile(n.seal)
	if err != nil {
		return err
	}
	_, err = cluster.InitRestored(ctx, cluster.RestoredConfig{
		Node:  cluster.InitNode{DataDir: n.Data, Seal: sealer, Advertise: n.cluster, APIAddress: n.api},
		State: state, Keyring: keyring, Now: time.Now(),
		Announce: func(*cluster.InitResult) error {
			return durable.WriteFile(n.authority(), apitls.EncodePEM(state.View().Authority().API.Cert))
		},
	})
	return err
}
