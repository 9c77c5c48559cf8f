//go:build slow

package migration

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// A shop is the service that moves, with its operator.
type shop struct {
	*operator
	// instance is the running process of testdata/shop.py. It encrypts with home, and reads home's values.
	instance *realcluster.Daemon
	home     *side
	// log is the output of the processes that have ended.
	log string
	// values has what each secret and parameter was last set to, on either side.
	values map[string]string
	// programValues has the same for the secrets whose keys' policies name programs.
	programValues map[string]string
}

func (s *shop) script(job string, readBoth bool, first, last int64) string {
	const settings = "AWS_CONFIG_FILE=shop.config PYTHONPATH=."
	return fmt.Sprintf("unset AWS_PROFILE; %s READ_BOTH=%t exec /usr/bin/python3 %q %s %s %s %d %d",
		settings, readBoth, manual.Path(s, "test/migration/testdata/shop.py"), s.home.name, s.home.endpoint, job, first, last)
}

func (s *shop) writeOrders(first, last int64) {
	s.log += s.run(s.script("write", false, first, last))
}

// What a deployed instance can decrypt.
const (
	readHome = false
	readBoth = true
)

// deploy starts a new instance before it stops the old one, as a rolling update does.
func (s *shop) deploy(home *side, reads bool) {
	old := s.instance
	s.home = home
	s.instance = realcluster.StartDaemon(s, s.command(s.script("serve", reads, firstOrder, firstQuietOrder-1)))
	s.wantTraffic("a deployment")
	if old != nil {
		s.stop(old)
	}
}

// stop fails the test unless all of an instance's reads and writes have succeeded.
func (s *shop) stop(instance *realcluster.Daemon) {
	check(s.T, instance.Stop())
	s.log += instance.Output()
}

var roundLine = regexp.MustCompile(`(?m)^round (.*)\n`)

// wantTraffic waits for a whole round that begins after the call, and returns the values that it has read. In
// each round, the service also reads, rewrites and adds rows in both databases, and reads a file.
func (s *shop) wantTraffic(after string) (values string) {
	s.Helper()
	rounds := func() [][]string { return roundLine.FindAllStringSubmatch(s.instance.Output(), -1) }
	next := len(rounds()) + 1
	s.await(s.instance, "a round after "+after, func() bool { return len(rounds()) > next })
	return rounds()[next][1]
}

// A revision identifies one write of an order.
type revision struct{ order, number int64 }

// ledger returns the text of every write that the service has reported for a database.
func (s *shop) ledger(db database) map[revision]string {
	writes := map[revision]string{}
	for line := range strings.Lines(s.log + s.instance.Output()) {
		rest, found := strings.CutPrefix(line, "wrote "+db.name+" ")
		if found && strings.HasSuffix(rest, "\n") {
			fields := strings.Fields(rest)
			writes[revision{s.number(fields[0]), s.number(fields[1])}] = fields[2]
		}
	}
	return writes
}

func (s *shop) number(text string) int64 {
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	check(s.T, err)
	return n
}
