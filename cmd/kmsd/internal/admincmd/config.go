package admincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/wire/admin"
)

// A ClusterSetting is one of the cluster's settings, which are replicated.
// docs/reference/configuration.md is generated from its texts.
type ClusterSetting struct {
	Name, Value, Default, Help string
	Set                        func(in *admin.SetConfigRequest, value string) error
	get                        func(s *admin.Settings) string
}

// ClusterSettings lists the settings that "kmsd config set" accepts.
var ClusterSettings = []ClusterSetting{
	{
		Name: "quota.keys-per-region", Value: "1 to 10000000", Default: "100000",
		Help: "Maximum number of customer managed keys per account and Region, in any key state. Lowering it below the current number deletes no keys, but CreateKey and EnableKey fail with LimitExceededException.",
		Set: func(in *admin.SetConfigRequest, value string) (err error) {
			in.KeysPerRegion, err = settingNumber(value, admin.MaxKeysPerRegion)
			return err
		},
		get: func(s *admin.Settings) string { return strconv.Itoa(s.KeysPerRegion) },
	},
	{
		Name: "quota.aliases-per-key", Value: "1 to 100000", Default: "50",
		Help: "Maximum number of aliases per key. Beyond it, CreateAlias and UpdateAlias fail with LimitExceededException.",
		Set: func(in *admin.SetConfigRequest, value string) (err error) {
			in.AliasesPerKey, err = settingNumber(value, admin.MaxAliasesPerKey)
			return err
		},
		get: func(s *admin.Settings) string { return strconv.Itoa(s.AliasesPerKey) },
	},
	{
		Name: "quota.account-bytes", Value: "a size up to 1TiB", Default: "128MiB",
		Help: "Maximum size of one account's secrets, parameters and KMIP objects, in all Regions and with all versions. Its keys' long descriptions and many aliases count too. Give bytes, or a number followed by KiB, MiB, GiB or TiB. Beyond it, writes that would store more fail with LimitExceededException or ParameterLimitExceeded. Lowering it deletes nothing.",
		Set: func(in *admin.SetConfigRequest, value string) (err error) {
			in.AccountBytes, err = settingSize(value)
			return err
		},
		get: func(s *admin.Settings) string { return sizeText(s.AccountBytes) },
	},
	{
		Name: "quota.cluster-bytes", Value: "a size up to 1TiB", Default: "512MiB",
		Help: "Like quota.account-bytes, for all accounts together. Every node keeps these bytes in memory and writes them to each snapshot and backup, so check the nodes' memory before you raise it (see docs/reference/limits.md).",
		Set: func(in *admin.SetConfigRequest, value string) (err error) {
			in.ClusterBytes, err = settingSize(value)
			return err
		},
		get: func(s *admin.Settings) string { return sizeText(s.ClusterBytes) },
	},
	{
		Name: "lease.mode", Value: "on or off", Default: "on",
		Help: "Whether nodes use leases to serve reads, which requires the hosts' clocks to run at the same rate within 10%. With off, reads do not depend on clocks, but each costs one or two round trips between nodes. Use off if hosts can be paused together with their clocks, as with some VM snapshots (see docs/design/consistency.md). Leases that were already granted remain valid for up to 2 seconds.",
		Set: func(in *admin.SetConfigRequest, value string) error {
			if value != admin.LeasesOn && value != admin.LeasesOff {
				return errors.New("must be on or off")
			}
			in.LeaseMode = &value
			return nil
		},
		get: func(s *admin.Settings) string { return s.LeaseMode },
	},
	{
		Name: "stale-reads", Value: "off, or 15s to 72h", Default: "off",
		Help: "How long a node that is cut off keeps decrypting and serving secrets. For that long, it ignores the revocations that it has missed (see docs/operate/sites.md).",
		Set:  setStaleReads,
		get:  staleReadsText,
	},
	{
		Name: "regions", Value: "comma-separated names, or all", Default: "all",
		Help: "The Regions in which KMS, Secrets Manager, Parameter Store and KMIP are served. Calls for other Regions are rejected as AWS rejects a credential scoped to the wrong Region; IAM and STS accept signatures for any Region. A Region that has keys cannot be removed, unless they are all unused AWS managed keys, nor can one that has secrets, parameters or KMIP objects.",
		Set: func(in *admin.SetConfigRequest, value string) error {
			in.Regions = []string{}
			if value != cli.AllRegions {
				in.Regions = strings.Split(cli.TrimAtCommas(value), ",")
			}
			return nil
		},
		get: func(s *admin.Settings) string {
			if len(s.Regions) == 0 {
				return cli.AllRegions
			}
			return strings.Join(s.Regions, ",")
		},
	},
	{
		Name: "xks.routes", Value: "none or a file", Default: "none",
		Help: "The addresses and trusted CAs of external key store proxies, as a YAML file on the host where you run the command (see docs/use/custom-key-stores.md). The file replaces all routes. A proxy without a route must have a public address.",
		Set:  setRoutes,
		get:  func(s *admin.Settings) string { return cmp.Or(strings.Join(routeNames(s.Routes), ","), noRoutes) },
	},
	{
		Name: "rotation.functions", Value: "none or a file", Default: "none",
		Help: "The HTTPS endpoints that rotate secrets, and the accounts that may use each, as a YAML file on the host where you run the command (see docs/use/secret-rotation.md). The file replaces all functions.",
		Set:  setFunctions,
		get: func(s *admin.Settings) string {
			return cmp.Or(strings.Join(functionARNs(s.RotationFunctions), ","), noFunctions)
		},
	},
	{
		Name: "throttle", Value: "off, aws or a file", Default: "off",
		Help: "Request rate limits: off for none, aws for AWS's quotas, or a YAML file that maps quota names to requests per second. The file is read on the host where you run the command.",
		Set:  setThrottle,
		get:  func(s *admin.Settings) string { return s.Throttle },
	},
}

func settingNumber(value string, most int) (*int, error) {
	n, err := strconv.Atoi(value)
	if err != nil || n < 1 || n > most {
		return nil, fmt.Errorf("must be a number from 1 to %d", most)
	}
	return &n, nil
}

func setThrottle(in *admin.SetConfigRequest, value string) (err error) {
	in.Throttle = &value
	if value == admin.ThrottleOff || value == admin.ThrottleAWS {
		return nil
	}
	in.Throttle = new(string)
	*in.Throttle = admin.ThrottleCustom
	if in.Rates, err = readRates(value); err != nil {
		return fmt.Errorf("must be off, aws or a file of request rates: %w", err)
	}
	return nil
}

// readRates reads a file of request rates: a YAML mapping, or a JSON object, of
// quotas to requests per second.
func readRates(path string) (map[string]admin.Rate, error) {
	tree, err := config.ReadYAML(path)
	if err != nil {
		return nil, err
	}
	rates := make(map[string]admin.Rate, len(tree))
	for _, quota := range slices.Sorted(maps.Keys(tree)) {
		if rates[quota], err = rateOf(tree[quota]); err != nil {
			return nil, fmt.Errorf("%s: %s: %w", path, quota, err)
		}
		if rates[quota] < admin.MinRate || rates[quota] > admin.MaxRate {
			return nil, fmt.Errorf("%s: %s: must be from %s to %s requests per second", path, quota, admin.MinRate, admin.MaxRate)
		}
	}
	if len(rates) == 0 {
		return nil, fmt.Errorf("%s contains no quotas", path)
	}
	return rates, nil
}

// rateOf converts the value of a quota in a file.
func rateOf(value any) (admin.Rate, error) {
	switch v := value.(type) {
	case uint64:
		return admin.ParseRate(strconv.FormatUint(v, 10))
	case float64:
		return admin.ParseRate(strconv.FormatFloat(v, 'f', -1, 64))
	}
	return admin.ParseRate("")
}

// ConfigGet is "kmsd config get".
type ConfigGet struct{ target.Admin }

// Reach implements target.Command.
func (*ConfigGet) Reach() target.Reach { return target.Cluster }

// Run prints the cluster's settings.
func (c *ConfigGet) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	s, err := client.Do(ctx, admin.GetConfig, nil)
	if err != nil {
		return err
	}
	return printSettings(std, &c.Format, s)
}

// printSettings prints the settings. It lists only custom request rates, because AWS's are documented.
func printSettings(std *cli.Streams, format *cli.Format, s *admin.Settings) error {
	if format.JSON {
		return format.Answer(std, s)
	}
	var rows [][]string
	for _, setting := range ClusterSettings {
		rows = append(rows, []string{setting.Name, setting.get(s)})
	}
	if s.Throttle == admin.ThrottleCustom {
		for _, quota := range slices.Sorted(maps.Keys(s.Rates)) {
			rows = append(rows, []string{"  " + quota, s.Rates[quota].String()})
		}
	}
	return std.Table(rows...)
}

// ConfigSet is "kmsd config set".
type ConfigSet struct {
	target.Admin
	cli.Confirmation
	Settings []string `arg:"" name:"setting" placeholder:"NAME=VALUE" help:"${settingsHelp}"`
}

// Reach implements target.Command.
func (*ConfigSet) Reach() target.Reach { return target.Cluster | target.Changes }

// SettingsHelp lists the settings for the help of "kmsd config set".
func SettingsHelp() string {
	var list []string
	for _, s := range ClusterSettings {
		list = append(list, s.Name+"=VALUE ("+s.Value+")")
	}
	return "Settings to change, applied atomically: " + strings.Join(list, ", ") + "."
}

// Run changes the settings and prints all of them.
func (c *ConfigSet) Run(ctx context.Context, std *cli.Streams) error {
	in, err := parseSettings(c.Settings)
	if err != nil {
		return &cli.ExitError{Code: cli.ExitUsage, Err: err}
	}
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	omitted := func() (omissions, error) { return omittedSettings(ctx, client, in) }
	if err := confirmOmissions(std, &c.Confirmation, omitted); err != nil {
		return err
	}
	s, err := client.Do(ctx, admin.SetConfig, in)
	if err != nil {
		return err
	}
	return printSettings(std, &c.Format, s)
}

// parseSettings reads the arguments of "kmsd config set".
func parseSettings(args []string) (*admin.SetConfigRequest, error) {
	in := new(admin.SetConfigRequest)
	var named []string
	for _, arg := range args {
		name, value, ok := strings.Cut(arg, "=")
		i := slices.IndexFunc(ClusterSettings, func(s ClusterSetting) bool { return s.Name == name })
		switch {
		case i < 0:
			return nil, fmt.Errorf("unknown cluster setting %q; the settings are %s", name, settingNames())
		case !ok:
			return nil, fmt.Errorf("%s needs a value: %[1]s=VALUE", name)
		case slices.Contains(named, name):
			return nil, fmt.Errorf("%s is given twice", name)
		}
		if err := ClusterSettings[i].Set(in, value); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		named = append(named, name)
	}
	return in, nil
}

func settingNames() string {
	var names []string
	for _, s := range ClusterSettings {
		names = append(names, s.Name)
	}
	return strings.Join(names, ", ")
}
