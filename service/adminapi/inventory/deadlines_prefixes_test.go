package inventory_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// summaries returns the name of each deadline, and what it stands for.
func summaries(out *admin.GetDeadlinesResponse, name func(admin.Deadline) string) (lines []string) {
	for _, d := range out.Deadlines {
		line := name(d)
		if g := d.Group; g != nil {
			line += fmt.Sprintf(" for %d under %s, naming %d", g.Count, g.Prefix, len(g.Urgent))
		}
		lines = append(lines, line)
	}
	return lines
}

func TestKeyDeletionsUnderOnePrefixTakeOnePlace(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	const customers = 120 // more than the list holds
	var names []string
	for i := range customers {
		names = append(names, fmt.Sprint("pay/tenants/", i))
	}
	for _, name := range append(names, "pay/orders", "legacy", "other") {
		s.Advance(time.Second)
		key := s.NewKey(t)
		s.NewAlias(t, "alias/"+name, key)
		s.NewBlob(t, key)
		s.Must(t, "ScheduleKeyDeletion", obj{"KeyId": key})
	}
	firstDue := keyDeadlines(t, s, testkit.Root).Deadlines[0].Due
	s.Do(t, testkit.Root, "Encrypt", obj{"KeyId": "alias/pay/tenants/77", "Plaintext": "AA=="})

	got := keyDeadlines(t, s, testkit.Root)
	wantSame(t, "the list", summaries(got, func(d admin.Deadline) string { return d.Alias }),
		[]string{"alias/pay/tenants/77 for 120 under pay/tenants/, naming 10", "alias/pay/orders", "alias/legacy", "alias/other"})
	wantSame(t, "the count", got.Counts[admin.DeadlineKeyDeletion], customers+3)
	wantSame(t, "the first date", got.Deadlines[0].Group.FirstDue, firstDue)

	reader := newUser(t, s, "reader", allow(`"kms:ListKeys","kms:DescribeKey","kms:Get*"`, everywhere))
	wantSame(t, "without kms:ListAliases", len(keyDeadlines(t, s, reader).Deadlines), 100)
}

func TestSecretDeletionsInOneFolderTakeOnePlace(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	for _, name := range []string{"tenants/a", "tenants/b", "shop/db"} {
		s.Advance(time.Second)
		s.Raw(t, testkit.Root, "secretsmanager", "CreateSecret", encode(t, obj{"Name": name, "SecretString": "x"}))
		for _, operation := range []string{"DeleteSecret", "GetSecretValue"} {
			s.Raw(t, testkit.Root, "secretsmanager", operation, encode(t, obj{"SecretId": name}))
		}
	}
	got := call[admin.GetDeadlinesResponse](t, s, testkit.Root, "GetSecretDeadlines", obj{})
	wantSame(t, "the list", summaries(got, func(d admin.Deadline) string { return d.Name }),
		[]string{"tenants/a for 2 under tenants/, naming 2", "shop/db"})
}
