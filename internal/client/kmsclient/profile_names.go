package kmsclient

import (
	"bufio"
	"os"
	"regexp"
	"slices"
	"strings"
)

// NamesWithEndpoint returns the sorted names of the profiles that set endpoint_url, as far as the config file is
// readable. Read parses the whole file for each profile, and people have hundreds for AWS. Names that kmsd login
// would not accept are left out, so none needs quoting.
func (f ProfileFiles) NamesWithEndpoint() (names []string) {
	file, err := os.Open(f.Config)
	if err != nil {
		return nil
	}
	defer file.Close()
	header := regexp.MustCompile(`^\[\s*(?:profile\s+(\w[\w.@+-]{0,63})|(default))\s*\]`)
	profile := ""
	lines := bufio.NewScanner(file)
	for lines.Scan() {
		line := strings.TrimSpace(lines.Text())
		switch match := header.FindStringSubmatch(line); {
		case match != nil:
			profile = match[1] + match[2]
		case strings.HasPrefix(line, "["):
			profile = ""
		case profile != "" && strings.HasPrefix(line, "endpoint_url"):
			names = append(names, profile)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
