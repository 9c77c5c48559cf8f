package commands

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// linuxFlags are the flags of kmsd run that the client lacks.
var linuxFlags = []string{"--file", "--file-dir", "--watch", "--stop-timeout"}

// commandsIn returns the commands that an overview lists.
func commandsIn(overview string) (names []string) {
	for _, list := range regexp.MustCompile(`(?m)^  (\S+, )*\S+`).FindAllString(overview, -1) {
		names = append(names, strings.Split(list[2:], ", ")...)
	}
	return names
}

// needsLinux reports whether a word is a command that clientTree lacks.
func needsLinux(word string) bool {
	return !slices.Contains(commandsIn(clientOverview), word) && slices.Contains(commandsIn(overview), word)
}

// refuseOutsideClient refuses a command that clientTree lacks, its help, and linuxFlags.
func refuseOutsideClient(args []string) error {
	start := slices.IndexFunc(args, func(word string) bool { return word != helpWord && !strings.HasPrefix(word, "-") })
	if start < 0 {
		return nil
	}
	command := args[start]
	if needsLinux(command) {
		return fmt.Errorf("kmsd %s needs Linux or WSL", command)
	}
	for _, word := range args[start:] {
		if command != "run" || word == "--" {
			break
		}
		if flag, _, _ := strings.Cut(word, "="); slices.Contains(linuxFlags, flag) {
			return fmt.Errorf("kmsd run %s needs Linux or WSL", flag)
		}
	}
	return nil
}

func hideLinuxFlags(k *kong.Kong) error {
	if run := childOf(k.Model.Node, "run"); run != nil {
		for _, flag := range run.Flags {
			flag.Hidden = flag.Hidden || slices.Contains(linuxFlags, "--"+flag.Name)
		}
	}
	return nil
}

// An adviceMarker adds a line to a message that suggests a command which clientTree lacks. Such advice comes from
// many packages, and from the cluster.
type adviceMarker struct{ w io.Writer }

func (m adviceMarker) Write(message []byte) (int, error) {
	n, err := m.w.Write(message)
	lacking := lackingIn(string(message))
	isQuestion := !strings.HasSuffix(string(message), "\n") // its answer follows in the same line
	if err == nil && lacking != "" && !isQuestion {
		_, err = fmt.Fprintf(m.w, "  kmsd %s needs Linux or WSL.\n", lacking)
	}
	return n, err
}

// lackingIn returns the first command or flag that a message suggests for this machine and the client lacks, or "".
func lackingIn(message string) string {
	for _, match := range regexp.MustCompile(`\bkmsd ([a-z0-9-]+)( [^.\n]*on a node)?`).FindAllStringSubmatch(message, -1) {
		isForNode := match[2] != ""
		if !isForNode && needsLinux(match[1]) {
			return match[1]
		}
	}
	if strings.HasPrefix(message, "kmsd: run: ") && strings.Contains(message, " --file") {
		return "run --file"
	}
	return ""
}
