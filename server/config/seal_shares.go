package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/crypto/seal/shamir"
)

// parseSharing parses a value such as "3of5": any three of five shares unseal the node.
func parseSharing(text string) (shamir.Config, error) {
	var cfg shamir.Config
	if _, err := fmt.Sscanf(text, "%dof%d", &cfg.Needed, &cfg.Total); err != nil || text != fmt.Sprintf("%dof%d", cfg.Needed, cfg.Total) {
		return cfg, fmt.Errorf("specify the number of shares required and the total number, as in shamir:3of5")
	}
	_, err := shamir.New(cfg)
	return cfg, err
}

// SharesOf returns the Shamir seal among a node's seals, or nil.
func SharesOf(s seal.Sealer) *shamir.Seal {
	if either, ok := s.(*seal.Any); ok && either != nil { // nil if it could not be opened
		for _, one := range either.Seals {
			if shares, ok := one.(*shamir.Seal); ok {
				return shares
			}
		}
	}
	return nil
}

// TakeShares returns the Shamir shares that sealing has generated, or nil. They are stored nowhere
// else, so the caller must print them.
func TakeShares(s seal.Sealer) []string {
	if shares := SharesOf(s); shares != nil {
		return shares.TakeNewShares()
	}
	return nil
}

// DescribeShares formats the shares of a node's seal for handing out, or returns "" if there are none.
// node is the node's address.
func (list Seals) DescribeShares(shares []string, node string) string {
	var b strings.Builder
	for i, share := range shares {
		if i == 0 {
			at := slices.IndexFunc(list, func(s *Seal) bool { return s.Kind == sealShamir })
			cfg, _ := parseSharing(list[at].value) // valid, because this seal generated the shares
			fmt.Fprintf(&b, "Any %d of these %d shares unseal the node with kmsd unseal. They are shown only once. Give each to\na different person.\n\n", cfg.Needed, cfg.Total)
		}
		fmt.Fprintf(&b, "  Share %d of %d of %s, set %s:\n  %s\n\n", i+1, len(shares), node, strings.Split(share, "-")[1], share)
	}
	return b.String()
}
