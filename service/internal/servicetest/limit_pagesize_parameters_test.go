package servicetest_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func init() { worstCases = append(worstCases, worstParameters) }

func worstParameters(t *testing.T, s *testkit.Solo) []pagedList {
	const n = 50
	escaped := func(n int) string { return strings.Repeat("\x01", n) }
	var tags []fsm.Tag
	for i := range 50 {
		tags = append(tags, fsm.Tag{Key: fmt.Sprint(i, strings.Repeat("\u2028", 126)), Value: strings.Repeat("\u2028", 256)})
	}
	id := func(i int) fsm.ParameterID {
		return fsm.ParameterID{Account: testkit.Account, Region: testkit.Region, Path: fmt.Sprintf("%0966d", i)}
	}
	put := func(id fsm.ParameterID, number int) fsm.Args {
		return fsm.PutParameter{Name: id.Path, Tags: tags, Version: fsm.ParameterVersion{
			ParameterID: id, Number: int64(number), Type: "String", Value: []byte(escaped(8192)), Advanced: true,
			Description: escaped(1024), AllowedPattern: escaped(1024), CreatedBy: fmt.Sprint(number),
			Policies: []fsm.ParameterPolicy{{Text: escaped(4096)}},
		}}
	}
	s.ApplyAll(t, n, func(i int) fsm.Args { return put(id(i), 1) })
	s.ApplyAll(t, n-1, func(i int) fsm.Args { return put(id(0), i+2) })
	s.Apply(t, fsm.ShareParameter{ParameterID: id(0), PolicyID: "only", Policy: rootOnly})
	return []pagedList{
		{"ssm", "DescribeParameters", `{}`, `"Name":"`, n, true},
		{"ssm", "GetParametersByPath", `{"Path":"/"}`, `"Name":"`, n, true},
		{"ssm", "GetParameterHistory", `{"Name":"` + id(0).Path + `"}`, `"LastModifiedUser":"`, n, true},
		{"ssm", "ListTagsForResource", `{"ResourceType":"Parameter","ResourceId":"` + id(0).Path + `"}`, `"Key":"`, 50, false},
		{"ssm", "GetResourcePolicies", `{"ResourceArn":"` + id(0).ARN() + `"}`, `"PolicyId":"`, 1, false},
	}
}
