package clients_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// The headings of the installation guide that tests of other pages run to get a cluster.
const (
	prepareHost    = "Prepare each host"
	initFirstNode  = "Initialize the first node"
	joinOtherNodes = "Join the other nodes"
	setUpAdmin     = "Set up the workstation"
	setUpBalancer  = "Set up the load balancer"
)

// block is a fenced code block whose info string is "sh" followed by the hosts on which it runs, in
// order. A block with the info string "text output" can follow it.
type block struct {
	section string // the heading above, unless that is a stepHeading
	line    int    // in the file
	hosts   []string
	script  string
	output  []string // lines that it must print
}

// checkOutput ignores the widths of columns. In the page's output, "…" stands for any text.
func (b block) checkOutput(t *testing.T, printed string) {
	t.Helper()
	for _, line := range b.output {
		words := strings.Fields(regexp.QuoteMeta(line))
		wantShown(t, printed, strings.ReplaceAll(strings.Join(words, " +"), "…", ".*"))
	}
}

// stepHeading matches the heading of a numbered step, which is part of its procedure's section.
var stepHeading = regexp.MustCompile(`^### \d+\. `)

// readBlocks returns the blocks of a page in their order.
func readBlocks(t *testing.T, page string) []block {
	t.Helper()
	var blocks []block
	var section string
	var open *block
	var fenced, isOutput bool
	for i, line := range strings.SplitAfter(manual.Read(t, page), "\n") {
		info, fence := strings.CutPrefix(strings.TrimSuffix(line, "\n"), "```")
		switch {
		case fence && fenced:
			if open != nil {
				blocks, open = append(blocks, *open), nil
			}
			fenced = false
		case fence:
			fenced = true
			isOutput = info == "text output"
			if words := strings.Fields(info); len(words) > 1 && words[0] == "sh" {
				open = &block{section: section, line: i + 1, hosts: words[1:]}
			}
		case open != nil:
			open.script += line
		case fenced && isOutput:
			last := &blocks[len(blocks)-1]
			last.output = append(last.output, line)
		case !fenced && strings.HasPrefix(line, "#") && !stepHeading.MatchString(line):
			section = strings.TrimSpace(strings.TrimLeft(line, "#"))
		}
	}
	if fenced {
		t.Fatalf("%s: the last fenced block has no end", page)
	}
	return blocks
}

// document is a document that a test carries out, section by section.
type document struct {
	path   string
	blocks []block
	done   []string // sections
}

func openDocument(t *testing.T, page string) *document {
	t.Helper()
	return &document{path: page, blocks: readBlocks(t, page)}
}

// run runs a section's commands on the site and returns their output. They run on the hosts that
// the section names, or on others if given.
func (d *document) run(t *testing.T, s *site, section string, others ...string) (shown string) {
	t.Helper()
	ran := 0
	for _, b := range d.blocks {
		if b.section != section {
			continue
		}
		hosts := b.hosts
		if len(others) > 0 {
			hosts = others
		}
		for _, name := range hosts {
			printed := s.run(t, name, fmt.Sprintf("%s:%d", d.path, b.line), b.script)
			b.checkOutput(t, printed)
			shown += printed
			ran++
		}
	}
	if ran == 0 {
		t.Fatalf("%s has no section %q that says what to do", d.path, section)
	}
	d.done = append(d.done, section)
	return shown
}

// finish fails the test when a section was left out.
func (d *document) finish(t *testing.T) {
	t.Helper()
	for _, b := range d.blocks {
		if !slices.Contains(d.done, b.section) {
			t.Errorf("%s:%d: the section %q was not carried out", d.path, b.line, b.section)
		}
	}
}
