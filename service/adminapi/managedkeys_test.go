package adminapi_test

import (
	"fmt"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestRotateManagedKeys(t *testing.T) {
	t.Parallel()
	s, regions := start(t), []string{testkit.Region}
	for c := 'a'; c < 'z'; c++ {
		regions = append(regions, fmt.Sprintf("eu-west%c-1", c))
	}
	s.Apply(t, fsm.SetConfig{Regions: new(fsm.NewRegions(regions))})
	for _, region := range regions {
		s.MustAs(t, testkit.Other.In(region), "DescribeKey", obj{"KeyId": "alias/aws/ssm"})
		s.MustAs(t, testkit.Other.In(region), "DescribeKey", obj{"KeyId": "alias/aws/secretsmanager"})
	}
	s.NewKeyOf(t, testkit.Other)
	s.Must(t, "DescribeKey", obj{"KeyId": "alias/aws/ssm"})

	const request = `{"accountId":"` + testkit.OtherAccount + `"`
	first := s.Admin(t, testkit.Root.As("first"), "RotateManagedKeys", request+`}`).Body
	wantSame(t, s.Admin(t, testkit.Root.As("first"), "RotateManagedKeys", request+`}`).Body, first)
	last := s.Admin(t, testkit.Root, "RotateManagedKeys", fmt.Sprintf(`%s,"marker":%q}`, request, first["nextMarker"]))
	wantSame(t, string(last.Raw), `{"rotated":2}`)
	for key := range s.Machine.Snapshot().EachKey() {
		want := 1
		if key.Account == testkit.OtherAccount && key.Manager == "AWS" {
			want = 2
		}
		if all, _ := s.Machine.View().Materials(key.ID, 0, 10); len(all) != want || all[want-1].ID != key.CurrentMaterial {
			t.Errorf("%s has %d materials, want %d with the last one current", key.ARN(), len(all), want)
		}
	}
}
