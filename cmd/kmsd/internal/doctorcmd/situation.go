package doctorcmd

import (
	"cmp"
	"encoding/json"
	"net"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// A nodeState says what doctor has found where it looked for a node.
type nodeState int

const (
	stateUnknown nodeState = iota
	stateRunning
	stateNotServing // it runs, but waits for its seal or hangs
	stateStopped
	stateOutdated // stopped, and restored from too old an image to start
	stateRemoved  // stopped, and no longer a member
	stateEmpty
	stateEmptied // kmsd setup has created a node here that is gone, or the node has left and all others are gone
)

// A situation is everything from which the next step is chosen.
type situation struct {
	// These are the operator's word that the silent nodes, all nodes or the seal are lost for good.
	nodesGone, allGone, sealGone bool

	state nodeState
	// self is the node that was asked, or this machine. members includes it if it runs.
	self      *member
	members   []*member
	hasLeader bool
	// listed are the members as the leader sees them, if there is one.
	listed    []admin.Member
	suspended *admin.Suspended
	findings  []Finding

	// backupDir is this machine's backup.dir, if that has automatic backups.
	backupDir string
	// stray has the files in a data directory without a node.
	stray []string
	// contact is another member, as far as a machine without a running node knows one.
	contact doctor.Peer
}

// A member is a node with its own results. facts is nil unless it has sent them.
type member struct {
	doctor.Peer
	host    doctor.Host
	facts   *doctor.Facts
	results []doctor.Result
	// link is the kind of self's result about a member that is out of contact, and otherwise empty.
	link string
}

func (m *member) label() string { return cmp.Or(m.Name, m.Address, m.ID) }

func (m *member) inPod() bool { return m.host.Runs == doctor.InPod }

// find returns the member's first result of a kind, or nil.
func (m *member) find(kind string) *doctor.Result {
	i := slices.IndexFunc(m.results, func(r doctor.Result) bool { return r.Kind == kind })
	if i < 0 {
		return nil
	}
	return &m.results[i]
}

// run returns an action on the member's machine.
func (m *member) run(commands ...string) []doctor.Action {
	if m.inPod() {
		return []doctor.Action{{On: "your workstation", Commands: commands}}
	}
	return []doctor.Action{{On: m.label(), Commands: commands}}
}

func (s *situation) where(keep func(*member) bool) []*member {
	return slices.DeleteFunc(slices.Clone(s.members), func(m *member) bool { return !keep(m) })
}

// find returns the first result of a kind with its member, beginning with self. Both are nil if there is none.
func (s *situation) find(kind string) (*member, *doctor.Result) {
	for _, m := range append([]*member{s.self}, s.members...) {
		if r := m.find(kind); r != nil {
			return m, r
		}
	}
	return nil, nil
}

// member returns the member with an ID, or a stand-in with that name.
func (s *situation) member(id string) *member {
	if found := s.where(func(m *member) bool { return m.ID == id }); len(found) > 0 {
		return found[0]
	}
	return &member{Name: cmp.Or(id, "that member"), host: doctor.Host{Runs: s.self.host.Runs, Name: id}}
}

// leader returns the leader, or a stand-in if it has sent no facts.
func (s *situation) leader() *member {
	if found := s.where(func(m *member) bool { return m.facts != nil && m.facts.Leads }); len(found) > 0 {
		return found[0]
	}
	return s.member("the leader")
}

// votes counts all members as voters if none has a state that names them.
func (s *situation) votes(m *member) bool {
	return m.Voter || !slices.ContainsFunc(s.members, func(other *member) bool { return other.Voter })
}

// isQuorum reports whether the members that meet a condition are a majority of the voters.
func (s *situation) isQuorum(meets func(*member) bool) bool {
	voters := s.where(s.votes)
	all := len(voters)
	return 2*len(slices.DeleteFunc(voters, meets)) < all
}

func labels(members []*member) string {
	var names []string
	for _, m := range members {
		names = append(names, m.label())
	}
	slices.Sort(names)
	return strings.Join(names, " and ")
}

// host describes this machine's installation.
func (e *examination) host() doctor.Host {
	file := e.ConfigFile
	if file == "" && e.std.Exists(doctor.DefaultConfig) {
		file = doctor.DefaultConfig
	}
	host := config.DescribeHost(doctor.RunsIn(e.std.Getenv), e.Config.NodeName(), e.Config.Data, file, e.Config.Seal)
	host.SealSecret = e.std.Getenv("KMSD_POD_SEAL_SECRET")
	return host
}

// situation collects what the checks have found.
func (e *examination) situation() *situation {
	s := &situation{
		nodesGone: slices.Contains(e.Gone, "nodes"), allGone: slices.Contains(e.Gone, "all"), sealGone: slices.Contains(e.Gone, "seal"),
		state: e.state, findings: e.report.Findings, backupDir: e.backupDir, stray: e.stray,
		self: &member{Name: doctor.Here, host: e.host()},
	}
	if e.cluster.status != nil {
		s.addCluster(&e.cluster)
	} else if e.contact != "" {
		s.contact = doctor.Peer{Address: e.contact, Endpoint: e.guessEndpoint()}
	}
	for _, f := range e.report.Findings {
		if f.Node == "" {
			s.self.results = append(s.self.results, f.Result)
		}
	}
	return s
}

// guessEndpoint assumes that the member in contact has the same API port as this node.
func (e *examination) guessEndpoint() string {
	host, _, _ := net.SplitHostPort(e.contact) // it has been dialed
	_, port, _ := net.SplitHostPort(e.Config.API.Advertise)
	return "https://" + net.JoinHostPort(host, cmp.Or(port, "9400"))
}

func (s *situation) addCluster(c *clusterState) {
	s.state = stateRunning
	s.suspended = c.status.Suspended
	s.hasLeader = c.status.Quorum != nil || hasLeader(c.members)
	if hasLeader(c.members) {
		s.listed = c.members
	}
	for _, probe := range c.probes {
		m := &member{ID: probe.MemberID, Name: probe.Name, results: probe.Results}
		if facts := new(doctor.Facts); json.Unmarshal(probe.Facts, facts) == nil {
			m.facts = facts
			m.host = facts.Host
			s.hasLeader = s.hasLeader || facts.Leads
		}
		s.members = append(s.members, m)
		if m.ID == c.status.NodeID {
			s.self = m
		}
	}
	s.members = s.where(s.isMember)
	for _, m := range s.members {
		s.complete(m)
		isHealthy := s.hasLeader && slices.ContainsFunc(c.members, func(listed admin.Member) bool { return listed.MemberID == m.ID && listed.Healthy })
		if m.results == nil && (!isHealthy || c.status.Quorum == nil) {
			m.link = s.linkTo(m)
		}
	}
	s.dropAmbiguousNames()
}

// dropAmbiguousNames lets the address stand for a stopped member whose name a running one has too, as after its
// machine has joined again at another address.
func (s *situation) dropAmbiguousNames() {
	for _, m := range s.where(mayBeStopped) {
		if slices.ContainsFunc(s.where(answers), func(other *member) bool { return other.Name == m.Name }) {
			m.Name = ""
		}
	}
}

// isMember is false for a node whose removal is in the log of self, which probes it until a leader lets it apply that.
func (s *situation) isMember(m *member) bool {
	if answers(m) || !answers(s.self) {
		return true
	}
	return slices.ContainsFunc(s.self.facts.Members, func(p doctor.Peer) bool { return p.ID == m.ID })
}

// complete adds what any member knows about m.
func (s *situation) complete(m *member) {
	for _, other := range s.where(func(m *member) bool { return m.facts != nil }) {
		for _, p := range other.facts.Members {
			if p.ID == m.ID {
				m.Name = cmp.Or(m.Name, p.Name)
				m.Address = cmp.Or(m.Address, p.Address)
				m.Endpoint = cmp.Or(m.Endpoint, p.Endpoint)
				m.Voter = m.Voter || p.Voter
			}
		}
	}
	if m.facts == nil {
		m.host = doctor.Host{Runs: s.self.host.Runs, Name: m.Name}
	}
}

func (s *situation) linkTo(m *member) string {
	for _, r := range s.self.results {
		if r.Check == string(doctor.Ports) && r.Subject == m.ID {
			return r.Kind
		}
	}
	return ""
}
