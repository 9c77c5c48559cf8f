package usage

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// Config configures a Counter. Path, View and Logger are required.
type Config struct {
	// Path is the file with the totals. It is created if it does not exist.
	Path string
	// View returns the node's local copy of the replicated state, which may be stale.
	View func() *fsm.View
	// RetentionTime returns the time by which totals expire, or the zero time if none may. Default Now.
	RetentionTime func() time.Time
	// Now is the clock. Default time.Now.
	Now func() time.Time
	// Self is the name of the node's own log. A node that gets a new ID, as after kmsd recover,
	// keeps its log, which is then not counted a second time.
	Self string
	// Heard returns when this node's copy of another node's log was last complete, or false if that
	// is unknown. It may be nil if there are no other nodes.
	Heard func(log string) (at time.Time, ok bool)
	// Lags reports whether another member may have records that this node has no copy of. If it is
	// nil, a member counts as lagging after half a minute without contact.
	Lags func(member string) bool
	// Ask sends a request to another member and returns the result of that member's Answer. Busy
	// reports whether a copy grows so fast that its totals should be requested. Without them, every
	// line of a copy is read.
	Ask  func(ctx context.Context, member string, request []byte) ([]byte, error)
	Busy func(log string) bool
	// Sync, if set, makes the lines of all logs durable. It is called before totals are saved.
	Sync func() error
	// Saved, if set, is called with the line up to which a log has been counted and saved.
	Saved  func(log string, seq uint64)
	Logger *slog.Logger
}

// A Counter counts requests from the events of audit logs. It is safe for concurrent use.
type Counter struct {
	cfg Config
	database

	mu      sync.Mutex // guards what follows; taken before txMu
	now     *batch     // what was counted since the last save began
	saving  *batch     // what is being saved; nil: nothing
	logs    positions
	sources map[string]*source // by the name of the log
	history history
	outbox  *outbox // nil while no other member can ask for spans

	saves     sync.Mutex // held while a batch is saved; taken before mu
	observing sync.Mutex // held while observe runs; taken before saves
}

var _ search.Consumer = (*Counter)(nil)

// accountSize is the length of an account's id.
const accountSize = 12

// A batch is what has been counted since the last save.
type batch struct {
	rows    map[string]*tally   // by month, account and ARN
	lives   map[string]lifetime // by keyPath
	writes  map[int64][]uint64  // IDs of write events for deduplication, by hour
	events  int                 // in lives and writes
	changed bool                // there is something to save
	// logs and history are those of the Counter when the batch was closed.
	logs    positions
	history history
}

func newBatch() *batch {
	return &batch{rows: map[string]*tally{}, lives: map[string]lifetime{}, writes: map[int64][]uint64{}}
}

func (b *batch) full() bool { return len(b.rows) >= maxBatch || b.events >= maxBatch }

// A tally counts the requests of one account with one key in one month.
type tally struct {
	row        string // its key in batch.rows
	n          counts
	ofKey      requestClass
	classified bool   // ofKey is set; totals from other nodes do not need it
	inSpan     uint16 // see openSpan.row
}

// A charge is what one event adds to a tally. n is 0 if the event is free.
type charge struct {
	tally *tally
	class requestClass
	n     uint64
}

const (
	// saveEvery is how often the totals are saved. After a crash, that much of the logs is read
	// again.
	saveEvery = 5 * time.Minute
	// A batch with manyRows is saved after a minute, because a save needs several times the memory of its rows.
	manyRows = 1 << 14
	// observeEvery is how often the state is checked for membership changes and restores.
	observeEvery = 2 * time.Second
	// maxBatch bounds the memory of a batch, by rows and by events of writes: 30 MB.
	maxBatch = 1 << 17
)

// Open opens the totals. A damaged file is moved aside, and the remaining records are counted
// again. After any other error the file is left unchanged.
func Open(cfg Config) (*Counter, error) {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.RetentionTime == nil {
		cfg.RetentionTime = cfg.Now
	}
	c := &Counter{cfg: cfg, now: newBatch(), logs: positions{}, sources: map[string]*source{}}
	c.writes = map[int64]map[uint64]struct{}{}
	replaced, err := c.open(cfg.Path, cfg.Logger)
	if err != nil {
		return nil, err
	}
	if err := c.load(replaced); err != nil {
		return nil, errors.Join(err, c.close())
	}
	c.adoptOwn()
	c.notifySaved(c.logs) // an idle log's position is not saved again
	return c, nil
}

// Run observes the state and saves the totals regularly until ctx is done, and then saves once more.
func (c *Counter) Run(ctx context.Context) {
	observe, save, saveMany := time.NewTicker(observeEvery), time.NewTicker(saveEvery), time.NewTicker(time.Minute)
	defer observe.Stop()
	defer save.Stop()
	defer saveMany.Stop()
	began := c.cfg.Now()
	for ended := false; !ended; {
		_ = c.observe() // it fails only if a save does, which is reported below
		if c.cfg.Now().Sub(began) >= catchUpTime {
			c.accrue()
		}
		select {
		case <-observe.C:
			continue
		case <-saveMany.C:
			if !c.hasManyRows() {
				continue
			}
		case <-save.C:
		case <-ctx.Done():
			ended = true
		}
		c.saveOrWarn()
	}
}

func (c *Counter) hasManyRows() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.now.rows) >= manyRows
}

func (c *Counter) saveOrWarn() {
	if err := c.save(); err != nil {
		c.cfg.Logger.Warn("usage: totals not saved", "err", err)
	}
}

// Close closes the file. The Counter must not be used afterwards.
func (c *Counter) Close() error { return c.close() }

// Add implements search.Consumer.
func (c *Counter) Add(log string, e *search.Event) {
	if c.broken.Load() != nil { // the next start counts it
		return
	}
	c.mu.Lock()
	if sum := sumOf(e.Line); c.follow(c.source(log), e, sum) {
		c.now.changed = true
		charged := c.countEvent(e)
		if c.outbox != nil && log == c.cfg.Self {
			c.outbox.add(e, sum, charged)
		}
	}
	full := c.now.full()
	c.mu.Unlock()
	if full { // backpressure: the other consumers wait, so counting cannot outrun saving
		c.saveOrWarn()
	}
}

func (c *Counter) saveIfFull() {
	c.mu.Lock()
	full := c.now.full()
	c.mu.Unlock()
	if full {
		c.saveOrWarn()
	}
}

// countEvent adds an event to the totals, the lifetimes and the history.
func (c *Counter) countEvent(e *search.Event) (charged charge) {
	c.history.see(e)
	c.updateLifetimes(e)
	if account, ok := c.payer(e); ok {
		charged = c.chargeFor(account, e)
	}
	if charged.n > 0 {
		charged.tally.n[charged.class] += charged.n
	}
	return charged
}

// dependsOnOthers reports whether countEvent needs more than the event to count it, or derives more
// than a charge from it. Such an event cannot be part of another node's totals.
func dependsOnOthers(e *search.Event) bool {
	return mayRepeat(e) || e.SharedID != nil && e.Caller.Account == nil || isRestore(e)
}

// mayRepeat reports whether an event belongs to a write, whose records can be in two logs.
func mayRepeat(e *search.Event) bool { return !e.ReadOnly || isSubcall(e) && isPartOfWrite(e) }

// isSubcall reports whether Secrets Manager or Parameter Store made a call for its caller.
func isSubcall(e *search.Event) bool {
	return isValueService(e.Caller.InvokedBy) && bytes.Equal(e.IP, e.Caller.InvokedBy) && e.Caller.Account != nil
}

// payer returns the account that is charged for an event: the caller's, or the one on whose behalf
// a service called. It reports false for all other records of the call, which are copies for other
// accounts.
func (c *Counter) payer(e *search.Event) (account []byte, ok bool) {
	if string(e.Source) != audit.SourceKMS && !isValueService(e.Source) || string(e.Type) != "AwsApiCall" || len(e.Account) != accountSize {
		return nil, false
	}
	if e.Caller.InvokedBy != nil && !isSubcall(e) && string(e.Caller.Type) != string(awstypes.PrincipalService) {
		return nil, false // the operator account's view of a service's call, or KMS's own call in another Region
	}
	if string(e.ErrorCode) == awstypes.CodeUnrecognizedClient {
		return nil, false // the account has revoked the credential
	}
	if e.Caller.Account != nil && string(e.Caller.Account) != string(e.Account) {
		return nil, false
	}
	if mayRepeat(e) {
		isNew := c.remember(e.Time, e.ID)
		if !isNew {
			return nil, false
		}
	}
	return e.Account, e.Caller.Account != nil || c.isOriginal(e)
}

// isOriginal reports whether the record of a service's call is the one for the account that it
// acted for, and not the copy for the key's owner, which follows it.
func (c *Counter) isOriginal(e *search.Event) bool {
	if e.SharedID == nil {
		return true
	}
	for _, r := range e.Resources {
		if string(r.Account) != string(e.Account) {
			return c.remember(e.Time, e.SharedID)
		}
	}
	return !c.remembers(e.Time, e.SharedID)
}

// remember stores the ID of an event that may be seen again, and reports whether it is new. Only
// records of writes can appear in the logs of two nodes.
func (c *Counter) remember(at int64, id []byte) bool {
	if c.remembers(at, id) {
		return false
	}
	hour, key := at/3600, hashID(id)
	c.written(hour)[key] = struct{}{}
	c.now.writes[hour] = append(c.now.writes[hour], key)
	c.now.events++
	return true
}

func (c *Counter) remembers(at int64, id []byte) bool {
	_, ok := c.written(at / 3600)[hashID(id)]
	return ok
}

// hashID returns the FNV-1a hash of an ID. Collisions are negligible, because an hour has far fewer
// than 2^64 IDs.
func hashID(id []byte) uint64 {
	h := uint64(14695981039346656037)
	for _, b := range id {
		h = (h ^ uint64(b)) * 1099511628211
	}
	return h
}

// chargeFor returns what an account is charged for a request.
func (c *Counter) chargeFor(account []byte, e *search.Event) charge {
	if isValueService(e.Source) {
		return c.chargeForValueCall(account, e)
	}
	key := usedKey(e)
	t := c.tally(monthOf(e.Time), account, key)
	if !t.classified {
		t.ofKey, t.classified = classOfKey(c.spec(key)), true
	}
	return charge{t, classOf(e, t.ofKey), 1}
}

// tally returns the current batch's counts for an account and the ARN of a key, which may be nil.
func (c *Counter) tally(month Month, account, key []byte) *tally {
	var buf [160]byte
	row := append(append(month.appendTo(buf[:0]), account...), key...)
	t := c.now.rows[string(row)]
	if t == nil {
		t = &tally{row: string(row)}
		c.now.rows[t.row] = t
	}
	return t
}

// usedKey returns the ARN of the KMS key that a request is counted with; nil for none. Of the two
// keys of ReEncrypt it is the first.
func usedKey(e *search.Event) []byte {
	for _, r := range e.Resources {
		if bytes.Contains(r.ARN, []byte(":key/")) {
			return r.ARN
		}
	}
	return nil
}

// spec returns the spec of a key by its ARN; "" when there is no such key.
func (c *Counter) spec(arn []byte) awstypes.KeySpec {
	if k, ok := keyAt(c.cfg.View(), string(arn)); ok {
		return k.Spec
	}
	return c.lifetime(keyPath(string(arn))).Spec
}

// keyAt returns a key by its ARN.
func keyAt(view *fsm.View, arn string) (*fsm.Key, bool) {
	a, ok := awstypes.ParseARN(arn)
	if id, isKey := strings.CutPrefix(a.Resource, "key/"); ok && isKey {
		return view.Key(a.Region, id)
	}
	return nil, false
}
