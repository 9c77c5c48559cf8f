package usage

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"go.etcd.io/bbolt"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// pageRows is how many lines of usage a page has.
	pageRows = 1000
	// pageKeys bounds the keys and accounts that are examined for a page, since many may cost
	// nothing.
	pageKeys = 50 * pageRows
)

// A Query selects a page of a month's usage.
type Query struct {
	Month Month
	// Account is the only account to report, or empty for all.
	Account string
	// Marker is empty for the first page, and otherwise the previous page's NextMarker.
	Marker string
	// ByAccount sums the page's lines for each account.
	ByAccount bool
}

// Page returns one page of a month's usage. view determines which keys exist. prices are used for the
// costs and included in the response.
func (c *Counter) Page(ctx context.Context, view *fsm.View, q Query, prices admin.Prices) (*admin.GetUsageResponse, error) {
	out := &admin.GetUsageResponse{Month: q.Month.String(), Prices: prices, Usage: []admin.Usage{}}
	if q.Marker == "" {
		c.catchUp(ctx)
		err := c.observe()
		if err == nil {
			err = c.save()
		}
		if err == nil {
			out.Missing, err = c.missing(view, q.Month)
		}
		if err != nil {
			return nil, err
		}
	}
	m := &monthly{state: view.Snapshot(), only: q.Account, month: q.Month, regions: view.KeyRegions(), now: c.cfg.Now().UnixMilli()}
	slices.SortFunc(m.regions, func(a, b string) int { return cmp.Compare(a+"/", b+"/") })
	c.mu.Lock()
	m.restores = c.history.Restores
	c.mu.Unlock()
	m.owners, out.NextMarker = view.ValueOwners(), q.Marker
	step := func(tx *bbolt.Tx) error {
		m.totals, m.lives = bucket(tx, bucketRows, string(q.Month.appendTo(nil))), bucket(tx, bucketLives)
		var saved history // the one that belongs to these totals
		if err := decode(bucket(tx, bucketHistory).Get(onlyKey), &saved); err != nil {
			return err
		}
		m.accrued = saved.Accrued
		out.Secrets = saved.Secrets || len(m.owners) > 0
		return m.advance(out, q.ByAccount)
	}
	for { // counting waits for a transaction, so each one is short
		err := cmp.Or(ctx.Err(), c.read(step))
		if err != nil || out.NextMarker == "" || len(out.Usage) >= pageRows || m.examined >= pageKeys {
			return out, err
		}
	}
}

// monthly reads the usage of one month.
type monthly struct {
	// state provides a new View for each key, because a View searches its whole read set on every
	// read.
	state         *fsm.Snapshot
	totals, lives *bbolt.Bucket // totals is nil for a month without requests
	only          string        // the account to report; empty for all
	month         Month
	regions       []string // in the order of paths
	restores      []int64
	now           int64
	owners        []fsm.Owner // of secrets and parameters
	accrued       int64       // history.Accrued
	examined      int         // keys and accounts
}

// advance adds the rows of one account that follow out.NextMarker, as many as a page could still hold, and moves
// the marker past them.
func (m *monthly) advance(out *admin.GetUsageResponse, byAccount bool) error {
	marker := cmp.Or(out.NextMarker, m.only)
	if marker == "" {
		marker = m.accountAfter("")
	}
	account, after := marker[:min(accountSize, len(marker))], marker[min(accountSize, len(marker)):]
	out.NextMarker = ""
	if !m.includes(account) {
		return nil
	}
	rows, more, err := m.next(account, after, pageRows-len(out.Usage))
	m.examined += 1 + len(rows)
	for i := range rows {
		after = rows[i].path
		if u := rows[i].usage(account, m.month, &out.Prices); u != nil && byAccount {
			out.Usage = u.AddToAccount(out.Usage)
		} else if u != nil {
			out.Usage = append(out.Usage, *u)
		}
	}
	if !more {
		account, after = m.accountAfter(account), ""
	}
	if m.includes(account) {
		out.NextMarker = account + after
	}
	return err
}

func (m *monthly) includes(account string) bool {
	return account != "" && (m.only == "" || account == m.only)
}

// accountAfter returns the next account, or "" after the last one. The file may contain accounts
// that a restore has removed from the state.
func (m *monthly) accountAfter(account string) string {
	var found []string
	if next, _ := m.state.View().Accounts(account, 1); len(next) > 0 {
		found = append(found, next[0].ID)
	}
	from := account
	if account != "" {
		from += "\xff"
	}
	for _, b := range []*bbolt.Bucket{m.totals, m.lives} {
		if b == nil {
			continue
		}
		if key, _ := b.Cursor().Seek([]byte(from)); len(key) > accountSize {
			found = append(found, string(key[:accountSize]))
		}
	}
	if len(found) == 0 {
		return ""
	}
	return slices.Min(found)
}

// A row is one account's usage of one key.
type row struct {
	path  string // of the key; noKey for requests without one
	hours int64
	n     counts
}

// noKey sorts before the paths of keys.
const noKey = "-"

func (r *row) usage(account string, month Month, prices *admin.Prices) *admin.Usage {
	if r.hours == 0 && r.n == (counts{}) {
		return nil
	}
	hours := month.add(1).begin().Sub(month.begin()).Hours()
	u := &admin.Usage{
		AccountID: account, KeyARN: arnAt(r.path), KeyMonths: float64(r.hours) / hours,
		SecretMonths: float64(r.n[secretHours]) / hours, ParameterMonths: float64(r.n[parameterHours]) / hours,
	}
	u.Requests = admin.Requests{Plain: r.n[requests], RSA2048: r.n[rsa2048], Asymmetric: r.n[asymmetric],
		DataKeyPairECC: r.n[dataKeyPairECC], DataKeyPairRSA: r.n[dataKeyPairRSA],
		Secrets: r.n[secretCalls], Parameters: r.n[parameterCalls]}
	u.Cost = prices.Cost(u.KeyMonths, &u.Requests) + u.SecretMonths*prices.SecretMonth + u.ParameterMonths*prices.ParameterMonth
	return u
}

// next returns, in order, up to limit rows of an account that follow the path after, and whether
// there may be more. It merges three sorted lists: the totals, the keys in the state, and the keys
// that are no longer in it. The first limit entries of each are enough to find the first limit
// rows.
func (m *monthly) next(account, after string, limit int) ([]row, bool, error) {
	found, noted, more := map[string]row{}, map[string]lifetime{}, false
	if m.totals != nil {
		more = seek(m.totals, account, after, limit, func(path string, value []byte) {
			found[path] = row{path: path, n: parseCounts(value)}
		})
	}
	if after == "" {
		if recent := m.recentHours(account); recent != (counts{}) {
			found[noKey] = row{path: noKey, n: found[noKey].n.plus(recent)}
		}
	}
	from, to := m.month.begin().UnixMilli(), min(m.month.add(1).begin().UnixMilli(), m.now)
	charge := func(path string, l lifetime) {
		r := found[path]
		r.path, r.hours = path, l.hours(from, to)
		found[path] = r
	}
	var failed error
	if own := account + "/"; after < own+"\xff" { // else only keys of later accounts are left
		within := strings.TrimPrefix(max(after, own), own)
		moreLives := seek(m.lives, own, within, limit, func(rest string, value []byte) {
			var l lifetime
			failed = errors.Join(failed, decode(value, &l))
			noted[own+rest] = l
			l.reconcile(false, m.restores) // unless the state has it
			charge(own+rest, l)
		})
		more = more || moreLives
	}
	keys, moreKeys := m.keys(account, after, limit)
	for _, k := range keys {
		path := k.Account + "/" + k.Region + "/" + k.ID
		charge(path, m.lifetimeOf(k, noted[path]))
	}
	rows := slices.SortedFunc(maps.Values(found), func(a, b row) int { return cmp.Compare(a.path, b.path) })
	if len(rows) > limit {
		return rows[:limit], true, failed
	}
	return rows, more || moreKeys, failed
}

// lifetimeOf returns the lifetime of a key that is in the state.
func (m *monthly) lifetimeOf(k *fsm.Key, noted lifetime) lifetime {
	if k.Manager != awstypes.ManagerCustomer {
		return lifetime{Created: k.Created, Ended: k.Created} // it is free
	}
	l := lifetimeOf(m.state.View(), k, noted)
	if pending(k) && l.Ended == 0 {
		l.Ended = m.now
	}
	l.reconcile(true, m.restores)
	return l
}

// keys returns up to limit keys of an account that follow the path after, and whether there may be
// more.
func (m *monthly) keys(account, after string, limit int) (out []*fsm.Key, more bool) {
	for _, region := range m.regions {
		list, from := account+"/"+region+"/", ""
		if rest, within := strings.CutPrefix(after, list); within {
			from = rest
		} else if after > list {
			continue
		}
		ids, more := m.state.View().ListKeys(account, region, from, limit-len(out))
		block, keys := m.state.View().KeyBlock(account, region), make([]fsm.Key, len(ids))
		block.Reset(ids)
		for i := range keys {
			block.Key(i, &keys[i])
			out = append(out, &keys[i])
		}
		if more || len(out) == limit {
			return out, true
		}
	}
	return out, false
}

// seek calls found for up to limit entries with the prefix that follow after, and reports whether
// there may be more.
func seek(bucket *bbolt.Bucket, prefix, after string, limit int, found func(path string, value []byte)) bool {
	cursor := bucket.Cursor()
	key, value := cursor.Seek([]byte(prefix + after))
	if string(key) == prefix+after {
		key, value = cursor.Next()
	}
	for ; key != nil && strings.HasPrefix(string(key), prefix); key, value = cursor.Next() {
		limit--
		if limit < 0 {
			return true
		}
		found(string(key[len(prefix):]), value)
	}
	return false
}
