package doctorcmd

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// An event changes a situation. Each begins with three healthy nodes, seen from the leader n1.
type event func(*situation)

func after(runs string, events []event) *situation {
	s := &situation{state: stateRunning, hasLeader: true}
	for _, name := range []string{"n1", "n2", "n3"} {
		s.members = append(s.members, &member{
			ID: name, Name: name, Endpoint: "https://" + name, Voter: true,
			host:  doctor.Host{Runs: runs, Name: name, Data: "/data", Config: "/" + name + ".yaml", SealFile: "/seal.key"},
			facts: &doctor.Facts{Leads: name == "n1", History: []fsm.Position{{Mark: 1, Index: 10}}},
		})
	}
	s.self = s.members[0]
	for _, happen := range events {
		happen(s)
	}
	return s
}

func leaderless(s *situation) {
	s.hasLeader = false
	s.self.facts.Leads = false
	finds("n1", doctor.Cluster.Fail("no leader", nil, fixQuorum))(s)
}

func nodesGone(s *situation)   { s.nodesGone = true }
func allGone(s *situation)     { s.allGone = true }
func sealGone(s *situation)    { s.sealGone = true }
func hasBackups(s *situation)  { s.backupDir = "/backups" }
func hasContact(s *situation)  { s.contact = doctor.Peer{Address: "n2:9500", Endpoint: "https://n2"} }
func justStarted(s *situation) { s.self.facts.Starting = true }

func idle(state nodeState) event {
	return func(s *situation) { s.state, s.members, s.hasLeader = state, nil, false }
}

func link(kind string, names ...string) event {
	return func(s *situation) {
		for _, name := range names {
			s.member(name).facts = nil
			s.member(name).link = kind
		}
	}
}

func silent(names ...string) event { return link(doctor.KindUnreachable, names...) }

func replaced(names ...string) event { return link(doctor.KindReplaced, names...) }

func advertises(name, address string) event {
	return func(s *situation) { s.member(name).Address = address }
}

func n2IsCalledN3(s *situation) {
	s.member("n2").Name = "n3"
	s.dropAmbiguousNames()
}

func lists(members ...admin.Member) event {
	return func(s *situation) { s.listed = append(s.listed, members...) }
}

func finds(name string, r doctor.Result) event {
	return func(s *situation) {
		m := s.member(name)
		m.results = append(m.results, r)
		s.findings = append(s.findings, Finding{Node: name, Result: r})
	}
}

func warns(name string, kind *doctor.Kind, subject string) event {
	return finds(name, doctor.FromStatus(kind.About(subject, "any words")))
}

func lost(name string, term, index uint64) event {
	return func(s *situation) {
		s.member(name).facts.LostState = true
		s.member(name).facts.LostLog = [2]uint64{term, index}
	}
}

// continues adds a stretch to a member's history.
func continues(name string, mark, index uint64) event {
	return func(s *situation) {
		facts := s.member(name).facts
		facts.History = append([]fsm.Position{{Mark: mark, Index: index}}, facts.History...)
	}
}

func isPaused(s *situation) {
	s.suspended = &admin.Suspended{
		Overdue:       []admin.Overdue{{Event: "DeleteKey", Key: "arn:key"}},
		OverdueValues: []admin.OverdueValue{{Action: "DeleteSecret", ARN: "arn:secret"}},
	}
}

var (
	sealFails  = warns("n1", doctor.WarnSealFails, "")
	n3Forked   = warns("n1", doctor.WarnForkedMember, "n3")
	newBackup  = warns("n2", doctor.WarnBackupAhead, "/backups/new")
	noCPU      = finds("n1", doctor.Labeled(doctor.Node.Warn("starved", nil, "top"), doctor.KindStarved, ""))
	wrongMTU   = finds("n1", doctor.Ports.Fail("the handshake times out", nil, "ping"))
	firewall   = finds("n1", doctor.Blocked(unreachable("n2")))
	twoOfThree = []admin.Member{{Role: admin.RoleLeader}, {Role: admin.RoleVoter}}
	fullDisk   = finds("n1", doctor.DiskSpace.Fail("the disk is full", nil, "du"))
)

// stepCases has the step that each situation must get, and a pattern for its text.
var stepCases = map[string]struct {
	events   []event
	id, text string
}{
	"healthy":        {nil, "", ""},
	"only a warning": {[]event{warns("n1", doctor.WarnBackupNeeded, "")}, "", ""},
	"nobody is gone": {[]event{nodesGone, sealGone}, "", ""},

	"a seal fails":              {[]event{sealFails, n3Forked, nodesGone}, "restore-seal", "Do not restart.*config check"},
	"a running node's seal":     {[]event{sealFails, sealGone}, "replace-seal", "n1: +sudo kmsd seal change --to file:/seal.key --config /n1.yaml"},
	"a stopped node's seal":     {[]event{sealFails, sealGone, idle(stateStopped), hasBackups}, "replace-seal", "--from-backup /backups"},
	"a new machine":             {[]event{idle(stateEmpty)}, "", ""},
	"no node, but backups":      {[]event{idle(stateEmpty), hasBackups}, "join", "setup --join"},
	"only some nodes are gone":  {[]event{idle(stateEmpty), hasBackups, nodesGone}, "join", "--gone all"},
	"all nodes are gone":        {[]event{idle(stateEmpty), hasBackups, allGone}, "restore-cluster", "keys.First switch the lost nodes off.*compromise or in a drill, omit --keep-api-ca.*role session.*--init --keep-api-ca --from-backup /backups"},
	"a replaced disk":           {[]event{idle(stateEmptied)}, "join", "kmsd members lists.*setup --join"},
	"gone, but one answers":     {[]event{idle(stateEmpty), hasBackups, allGone, hasContact}, "join", "--join n2:9500"},
	"a stopped node":            {[]event{idle(stateStopped), nodesGone}, "start", "systemctl start"},
	"a node that cannot start":  {[]event{fullDisk, idle(stateStopped)}, "fix", "the disk is full"},
	"an outdated node":          {[]event{idle(stateOutdated), hasContact, nodesGone}, "compare", "compare /data --endpoint https://n2"},
	"an outdated sole survivor": {[]event{idle(stateOutdated), allGone}, "recover", "CA was rotated.*kmsd recover --take-over"},
	"a removed node, all gone":  {[]event{idle(stateRemoved), allGone}, "restore-elsewhere", "Do not wipe.*doctor --gone all.*compare /data"},
	"a removed node is alone":   {[]event{idle(stateRemoved)}, "compare", "add --gone all"},
	"removed, but one answers":  {[]event{idle(stateRemoved), allGone, hasContact}, "compare", "--endpoint https://n2"},
	"a removed node":            {[]event{idle(stateRemoved), hasContact}, "compare", "compare /data"},

	"an election":    {[]event{leaderless, nodesGone}, "wait", ""},
	"a starved CPU":  {[]event{leaderless, noCPU, silent("n2"), finds("n1", doctor.DiskSync.Fail("slow", nil, "df"))}, "free-cpu", "top"},
	"two are silent": {[]event{leaderless, silent("n2", "n3")}, "start", "on n2:.*on n3:"},
	"two are gone":   {[]event{leaderless, silent("n2", "n3"), nodesGone}, "recover", "leader.First switch the lost nodes off.*compromise or in a drill, omit --take-over.*stop kmsd && +sudo kmsd recover --take-over --config /n1.yaml"},
	"a second recovery": {[]event{leaderless, silent("n2", "n3"), nodesGone, warns("n1", doctor.WarnKeptCopy, "/data/before-recovery")},
		"recover", "has the seal.*mv /data/before-recovery /data-before-n1 &&.*recover --take-over"},
	"one is replaced, one is silent": {[]event{leaderless, replaced("n2"), silent("n3")}, "start", "address of n2.*Next, on n3: [^:]*data of n2 and n3"},
	"two are replaced":               {[]event{leaderless, replaced("n2", "n3")}, "examine", "--gone nodes"},
	"one is replaced, one is gone":   {[]event{leaderless, replaced("n2"), silent("n3"), nodesGone}, "recover", "recover --take-over"},
	"no leader, and a wrong MTU":     {[]event{leaderless, link("", "n2", "n3"), wrongMTU}, "fix", "ping"},
	"no leader, and a firewall":      {[]event{leaderless, link(doctor.KindBlocked, "n2", "n3"), firewall, nodesGone}, "fix", "ufw allow"},
	"one is gone, two can elect":     {[]event{leaderless, silent("n3"), nodesGone}, "wait", ""},
	"a survivor's disk is unknown":   {[]event{leaderless, lost("n1", 1, 10), link("", "n2"), silent("n3"), nodesGone}, "examine", "on n2:"},
	"one has lost state":             {[]event{leaderless, lost("n1", 1, 10)}, "wait", ""},
	"two have lost state":            {[]event{leaderless, lost("n2", 2, 5), lost("n3", 1, 10)}, "trust-disk", "--trust-disk --config /n2.yaml"},
	"lost state, one is silent":      {[]event{leaderless, lost("n1", 1, 10), silent("n3")}, "start", "on n3:"},
	"the other survivor is newer": {[]event{leaderless, lost("n1", 1, 10), continues("n2", 2, 20), silent("n3"), nodesGone},
		"recover", "leader.First switch.*n2 is the newest.*recover --take-over --config /n2.yaml.*on n1: .*backup compare"},
	"a higher index is not newer": {[]event{leaderless, lost("n1", 1, 90), continues("n1", 3, 90), continues("n2", 2, 20), silent("n3"), nodesGone},
		"recover", "No node's history is known to contain.*recover --take-over --config /n2.yaml.*on n1: .*backup compare"},
	"a backup is ahead of the survivor": {[]event{leaderless, silent("n2", "n3"), nodesGone, func(s *situation) { s.self.facts.BackupAhead = "/backups/new" }},
		"recover", "/backups/new has writes that n1 lacks"},
	"the others refuse this node": {[]event{leaderless, link(doctor.KindRefused, "n2", "n3"), nodesGone}, "compare", "not known which side.*--endpoint https://n2"},
	"refused just after a start":  {[]event{leaderless, link(doctor.KindRefused, "n2", "n3"), justStarted}, "wait", ""},

	"a fork":                     {[]event{n3Forked, newBackup, isPaused}, "compare", "on n3: .*compare /data --endpoint https://n1 --config /n3.yaml"},
	"a forked member is silent":  {[]event{n3Forked, silent("n3")}, "examine", "Do not wipe n3"},
	"a stranger is ahead":        {[]event{warns("n1", doctor.WarnForkedMember, "n9")}, "examine", "Do not wipe n9.*ends when that node stops.*on n9:"},
	"a forked member is gone":    {[]event{n3Forked, silent("n3"), nodesGone}, "remove", "remove-peer n3"},
	"a refusing member is ahead": {[]event{n3Forked, link(doctor.KindRefused, "n3"), nodesGone}, "examine", "on n3:"},
	"a backup is ahead":          {[]event{newBackup, isPaused}, "compare", "on n2: .*compare /backups/new"},
	"a kept copy is ahead":       {[]event{warns("n2", doctor.WarnCopyAhead, "/data/old")}, "compare", "compare /data/old"},
	"dropped entries":            {[]event{warns("n1", doctor.WarnDroppedWrites, "/data/old")}, "", ""},
	"a backup of those":          {[]event{warns("n1", doctor.WarnDroppedWrites, "/data/old"), warns("n2", doctor.WarnEarlierBackup, "/backups/old")}, "set-aside", "mv /backups/old"},
	"a later fork":               {[]event{warns("n1", doctor.WarnDroppedWrites, "/data/old"), newBackup}, "compare", "compare /backups/new"},
	"a former member is back":    {[]event{warns("n1", doctor.WarnTwoClusters, "old")}, "examine", "on old:"},
	"a member was recovered":     {[]event{leaderless, silent("n2", "n3"), nodesGone, warns("n1", doctor.WarnSucceeded, "n2")}, "compare", "--endpoint https://n2"},

	"a member is silent":          {[]event{silent("n3")}, "start", "on n3:"},
	"a member is replaced":        {[]event{replaced("n3")}, "remove", "on n1: +sudo kmsd remove-peer n3 --config /n1.yaml"},
	"a forked member is replaced": {[]event{n3Forked, replaced("n3")}, "remove", "writes that the cluster lacks.*remove-peer n3"},
	"a copied address":            {[]event{advertises("n1", "n2:9500"), advertises("n2", "n2:9500"), firewall}, "fix", "Correct cluster.advertise.*sudoedit /n1.yaml"},
	"a name is used again":        {[]event{silent("n3"), advertises("n3", "old:9500"), n2IsCalledN3}, "start", "on old:9500:"},
	"one voter":                   {[]event{lists(admin.Member{Role: admin.RoleLeader})}, "", ""},
	"two voters":                  {[]event{lists(twoOfThree...), advertises("n1", "n1:9500")}, "add-node", "on n1: .*token create.*on the new machine: +sudo kmsd setup --join n1:9500 --token - ($|[^-])"},
	"two voters and a non-voter":  {[]event{lists(twoOfThree...), lists(admin.Member{NonVoter: true})}, "add-node", ""},
	"two voters and a candidate":  {[]event{lists(twoOfThree...), lists(admin.Member{Name: "n4"})}, "wait", "n4 becomes the third"},
	"three voters":                {[]event{lists(twoOfThree...), lists(admin.Member{Role: admin.RoleVoter})}, "", ""},
	"an unmounted volume":         {[]event{idle(stateUnknown), finds("n1", dataDirFailure("not mounted", nil, "mount")), fullDisk}, "fix", "not mounted"},
	"another failure":             {[]event{finds("n1", doctor.Node.Fail("not ready", nil, doctor.ShowLog)), fullDisk, isPaused}, "fix", "the disk is full.* du"},
	"paused":                      {[]event{isPaused}, "resume", "DeleteKey arn:key.*DeleteSecret arn:secret.*kmsd resume"},
}

func describeStep(step *Step) (id, text string) {
	if step == nil {
		return "", ""
	}
	var actions strings.Builder
	_ = doctor.PrintActions(&actions, step.Actions...)
	return step.ID, step.Cause + strings.Join(step.Notes, " ") + strings.ReplaceAll(actions.String(), "\n", " ") + step.Then
}

func TestNextStep(t *testing.T) {
	t.Parallel()
	for name, c := range stepCases {
		id, text := describeStep(nextStep(after(doctor.InService, c.events)))
		if id != c.id || !regexp.MustCompile(c.text).MatchString(text) {
			t.Errorf("%s: got %q, want %q with %q:\n%s", name, id, c.id, c.text, text)
		}
	}
}

func TestNoStepExceedsTheLimits(t *testing.T) {
	t.Parallel()
	for name, c := range stepCases {
		for _, runs := range []string{doctor.InService, doctor.InPod} {
			s := after(runs, c.events)
			forbidden := `--yes|--force|-delete|rm -r|kmsd restore`
			if !s.nodesGone && !s.allGone {
				forbidden += `|--init|recover (--take-over )?--config|kubernetes restore`
			}
			if !s.sealGone {
				forbidden += `|seal change|--reseal`
			}
			if runs == doctor.InPod {
				forbidden += `|systemctl|journalctl|sudo`
			}
			if _, text := describeStep(nextStep(s)); regexp.MustCompile(forbidden).MatchString(text) {
				t.Errorf("%s, in %q: %s", name, runs, text)
			}
		}
	}
}

func TestPodsKeepTheirClients(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{"two are gone": "kubernetes recover --take-over", "all nodes are gone": "kubernetes restore --keep-api-ca"} {
		step := nextStep(after(doctor.InPod, stepCases[name].events))
		if _, text := describeStep(step); step.Notes[0] != switchOffNote || !strings.Contains(text, want) {
			t.Errorf("%s: want %q in:\n%s", name, want, text)
		}
	}
}

func TestOnlySymptomsAreFolded(t *testing.T) {
	t.Parallel()
	s := after(doctor.InService, []event{leaderless, fullDisk, wrongMTU, firewall, silent("n2", "n3")})
	r := Report{Findings: s.findings}
	r.conclude(s)
	if !r.Findings[0].Symptom || slices.ContainsFunc(r.Findings[1:], func(f Finding) bool { return f.Symptom }) {
		t.Errorf("got %+v", r.Findings)
	}
}
