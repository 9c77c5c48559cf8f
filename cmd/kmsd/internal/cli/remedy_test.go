package cli

import (
	"strings"
	"testing"
)

func TestWithTarget(t *testing.T) {
	t.Parallel()
	std := &Streams{Target: " --profile test"}
	for _, line := range []string{ // § is where the target belongs
		"To undo it: kmsd secret rollback db --to 1§",
		"To undo it: kmsd secret rollback db --to 1.§",
		"To undo it: kmsd secret rollback --to 1§ -- -db",
		"To undo it: kmsd secret rollback --to 1§ -- --profile",
		"To undo it: kmsd secret rollback --to 1§ -- --",
		"To undo it: kmsd secret rollback db --to 'a -- b --endpoint c'§",
		`To undo it: kmsd secret rollback --to 'a'\\' --profile -- '§ -- -db`,
		`To undo it: kmsd secret rollback --to 'it'\''s --profile -- '§ -- -db`,
		"If it's the team's, run: kmsd team show§ -- -ops",
		"If that's so, run: kmsd team show§ -- '-a b'",
		"To see why: kmsd explain bob Decrypt --endpoint https://kms1",
		"To see why: kmsd explain --profile prod -- bob Decrypt -k",
		"To sign in: kmsd login URL",
	} {
		want := strings.Replace(line, "§", std.Target, 1)
		if got := std.WithTarget(strings.Replace(line, "§", "", 1)); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestWithTargetKeepsTheRegion(t *testing.T) {
	t.Parallel()
	std := &Streams{Region: "eu-west-1"}
	for _, line := range []string{ // § is where the Region belongs
		"To end it: kmsd secret rotate --off§ -- -db",
		"To undo it: kmsd key enable shop§",
		"To allow it: kmsd app update web --write-secrets db --region ap-south-1",
		"To repair it: kmsd key reset-policy shop",
		"To see why: kmsd audit search --secret db",
	} {
		want := strings.Replace(line, "§", " --region eu-west-1", 1)
		if got := std.WithTarget(strings.Replace(line, "§", "", 1)); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
