package main

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/wire/admin"
)

const year = 365 * day

// anySkew returns the error of a clock that is minutes or years off, or has started again in 1970.
func anySkew() time.Duration {
	if chance(0.1) {
		return time.Until(time.Unix(100, 0))
	}
	most := pick(10*time.Minute, day, 3*day, 60*day, 3*year, 3*year)
	return pick[time.Duration](1, 1, -1) * between(most/2, most)
}

func setAnyClock(w *world, m *machine) {
	m.setSkew(anySkew())
	w.injected("wrong clock", "the wall clock of %v is off by %.2f days", m, m.skew.Hours()/24)
}

func bootWithAnyClock(w *world, m *machine) {
	m.stopAnyhow()
	setAnyClock(w, m)
	m.startAfter(0)
}

// coldStart stops all members, and starts them with any clocks: usually the wrong ones first.
func coldStart(w *world) {
	w.coldStart(func(members int) int { return pick(1, members/2, members/2+1, members) }, anySkew)
}

func (w *world) coldStart(countWrong func(members int) int, chooseSkew func() time.Duration) {
	w.operator.resumeWork() // otherwise neither the state nor any clock might know the true time
	order, key := w.others(nil), w.clients.newKey(newUUID())
	wrong := order[:countWrong(len(order))]
	if 2*len(voters(wrong)) > w.size { // retries are not idempotent across a jump of the cluster's time
		w.clients.pause()
		defer w.clients.resume()
	}
	w.injected("cold start", "with wrong clocks on %v", wrong)
	for _, m := range order {
		m.stopAnyhow()
	}
	skew, same := chooseSkew(), chance(0.7)
	for _, m := range order {
		m.startAfter(pick(0, 1500*time.Millisecond, rand.N(12*time.Second)))
	}
	for _, m := range wrong {
		if !same {
			skew = chooseSkew()
		}
		m.setSkew(skew)
		m.startAfter(pick(0, 0, rand.N(3*time.Second)))
		w.event("the wall clock of %v is off by %.2f days", m, skew.Hours()/24)
	}
	for end := w.now() + between(12*time.Second, 25*time.Second); w.now() < end; time.Sleep(rand.N(time.Second)) {
		_ = w.clients.tryWrite(pick(order...))
	}
	w.clients.tryScheduleDeletion(key)
	for _, m := range wrong {
		if chance(0.5) {
			kill(w, m)
		}
		m.setSkew(0)
	}
	w.awaitService()
	w.operator.checkTime()
}

// noteClocks records how far ahead the clocks of a majority are. While the membership changes, any member may be
// the only voter.
func (w *world) noteClocks() {
	skews := []time.Duration{}
	for _, m := range voters(w.members) {
		skews = append(skews, m.skew)
	}
	slices.Sort(skews)
	if len(skews) == 0 {
		return
	}
	ahead := skews[(len(skews)-1)/2]
	if w.regrowing {
		ahead = slices.Max(skews)
	}
	if at := time.Now().Round(0).Add(ahead); at.After(w.confirmed) {
		w.confirmed = at
	}
}

// timeTolerance is how far the state's time may be ahead of the clocks of a majority.
const timeTolerance = 5 * time.Minute

// checkTime is called when the clocks are correct again. It checks that no minority has moved the state's time,
// and repairs what a majority has done.
func (o *operator) checkTime() {
	o.noteClocks()
	at, _ := o.stateTimes()
	if at.Sub(o.confirmed) > timeTolerance {
		o.fail("clocks: the state's time is %v, but no majority of the clocks has passed %v", at, o.confirmed)
	}
	if time.Until(o.confirmed) > maxClockJump {
		o.repairTime()
	}
}

// stateTimes returns the time of the newest state, and the latest date that it has given to a record.
func (w *world) stateTimes() (own, latest time.Time) {
	var index uint64
	for _, m := range w.members {
		if n := m.node(); n != nil {
			if v := n.Cluster().State().View(); v.Index() > index && v.Meta() != nil {
				index, own, latest = v.Index(), time.UnixMilli(v.Time()), time.UnixMilli(max(v.Time(), v.Meta().DatedAhead))
			}
		}
	}
	return own, latest
}

func (o *operator) repairTime() {
	o.confirmed = time.Time{}
	o.did("time repair", "begins")
	o.retry("repairing the time", func(c *adminclient.Client) error {
		_, err := c.Do(background, admin.RepairTime, &admin.RepairTimeRequest{})
		return err
	})
	if _, latest := o.stateTimes(); time.Until(latest) > timeTolerance {
		o.fail("clocks: after the repair, the state still has the date %v", latest)
	}
}

// resumeWork does what "kmsd resume" does. No clock may be a day off.
func (o *operator) resumeWork() {
	o.retry("resuming", func(c *adminclient.Client) error { return errorOf(c.Do(background, admin.ResumeDue, nil)) })
}

func resumeAfterJump(o *operator) func() {
	o.did("resume", "scheduled work")
	return o.resumeWork
}
