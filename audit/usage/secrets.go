package usage

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// Secrets and advanced parameters are charged for every hour at whose end they exist, and for the
// current hour. Once an hour the Counter adds the finished hours to the totals, from the state, so it
// needs no record of what was deleted. A report adds the hours since then. All of it goes into the
// account's row without a key.

// catchUpTime is how long a node that has started gets to bring its state up to date before hours are
// added from it.
const catchUpTime = time.Minute

// highThroughput is the service setting with which standard parameters' interactions are charged too.
const highThroughput = "/ssm/parameter-store/high-throughput-enabled"

func isValueService(source []byte) bool {
	return string(source) == search.SourceSecrets || string(source) == search.SourceParameters
}

// isPartOfWrite reports whether only writes make such a subcall. Its record can then appear twice.
func isPartOfWrite(e *search.Event) bool {
	return string(e.Name) == "Encrypt" || string(e.Name) == "GenerateDataKey"
}

// chargeForValueCall is chargeFor for a call of Secrets Manager or Parameter Store.
func (c *Counter) chargeForValueCall(account []byte, e *search.Event) charge {
	class, n := secretCalls, uint64(1)
	if string(e.Source) == search.SourceParameters {
		class, n = parameterCalls, chargedInteractions(c.cfg.View(), e)
	}
	if n == 0 {
		return charge{}
	}
	c.history.Secrets = true
	return charge{c.tally(monthOf(e.Time), account, nil), class, n}
}

// chargedInteractions counts the parameters of a call that AWS charges for: advanced ones, and with
// higher throughput all.
func chargedInteractions(view *fsm.View, e *search.Event) (n uint64) {
	setting, ok := view.ParameterSetting(string(e.Account), string(e.Region), highThroughput)
	all := ok && setting.Value == "true"
	for _, r := range e.Resources {
		arn, _ := awstypes.ParseARN(string(r.ARN))
		path, ok := strings.CutPrefix(arn.Resource, "parameter/")
		if ok && (all || isAdvanced(view, fsm.ParameterID{Account: arn.Account, Region: arn.Region, Path: path})) {
			n++
		}
	}
	return n
}

func isAdvanced(view *fsm.View, id fsm.ParameterID) bool {
	p, ok := view.Parameter(id)
	return ok && p.Advanced
}

// accrue adds the hours that have ended since its last call to the totals.
func (c *Counter) accrue() {
	now := c.cfg.Now()
	c.mu.Lock()
	from, to := c.history.Accrued, now.UnixMilli()/hour
	c.mu.Unlock()
	if from >= to {
		return
	}
	state := c.cfg.View().Snapshot()
	type row struct {
		month   Month
		account string
	}
	added, last := map[row]counts{}, monthOf(now.Unix())
	for month := max(monthOf(from*3600), last.add(1-keepMonths)); month <= last; month++ {
		for _, owner := range state.View().ValueOwners() {
			at := row{month, owner.Account}
			added[at] = added[at].plus(valueHours(state, owner, month.hours(from, to)))
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for at, n := range added {
		if n != (counts{}) {
			t := c.tally(at.month, []byte(at.account), nil)
			t.n, c.history.Secrets, c.now.changed = t.n.plus(n), true, true
		}
	}
	c.history.Accrued = to
}

// An hourRange includes the hour from and excludes the hour to. Both count from 1970.
type hourRange struct{ from, to int64 }

// hours returns the part of a range that lies in the month.
func (m Month) hours(from, to int64) hourRange {
	return hourRange{max(from, m.begin().UnixMilli()/hour), min(to, m.add(1).begin().UnixMilli()/hour)}
}

// existing counts the hours of the range at whose end a resource existed. begin and end are in
// milliseconds, and end is 0 if the resource still exists.
func (r hourRange) existing(begin, end int64) uint64 {
	if end != 0 {
		r.to = min(r.to, end/hour)
	}
	return uint64(max(0, r.to-max(r.from, begin/hour)))
}

// valueHours counts the hours of an owner's secrets and advanced parameters in a range.
func valueHours(state *fsm.Snapshot, owner fsm.Owner, r hourRange) (n counts) {
	if r.from >= r.to {
		return n
	}
	view := state.View()
	for _, s := range view.Secrets(owner.Account, owner.Region, fsm.SecretsByName, "", false) {
		n[secretHours] += r.existing(s.Created, s.Deleted)
	}
	if view.AdvancedParameters(owner) == 0 {
		return n
	}
	for p := range view.Parameters(owner.Account, owner.Region, "", "") {
		if p.Advanced {
			n[parameterHours] += r.existing(advancedSince(state, p, r.from*hour), 0)
		}
	}
	return n
}

// advancedSince returns when a parameter became advanced, or any earlier time than floor if it already
// was then.
func advancedSince(state *fsm.Snapshot, p *fsm.Parameter, floor int64) (since int64) {
	for number := p.Latest; number >= p.Oldest; number-- {
		v, ok := state.View().ParameterVersion(p, number)
		if !ok || !v.Advanced {
			break
		}
		if since = v.Created; since < floor {
			break
		}
	}
	return since
}

// recentHours counts an account's hours in the month that are not in the totals yet.
func (m *monthly) recentHours(account string) (n counts) {
	first, _ := slices.BinarySearchFunc(m.owners, account, func(o fsm.Owner, id string) int { return cmp.Compare(o.Account, id) })
	for _, owner := range m.owners[first:] {
		if owner.Account != account {
			break
		}
		n = n.plus(valueHours(m.state, owner, m.month.hours(m.accrued, m.now/hour+1)))
	}
	return n
}
