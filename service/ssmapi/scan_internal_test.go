package ssmapi

import (
	"fmt"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/sweep"
	wire "github.com/kmsd/kmsd/wire/ssm"
)

const testAccount, testRegion = "111122223333", "us-east-1"

// viewWith returns a state with n subtrees below /app, which sort before its three own parameters.
func viewWith(t *testing.T, n int) *fsm.View {
	all := []fsm.Args{fsm.Genesis{
		ClusterID: "5d0b6ad2-6d5c-4c57-9b3e-7b8a4f0d0001", ClusterVersion: fsm.VersionSecretStorage, OperatorAccount: testAccount,
		Accounts: []fsm.Account{{ID: testAccount, Status: fsm.StatusActive}},
		Keyring:  []fsm.KeyringTerm{{Term: 1, Wrapped: []byte("wrapped")}},
	}}
	for i := range n + 3 {
		id := fsm.ParameterID{Account: testAccount, Region: testRegion, Path: fmt.Sprintf("app/sub%06d/p", i)}
		if i >= n {
			id.Path = fmt.Sprint("app/z", i-n)
		}
		all = append(all, fsm.PutParameter{Name: "/" + id.Path, Version: fsm.ParameterVersion{ParameterID: id, Number: 1, Type: typeString, Advanced: i < n}})
	}
	machine, indexes, commands := fsm.New(), make([]uint64, len(all)), make([]fsm.Command, len(all))
	for i, args := range all {
		var err error
		if commands[i], err = fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{}, args); err != nil {
			t.Fatal(err)
		}
		indexes[i] = uint64(i + 1)
	}
	for _, result := range machine.ApplyBatch(indexes, commands) {
		if result.Err != nil || result.Fatal != nil {
			t.Fatal(result.Err, result.Fatal)
		}
	}
	return machine.View()
}

func TestPageVisitsDoNotGrow(t *testing.T) {
	t.Parallel()
	filters := func(key, option, value string) []filter {
		parsed, err := parseFilters([]wire.ParameterStringFilter{{Key: key, Option: &option, Values: []string{value}}}, describeFilters)
		if err != nil {
			t.Fatal(err)
		}
		return parsed
	}
	recursive := filters("Path", "Recursive", "/app")
	for _, n := range []int{100, sweep.Size(2000, 100_000)} {
		view := viewWith(t, n)
		for _, test := range []struct {
			filters []filter
			visits  int
		}{
			{recursive, 10},
			{filters("Path", "OneLevel", "/app"), 3},
			{filters("Path", "OneLevel", "/"), 0},
			{filters("Path", "Recursive", "/app/sub000099"), 1},
			{filters("Name", "Equals", "/app/z1"), 1},
			{filters("Name", "BeginsWith", "/app/z"), 3},
			{append(filters("Type", "Equals", "StringList"), recursive...), 100},
		} {
			visits := 0
			page := scan{view: view, account: testAccount, region: testRegion, ranges: narrowest(test.filters), maxTaken: maxPathPage, maxVisits: maxPathVisits}
			_, err := page.run(nil, func(p *fsm.Parameter) (verdict, error) {
				visits++
				if _, ok := filteredVersion(view, p, test.filters); ok {
					return taken, nil
				}
				return skipped, nil
			})
			if err != nil || visits != test.visits {
				t.Errorf("%v among %d parameters: %d visits, want %d; error %v", test.filters, n, visits, test.visits, err)
			}
		}
	}
}
