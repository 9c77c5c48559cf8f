package cli

import (
	"cmp"
	"strings"
	"testing"
)

func TestTablesFitTheTerminal(t *testing.T) {
	t.Parallel()
	const id = "1234abcd-12ab-34cd-56ef-1234567890ab"
	for name, c := range map[string]struct {
		rows table
		want string
	}{
		"narrow":       {table{{"A", "B"}, {"鍵", "-"}, {}, {"  x", "y", "z"}}, "A   B\n鍵  -\n\n  x  y  z\n"},
		"empty column": {table{{"A", "UNUSED", "ID"}, {"a", "-", id}}, "A  ID\na  " + id + "\n"},
		"wrapped": {
			table{{"NAME", "USERS", "N"}, {"shop", "alexandra, bartholomew, christopher", "3"}},
			"NAME  USERS                            N\nshop  alexandra, bartholomew,          3\n        christopher\n",
		},
		"stacked": {table{{"N", "ID"}, {"shop", id}, {"pay", "x"}}, "N   shop\nID  " + id + "\n\nN   pay\nID  x\n"},
		"long ID": {table{{"Label", id + id}, {"B", "b"}}, "Label\n  " + id + id + "\nB      b\n"},
		"command": {
			table{{"Fix", "To end that, please run kmsd key disable 'a, b' --yes. Then wait."}},
			"Fix  To end that, please run\n       kmsd key disable 'a, b' --yes.\n       Then wait.\n",
		},
		"hostile": {table{{"a\nb", "c  d\x1b"}}, `a\nb  c \x20d\x1b` + "\n"},
	} {
		var out strings.Builder
		if err := printTable(&out, 40, c.rows); err != nil || out.String() != c.want {
			t.Errorf("%s: got %v and\n%s\nwant\n%s", name, err, &out, c.want)
		}
	}
}

func TestNamesCoverOneAccountAndRegion(t *testing.T) {
	t.Parallel()
	const id = "1234abcd-12ab-34cd-56ef-1234567890ab"
	const key = "arn:aws:kms:eu-west-1:111122223333:key/" + id
	names := Names{Account: "111122223333", Region: "eu-west-1", Aliases: map[string]string{key: "alias/shop"}}
	for text, want := range map[string]string{
		key: "shop", id: "shop", "alias/a, alias/b": "a, b", "alias/" + id: "",
		"arn:aws:kms:eu-west-2:111122223333:key/" + id:     "",
		"arn:aws:iam::999922223333:root":                   "",
		"arn:aws:iam::111122223333:root":                   "root",
		"arn:aws:iam::111122223333:role/kmsd-app/shop":     "app shop",
		"arn:aws:iam::111122223333:role/kmsd-team/team-a":  "team a",
		"arn:aws:iam::111122223333:role/team-a":            "role team-a",
		"arn:aws:iam::111122223333:user/kmsd-app/shop,/b":  "user b",
		"arn:aws:iam::aws:policy/KmsdAuditor":              "KmsdAuditor",
		"arn:aws:ssm:eu-west-1:111122223333:parameter/a/*": "/a/",
	} {
		rows := [][]string{{text}}
		names.Replace(rows, 0)
		if rows[0][0] != cmp.Or(want, text) {
			t.Errorf("%s: got %s", text, rows[0][0])
		}
	}
}

func TestLongRowContinuesOnOneLine(t *testing.T) {
	t.Parallel()
	got := FormatRow([]string{"a", "a-very-long-caller", "ok", "shop"}, []int{2, 8, 4, 0}, 22)
	if want := "a   a-very-long-caller\n  ok  shop\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestWrapDoesNotBreakInsideQuotes(t *testing.T) {
	const command = `kmsd secret rollback db --to 'it'\''s. echo no'`
	if lines := Wrap("To undo it, run "+command, 20); !strings.HasSuffix(lines[len(lines)-1], command) {
		t.Errorf("got %q", lines)
	}
}
