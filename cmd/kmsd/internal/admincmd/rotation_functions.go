package admincmd

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/wire/admin"
)

// noFunctions is the value of the setting rotation.functions that removes all functions.
const noFunctions = "none"

// setFunctions reads a file of rotation functions, which is a YAML mapping keyed by ARN.
func setFunctions(in *admin.SetConfigRequest, path string) error {
	in.RotationFunctions = []admin.RotationFunction{}
	if path == noFunctions {
		return nil
	}
	tree, err := config.ReadYAML(path)
	if err != nil {
		return fmt.Errorf("must be none or a file of functions: %w", err)
	}
	if len(tree) == 0 {
		return fmt.Errorf("%s defines no function", path)
	}
	for _, arn := range slices.Sorted(maps.Keys(tree)) {
		function, err := functionOf(tree[arn], filepath.Dir(path))
		if err != nil {
			return fmt.Errorf("%s: %s: %w", path, arn, err)
		}
		function.ARN = arn
		in.RotationFunctions = append(in.RotationFunctions, function)
	}
	return nil
}

var errFunction = errors.New("a function requires url, accounts (a list of IDs in quotes) and key-file, and may have roots (a file)")

// functionOf converts one function of the file. Relative paths are resolved against dir.
func functionOf(value any, dir string) (f admin.RotationFunction, err error) {
	members, _ := value.(map[string]any)
	for name, member := range members {
		text, _ := member.(string)
		switch {
		case name == "url":
			f.URL = text
		case name == "accounts":
			f.Accounts, err = accountsOf(member)
		case name == "key-file" && text != "":
			f.Key, err = readFunctionKey(resolvePath(dir, text))
		case name == "roots" && text != "":
			f.Roots, err = readRouteRoots(resolvePath(dir, text))
		default:
			err = errFunction
		}
		if err != nil {
			return f, err
		}
	}
	if f.URL == "" || len(f.Accounts) == 0 || f.Key == "" {
		return f, errFunction
	}
	return f, nil
}

// accountsOf converts a list of account IDs. It accepts a number only if it has all twelve digits,
// because YAML reads one with a leading zero as octal.
func accountsOf(value any) (accounts []string, err error) {
	list, _ := value.([]any)
	for _, item := range list {
		id := fmt.Sprint(item)
		if _, quoted := item.(string); !quoted && len(id) != 12 {
			return nil, errFunction
		}
		accounts = append(accounts, id)
	}
	return accounts, nil
}

func resolvePath(dir, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}

func readFunctionKey(path string) (string, error) {
	text, err := readRouteRoots(path) // decodes a text file of limited size
	return strings.TrimSpace(text), err
}

func functionARNs(functions []admin.RotationFunction) (arns []string) {
	for _, f := range functions {
		arns = append(arns, f.ARN)
	}
	return arns
}
