// Package testkit gives tests a service on its own state machine, without a cluster. It is not part
// of the product.
package testkit

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam/webidentity"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server/operations"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi/inventory"
	"github.com/kmsd/kmsd/service/kmsapi"
	"github.com/kmsd/kmsd/service/kmsapi/xksclient"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/xks"
)

// The accounts of a Solo, and the access keys of their root users.
const (
	Account      = "111122223333"
	AccessKey    = "AKIAIOSFODNN7EXAMPLE"
	OtherAccount = "444455556666"
	OtherKey     = "AKIAI44QH8DHBEXAMPLE"
	RootSecret   = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY" // of both access keys
	Region       = "us-east-1"
	ClusterID    = "6c2f4d0e-57a5-4c0b-9d1e-1a2b3c4d5e6f"
)

// Began is a Solo's time when it starts.
var Began = time.Date(2026, 11, 24, 12, 0, 0, 345e6, time.UTC)

// Solo is one state machine that acts as a single-node cluster. Its hooks must be set while no call
// is in progress.
type Solo struct {
	Machine  *fsm.Machine
	Keyring  *crypto.Keyring
	Service  *service.Service
	AuditLog *AuditLog
	// Member is the node below the admin API.
	Member *Member
	// Logger is what NewService gives the service; nil discards everything.
	Logger *slog.Logger
	// Modules are the HSMs that NewService gives the service.
	Modules map[string]kmsapi.Module
	// MayBeTakenOver is for kmsapi.Config.
	MayBeTakenOver func() bool
	// AuditDir is the audit log's directory.
	AuditDir string
	// Index, if set, is searched instead of the audit log.
	Index *search.Index
	// Registry has the metrics of Service.
	Registry *prometheus.Registry

	// Fault, if set, runs before a command is applied, and may change the state through Apply. Lost
	// runs after the command is applied. Propose returns the error of either.
	Fault, Lost func(fsm.Command) error
	// Down, if set, is the error that View returns.
	Down error
	// DownUntil makes View fail before that time.
	DownUntil time.Time
	// ReadBarrier, if set, supplies the result of Settle, the read barrier.
	ReadBarrier func(index uint64) error
	// Clocks is what Passed returns, where it is set; otherwise the Solo's time.
	Clocks func() (t time.Time, ok bool)

	mu    sync.Mutex // guards index
	index uint64
	now   atomic.Int64 // milliseconds since 1970
	made  keyGenerator
}

// AuditLog is an audit log that can be made to fail.
type AuditLog struct {
	*store.Log
	// Fault, if set, runs before a record is appended, and Append returns its error. HealthErr, if set,
	// is the error that Healthy returns.
	Fault     func(*audit.Record) error
	HealthErr error
}

// Append appends the record.
func (l *AuditLog) Append(ctx context.Context, r *audit.Record) error {
	if l.Fault != nil {
		if err := l.Fault(r); err != nil {
			return err
		}
	}
	return l.Log.Append(ctx, r)
}

// Healthy returns nil while records can be written.
func (l *AuditLog) Healthy() error {
	if l.HealthErr != nil {
		return l.HealthErr
	}
	return l.Log.Healthy()
}

// Start returns a Solo with both accounts and AWS's quotas.
func Start(t testing.TB) *Solo {
	t.Helper()
	return StartWith(t, nil)
}

// StartWith is Start with other replicated settings.
func StartWith(t testing.TB, config *fsm.Config) *Solo {
	t.Helper()
	return startSolo(t, config, fsm.NewestVersion)
}

// StartInVersion is Start with an older cluster version, as during an upgrade.
func StartInVersion(t testing.TB, version uint32) *Solo {
	t.Helper()
	return startSolo(t, nil, version)
}

func startSolo(t testing.TB, config *fsm.Config, version uint32) *Solo {
	t.Helper()
	s := &Solo{Machine: fsm.New(), Member: &Member{}, AuditDir: t.TempDir(), Registry: prometheus.NewRegistry()}
	s.now.Store(Began.UnixMilli())
	s.Keyring = crypto.NewKeyring(ClusterID, crypto.NewRoot())
	wrapped, err := s.Keyring.NewTerm(1)
	check(t, err)
	check(t, s.Keyring.Load(map[uint32][]byte{1: wrapped}))
	s.genesis(t, wrapped, config, version)
	trail, err := store.Open(store.Config{Dir: s.AuditDir, Logger: slog.New(slog.DiscardHandler)})
	check(t, err)
	s.AuditLog = &AuditLog{Log: trail}
	t.Cleanup(func() { _ = trail.Close() })
	t.Cleanup(func() { // a node would take that for damaged memory
		if err := s.Machine.Snapshot().Verify(); err != nil {
			t.Errorf("a stored record was changed in place: %v", err)
		}
	})
	s.Service = s.NewServiceWith(func(c *service.Config) { c.Registerer = s.Registry })
	return s
}

// NewService returns another service with the same state and audit log, like that of a new leader.
func (s *Solo) NewService() *service.Service { return s.NewServiceWith(func(*service.Config) {}) }

// NewServiceWith is NewService with other settings.
func (s *Solo) NewServiceWith(change func(*service.Config)) *service.Service {
	kmsConfig := kmsapi.Config{Keyring: s.Keyring, Materials: crypto.NewMaterialCache(1000, 1000), GenerateKey: s.made.generate, Modules: s.Modules}
	kmsConfig.MayBeTakenOver = s.MayBeTakenOver
	logger := s.Logger
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	kmsConfig.Proxies = xksclient.New(xksclient.Config{Timeout: proxyTimeout, Now: s.Now, Logger: logger})
	source := fakeissuer.NewKeySource(logger, s.Now)
	tokens := webidentity.NewVerifier(webidentity.Config{
		Ask: func(ctx context.Context, question []byte) ([]byte, error) { return s.Service.AskLeader(ctx, question) }, Logger: logger, Now: s.Now,
	})
	cfg := operations.Config(operations.Backends{
		KMS: kmsConfig,
		Fleet: func(context.Context) []xks.Manager {
			return []xks.Manager{{ID: "solo", Model: "kmsd v1", Health: xks.HealthActive}}
		},
		WebIdentity:  tokens,
		LookupEvents: s.search,
		Records: inventory.Records{
			Scan: s.scan, Callers: s.callers, Missing: func(*fsm.View, int64, int64) []admin.MissingRecords { return nil },
			Beginning: func() int64 { return search.Beginning([]search.Log{{Dir: s.AuditDir}}) },
		},
		Admin: s.Member,
	})
	cfg.Cluster, cfg.Keys, cfg.AuditLog = s, s.Keyring, s.AuditLog
	cfg.Logger, cfg.Now, cfg.Answer = logger, s.Now, source.Answer
	cfg.RefusesExpired = cluster.RefusesExpired
	change(&cfg)
	return service.New(cfg)
}

// proxyTimeout replaces the timeout of calls to XKS proxies, which a busy machine could exceed.
func proxyTimeout(ctx context.Context, _ time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, Timeout)
}

// search finds events in the audit log, like a node that has indexed all of it.
func (s *Solo) search(ctx context.Context, q *search.Query) (search.Page, error) {
	return s.indexAuditLog(ctx).Search(ctx, q)
}

func (s *Solo) scan(ctx context.Context, q *search.Query, visit func(*search.Event)) (int64, error) {
	return s.indexAuditLog(ctx).Scan(ctx, q, visit)
}

func (s *Solo) callers(ctx context.Context, q search.CallerQuery, visit func(search.CallerRow)) (int64, error) {
	return s.indexAuditLog(ctx).Callers(ctx, q, visit)
}

func (s *Solo) indexAuditLog(ctx context.Context) *search.Index {
	if s.Index != nil {
		return s.Index
	}
	index := search.NewIndex("", slog.New(slog.DiscardHandler))
	following, end := context.WithCancel(ctx)
	defer end()
	search.NewFollower(slog.New(slog.DiscardHandler), index).Follow(following, search.Log{
		Name: "solo", Dir: s.AuditDir, Wait: func(context.Context, uint64) error { end(); return nil },
	})
	return index
}

// Now returns the Solo's time, which changes only through Advance.
func (s *Solo) Now() time.Time { return time.UnixMilli(s.now.Load()).UTC() }

// Advance moves the Solo's time.
func (s *Solo) Advance(d time.Duration) { s.now.Add(d.Milliseconds()) }

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (s *Solo) genesis(t testing.TB, wrapped []byte, config *fsm.Config, version uint32) {
	g := fsm.Genesis{ClusterID: ClusterID, ClusterVersion: version, OperatorAccount: Account, Config: config,
		Keyring: []fsm.KeyringTerm{{Term: 1, Wrapped: wrapped}}}
	for account, id := range map[string]string{Account: AccessKey, OtherAccount: OtherKey} {
		secret, err := s.Keyring.Seal(service.SecretPurpose, id, []byte(RootSecret))
		check(t, err)
		g.Accounts = append(g.Accounts, fsm.Account{ID: account, Status: fsm.StatusActive})
		g.AccessKeys = append(g.AccessKeys, fsm.AccessKey{ID: id, Account: account, Type: awstypes.PrincipalRoot, UniqueID: account,
			Status: fsm.StatusActive, Secret: secret})
	}
	s.Apply(t, g)
}

// Apply applies a command directly, bypassing the service. A rejection fails the test.
func (s *Solo) Apply(t testing.TB, args fsm.Args) uint64 {
	t.Helper()
	return s.ApplyMeta(t, fsm.Meta{Time: s.now.Load()}, args)
}

// RestoreFromBackup makes this a new cluster with the same state, as a restore does.
func (s *Solo) RestoreFromBackup(t testing.TB) {
	t.Helper()
	s.restoreCluster(t, false)
}

// RestoreAsRehearsal is like RestoreFromBackup with --rehearsal.
func (s *Solo) RestoreAsRehearsal(t testing.TB) {
	t.Helper()
	s.restoreCluster(t, true)
}

func (s *Solo) restoreCluster(t testing.TB, rehearsal bool) {
	t.Helper()
	authority := fsm.AuthorityKey{Cert: []byte("new"), SealedKey: []byte("sealed")}
	s.Apply(t, fsm.RestoreCluster{
		Node: fsm.NodeRecord{ID: "another", SPKI: [32]byte{1}, Address: "node:1"},
		Authority: fsm.Authority{
			Current: authority, Trusted: [][]byte{authority.Cert},
			API: fsm.AuthorityKey{Cert: []byte("api"), SealedKey: []byte("sealed")},
		},
		GossipKeys: fsm.GossipKeys{Keys: [][]byte{{1}}}, ClusterVersion: fsm.NewestVersion, Rehearsal: rehearsal,
	})
}

// ApplyMeta is like Apply, and sets the command's metadata.
func (s *Solo) ApplyMeta(t testing.TB, meta fsm.Meta, args fsm.Args) uint64 {
	t.Helper()
	cmd, err := fsm.NewCommand(fsm.ReqKey{}, meta, args)
	check(t, err)
	result, index := s.apply(cmd)
	if result.Err != nil || result.Fatal != nil || result.Conflict {
		t.Fatalf("applying %T: %+v", args, result)
	}
	return index
}

// ApplyAll is Apply for n commands, with one state for all of them.
func (s *Solo) ApplyAll(t testing.TB, n int, args func(i int) fsm.Args) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	indexes, cmds := make([]uint64, n), make([]fsm.Command, n)
	for i := range n {
		var err error
		cmds[i], err = fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{Time: s.now.Load()}, args(i))
		check(t, err)
		s.index++
		indexes[i] = s.index
	}
	for _, result := range s.Machine.ApplyBatch(indexes, cmds) {
		if result.Err != nil || result.Fatal != nil || result.Conflict {
			t.Fatalf("applying %d commands: %+v", n, result)
		}
	}
}

func (s *Solo) apply(cmd fsm.Command) (fsm.Result, uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.index++
	return s.Machine.Apply(s.index, cmd), s.index
}

// Propose applies the command.
func (s *Solo) Propose(_ context.Context, cmd fsm.Command) (fsm.Result, uint64, error) {
	if s.Fault != nil {
		if err := s.Fault(cmd); err != nil {
			return fsm.Result{}, 0, err
		}
	}
	result, index := s.apply(cmd)
	if s.Lost != nil {
		if err := s.Lost(cmd); err != nil {
			return fsm.Result{}, 0, err
		}
	}
	if result.Fatal != nil {
		return fsm.Result{}, 0, errors.Join(awstypes.ErrOutcomeUnknown, result.Fatal)
	}
	return result, index, nil
}

// ForwardAttempts is the number of attempts that Forward makes.
const ForwardAttempts = 3

// Forward executes the call locally, and retries while the outcome is unknown.
func (s *Solo) Forward(ctx context.Context, call []byte, _ func() bool) (reply []byte, err error) {
	unknown := false
	for range ForwardAttempts {
		reply, _, err = s.Service.Execute(ctx, call)
		switch {
		case err == nil:
			return reply, nil
		case errors.Is(err, awstypes.ErrOutcomeUnknown):
			unknown = true
		case !errors.Is(err, awstypes.ErrNotLeader) && !errors.Is(err, awstypes.ErrUnavailable):
			return nil, err
		}
	}
	if unknown {
		return nil, awstypes.ErrOutcomeUnknown
	}
	return nil, awstypes.ErrUnavailable
}

// View returns the state, unless the Solo is down.
func (s *Solo) View(context.Context) (*fsm.View, error) {
	if s.Down != nil {
		return nil, s.Down
	}
	if !s.DownUntil.IsZero() && time.Now().Before(s.DownUntil) {
		return nil, awstypes.ErrUnavailable
	}
	return s.Machine.View(), nil
}

// Settle returns at once: a single state is what every node serves.
func (s *Solo) Settle(_ context.Context, index uint64) error {
	if s.ReadBarrier != nil {
		return s.ReadBarrier(index)
	}
	return nil
}

// Ready returns nil unless the Solo is down.
func (s *Solo) Ready() error { return s.Down }

// Passed returns the Solo's time, on which all clocks agree.
func (s *Solo) Passed(context.Context) (time.Time, bool) {
	if s.Clocks != nil {
		return s.Clocks()
	}
	return s.Now(), true
}
