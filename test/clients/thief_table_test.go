package clients_test

import (
	"cmp"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/server/operations"
	"github.com/kmsd/kmsd/wire/admin"
)

// A theftRow is a line of testdata/thief.txt, which describes the format.
type theftRow struct {
	kind, service, operation, region string
	method, path, body               string
	// options are by name. The names that the format does not define are variables.
	options map[string]string
	// group numbers the rows that must stay in order.
	group int
}

func (r theftRow) String() string { return r.service + ":" + r.operation + " " + r.path + r.body }

func (r theftRow) isCustody() bool {
	_, ok := r.options["custody"]
	return ok
}

// readTheftRows returns the rows of the given kinds.
func readTheftRows(kinds ...string) (rows []theftRow) {
	group := 0
	for line := range strings.Lines(string(valueOf(os.ReadFile(filepath.Join("testdata", "thief.txt"))))) {
		if line == "\n" || line[0] == '#' {
			continue
		}
		if line[0] != ' ' {
			group++
		}
		if r := parseTheftRow(line, group); slices.Contains(kinds, r.kind) {
			rows = append(rows, r)
		}
	}
	return rows
}

func parseTheftRow(line string, group int) theftRow {
	cells := strings.Split(line+"||", "|")
	words := append(strings.Fields(cells[0]), "POST", "/")
	r := theftRow{kind: words[0], method: words[2], path: words[3], body: strings.TrimSpace(cells[1]), options: map[string]string{}, group: group}
	name, region, _ := strings.Cut(words[1], "@")
	if !strings.Contains(name, ":") {
		name = admin.ServiceName + ":" + name
	}
	r.service, r.operation, _ = strings.Cut(name, ":")
	r.region = cmp.Or(region, "us-east-1")
	for option := range strings.FieldsSeq(cells[2]) {
		name, value, _ := strings.Cut(option, "=")
		r.options[name] = value
	}
	return r
}

// shuffleGroups returns the rows in a random order that keeps the order within each group.
func shuffleGroups(random *rand.Rand, rows []theftRow) (shuffled []theftRow) {
	groups := map[int][]theftRow{}
	for _, r := range rows {
		groups[r.group] = append(groups[r.group], r)
	}
	for _, i := range random.Perm(len(rows)) {
		group := rows[i].group
		shuffled = append(shuffled, groups[group][0])
		groups[group] = groups[group][1:]
	}
	return shuffled
}

// deletingOperation matches the names of the operations that take something away.
var deletingOperation = regexp.MustCompile(`^(Delete|Destroy|Detach|Deactivate|Dis|Remove|Reset|Retire|Revoke|Stop|Un)[a-z]*([A-Z]|$)|^Schedule`)

func TestThiefMakesEveryAdminAndDeletingCall(t *testing.T) {
	t.Parallel()
	rows := readTheftRows("call", "last")
	for _, op := range operations.Config(operations.Backends{}).Operations {
		isDeleting := deletingOperation.MatchString(op.Name) && op.Name != "DiscoverVersions"
		if op.Service != admin.ServiceName && !isDeleting {
			continue
		}
		i := slices.IndexFunc(rows, func(r theftRow) bool { return r.service == op.Service && r.operation == op.Name })
		if i < 0 {
			t.Errorf("testdata/thief.txt has no call of %s:%s", op.Service, op.Name)
		}
	}
}

func valueOf[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
