package main

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/test/sweep"
)

func TestEmptyFlagsDoNotCountAsAbsent(t *testing.T) {
	t.Parallel()
	required := map[string]string{"token create": "", "xks create": "a --key k", "xks set": "a --rate 1"}
	p := newMachine(t).process(io.Discard, io.Discard)
	for command, flags := range needsValue {
		if command == "leave" || command == "remove-peer" {
			continue // their entries are arguments: see TestEmptyTargetErasesNoNode
		}
		rest, ok := required[command]
		if !ok {
			rest = "a"
		}
		for flag := range strings.FieldsSeq(flags) {
			others := strings.ReplaceAll(rest, "--"+flag+" k", "")
			args := strings.Fields(command + " --" + flag + "= " + others)
			_, err := parseArguments(parserFor(args, p), args)
			if err == nil || !strings.Contains(err.Error(), "--"+flag) || strings.Contains(err.Error(), "unknown flag") {
				t.Errorf("%q: got %v", args, err)
			}
		}
		args := strings.Fields(command + " " + rest)
		if _, err := parseArguments(parserFor(args, p), args); err != nil {
			t.Errorf("%q: %v", args, err)
		}
	}
}

func TestOptionalFlagsMayBeEmpty(t *testing.T) {
	t.Parallel()
	p := newMachine(t).process(io.Discard, io.Discard)
	for _, line := range []string{"migrate vault a --key k --prefix=", "audit verify --after=", "key create a --usage="} {
		args := strings.Fields(line)
		if _, err := parseArguments(parserFor(args, p), args); err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestEmptyTargetErasesNoNode(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNamedCluster(t, 3)
		url := "https://" + c.balancer.nodes[2]
		for _, args := range [][]string{
			{"leave", ""}, {"leave", " "}, {"leave", "", "--endpoint", url}, {"remove-peer", ""},
			{"leave", "--endpoint", ""}, {"leave", "--endpoint", url, "--endpoint", ""}, {"leave", "--profile", ""},
		} {
			c.wantPrinted(c.nodes[2].ask(append(args, "--yes")...), cli.ExitUsage, "is empty")
		}
		c.wantMembers("n0", "n1", "n2")

		c.nodes[2].env["KMSD_ENDPOINT"] = ""
		c.wantPrinted(c.nodes[2].ask("leave", "--yes"), cli.ExitOK, "has left")
		c.wantMembers("n0", "n1")
	})
}

func TestEmptyTargetDeletesNoValue(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		for _, flag := range []string{"--endpoint", "--profile", "--region"} {
			s.line(0, flag, "parameter put /a "+flag+"=", "warning: "+flag+" is empty")
			s.line(2, "", "parameter delete /a --yes "+flag+"=", flag+" is empty")
			s.line(2, `{"Name":"/a"}`, "api DeleteParameter "+flag+"=", flag+" is empty")
			s.line(0, "", "parameter get /a "+flag+"=", "^"+flag+"$")
		}
	})
}
