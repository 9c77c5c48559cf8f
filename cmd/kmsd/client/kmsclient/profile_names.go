package kmsclient

import (
	"regexp"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/sys/bounded"
)

// NamesWithEndpoint returns the sorted names of the profiles that set endpoint_url, as far as the config file is
// readable. Read parses the whole file for each profile, and people have hundreds for AWS. Names that kmsd login
// would not accept are left out, so none needs quoting.
func (f ProfileFiles) NamesWithEndpoint() (names []string) {
	text, err := bounded.ReadFile(f.Config, bounded.DefaultLimit)
	if err != nil {
		return nil
	}
	header := regexp.MustCompile(`^\[\s*(?:profile\s+(\w[\w.@+-]{0,63})|(default))\s*\]`)
	profile := ""
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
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
