//go:build slow

package migration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// oneRow limits the page's export to the row that moves first.
const oneRow = " where id = 7"

// TestTextColumnInOneCluster runs the recipe with the two variations that the page describes.
func TestTextColumnInOneCluster(t *testing.T) {
	o := newOperator(t)
	o.startPostgreSQL()
	o.env = append(o.env, "OLD="+o.kmsd.cluster.NewKey("alias/old"), "NEW="+o.kmsd.cluster.NewKey("alias/new"))
	omit := strings.NewReplacer("::bytea", "", "unhex", "", "hex", "", "--from-profile aws", "", oneRow, "")
	for _, db := range databases {
		const ciphertext = "$(printf hello | kmsd encrypt --raw --key old --context order=1 | base64)" // with line breaks
		o.query(db, "create table orders (id bigint, dek text); insert into orders values (1, '"+ciphertext+"')")
		section := omit.Replace(o.section("### " + db.name))
		o.write("apply.sql", manual.Block(t, section, "sql"))
		steps := manual.Steps(section)
		o.follow(steps...)
		o.run(steps[0].Command + omit.Replace(o.steps("### Check the table")[0].Command))
		o.wantOutput(db.client+" 'select dek from orders' | base64 -d | kmsd decrypt --raw --key new --context order=1", "hello")
	}
}

func TestCiphertextInsideAText(t *testing.T) {
	o := newOperator(t)
	o.startPostgreSQL()
	o.env = append(o.env, "OLD="+o.kmsd.cluster.NewKey("alias/old"), "NEW="+o.kmsd.cluster.NewKey("alias/new"))
	db := databases[0]
	const wrapped = "v1.$(printf hello | kmsd encrypt --raw --key old --context order=7 | base64 -w0).nonce"
	o.query(db, "create table orders (id bigint, dek text); insert into orders values (7, '"+wrapped+"')")
	section := strings.NewReplacer("--from-profile aws", "", "'ciphertext', dek", "'ciphertext', split_part(dek, '.', 2)").Replace(o.section("### " + db.name))
	load, _, _ := strings.Cut(manual.Block(t, section, "sql"), "update ")
	o.write("apply.sql", load+manual.Block(t, o.section("### Ciphertexts inside a text"), "sql"))
	o.follow(manual.Steps(section)...)
	const read = " 'select dek from orders' | cut -d. -f"
	o.wantOutput(db.client+read+"1,3", "v1.nonce\n")
	o.wantOutput(db.client+read+"2 | base64 -d | kmsd decrypt --raw --key new --context order=7", "hello")
}

func TestExportFailsIfRowsAreHidden(t *testing.T) {
	o := newOperator(t)
	o.startPostgreSQL()
	db := databases[0]
	o.query(db, "create table orders (id bigint, dek bytea); alter table orders enable row level security")
	o.query(db, "create role tenant login password 'test'; grant select on orders to tenant")
	o.wantFailure("export PGUSER=tenant\n"+o.steps("### " + db.name)[0].Command, "row-level security")
}

// A recipe has the page's commands for one database.
type recipe struct {
	database
	export, rewrap, check string
}

// rewrapRows follows the page's recipe, with every mishap that the page calls harmless.
func (s *shop) rewrapRows(db database) {
	s.write("apply.sql", manual.Block(s, s.section("### "+db.name), "sql"))
	steps := s.steps("### " + db.name)
	r := recipe{db, steps[0].Command, steps[1].Command, s.steps("### Check the table")[0].Command}
	s.moveOneRow(r)
	r.export = strings.Replace(r.export, oneRow, "", 1)

	s.run(r.export)
	s.applyHalfLines(r)
	s.killRewrap(r)
	s.wantTraffic("kill -9")
	s.run(r.export)
	s.wantFailure(r.check, " remaining, 0 failed") // it would succeed if none remained

	// The service rewrites an exported row, which the update must then leave alone.
	outdated := s.unmoved(db)[0]
	s.writeOrders(outdated, outdated)
	s.run(r.rewrap)
	s.wantTraffic("the rewrap")
	s.wantChecked(r)
}

// moveOneRow runs the page's commands as they are, which must leave all other rows alone.
func (s *shop) moveOneRow(r recipe) {
	before := s.unmoved(r.database)
	order := before[0]
	s.run(strings.Replace(r.export, oneRow, fmt.Sprint(" where id = ", order), 1) + r.rewrap)
	if !slices.Equal(s.unmoved(r.database), before[1:]) {
		s.Fatalf("the commands for %s have not moved exactly order %d", r.name, order)
	}
	_, err := s.rows(r.database)[order].read(s.to, "shop")
	check(s.T, err)
}

// unmoved lists the orders that are still the old side's, and that the running service does not rewrite.
func (s *shop) unmoved(db database) (orders []int64) {
	for order, r := range s.rows(db) {
		owner := s.kmsd
		if len(r.dek) == awsSize {
			owner = s.aws
		}
		if owner == s.from && order >= firstQuietOrder {
			orders = append(orders, order)
		}
	}
	slices.Sort(orders)
	return orders
}

// applyHalfLines gives the database what a command could leave that is killed in the middle of a write.
func (s *shop) applyHalfLines(r recipe) {
	order := s.unmoved(r.database)[0]
	before := s.rows(r.database)[order]
	rewrap, apply, _ := strings.Cut(r.rewrap, "<rows.jsonl |")
	line := strings.TrimSpace(s.run(fmt.Sprintf("grep %d rows.jsonl | %s", order, rewrap)))
	field := strings.Index(line, `"rewrapped"`)
	for _, length := range []int{1, field - 1, field + 100, len(line) - 2, len(line) - 1} {
		s.write("half", line[:length])
		s.wantFailure("cat half |"+apply, r.badJSON)
	}
	if string(s.rows(r.database)[order].dek) != string(before.dek) {
		s.Fatalf("half a line has changed a row in %s", r.name)
	}
}

// killRewrap kills the command when the database has some of its rows, and others are in flight.
func (s *shop) killRewrap(r recipe) {
	// The command is at most 256 rows ahead of its output, so a batch of 50 is applied before it stalls.
	stalled := &stall{target: "TrentService.Decrypt", limit: 400, passed: map[string]bool{}}
	if s.to == s.aws {
		stalled.target = "TrentService.Encrypt"
	}
	s.proxy.stall.Store(stalled)
	defer s.proxy.stall.Store(nil)

	before := len(s.unmoved(r.database))
	const recordPID = "kmsd() { echo $BASHPID >pid; exec kmsd \"$@\"; }\n"
	pipeline := realcluster.StartDaemon(s, s.command(recordPID+strings.Replace(r.rewrap, "-l 1000", "-l 50", 1)))
	s.await(pipeline, "the first batch", func() bool { return len(s.unmoved(r.database)) < before })
	s.run("kill -9 $(cat pid)")
	<-pipeline.Exited
	if left := len(s.unmoved(r.database)); pipeline.Err == nil || left == 0 {
		s.Fatalf("the killed pipeline has returned %v, and left %d rows", pipeline.Err, left)
	}
}

// wantChecked compares the result of --check with the table, which keeps growing.
func (s *shop) wantChecked(r recipe) {
	count := func() int64 { return s.number(s.query(r.database, "select count(dek) from orders")) }
	least := count()
	s.run(r.export)
	most := count()
	var got struct{ Done, Empty int64 }
	check(s.T, json.Unmarshal([]byte(s.run(r.check)), &got))
	if got.Empty != 1 || got.Done < least || got.Done > most {
		s.Fatalf("--check counts %+v in %s, want %d to %d done, and one empty", got, r.name, least, most)
	}
}

// A stall keeps a rewrap from finishing: AWS answers one operation for only a limited number of orders.
type stall struct {
	target string
	limit  int

	mu     sync.Mutex
	passed map[string]bool // guarded by mu
}

// wait blocks a call beyond the limit until its caller has gone.
func (s *stall) wait(r *http.Request, order string) {
	if r.Header.Get("X-Amz-Target") == s.target && !s.admit(order) {
		<-r.Context().Done()
	}
}

func (s *stall) admit(order string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.passed) < s.limit {
		s.passed[order] = true
	}
	return s.passed[order]
}
