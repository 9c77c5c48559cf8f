package nodecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
	"github.com/goccy/go-yaml"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/machine"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/settings"
	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/internal/volume"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
)

// The paths that the systemd unit expects.
const (
	defaultConfigPath = "/etc/kmsd/kmsd.yaml"
	defaultDataDir    = "/var/lib/kmsd"
	defaultBackupDir  = "/var/backups/kmsd"
)

const configHeader = `# Created by "kmsd setup", which never changes this file. Restart the node after you edit it.
# "kmsd config check" lists all settings with their effective values.

`

// chooseSettings completes the settings of a new configuration file, or checks that the flags agree
// with an existing one.
func (s *setupRun) chooseSettings(ctx context.Context) error {
	defaults, err := settings.FromFile("")
	if err != nil {
		return err
	}
	exists, hostName := machine.Exists(s.ConfigPath), s.host.QualifiedName(ctx)
	if exists {
		err = s.compareWithFile(hostName)
	} else if err = s.chooseSeal(ctx); err == nil {
		err = s.chooseAddress(ctx)
	}
	if err != nil {
		return err
	}
	shared := s.Config
	if exists {
		shared.API.Name = without(shared.API.Name, hostName)
	} else {
		s.addHostName(hostName)
	}
	s.inherited = inheritedFlags(&shared, defaults)
	if !exists && s.Config.Backup.Dir == "" {
		s.Config.Backup.Dir = defaultBackupDir
	}
	if !exists && len(s.Config.Audit.Keep) == 0 {
		s.Config.Audit.Keep = []string{"400d", auditSize(s.dataRoom(), s.Nodes)}
	}
	s.chosen = s.Config
	if err := s.Config.Finalize(); err != nil {
		return err
	}
	return errors.Join(s.Config.CheckOwnSealDisk(), s.checkTPM(), s.checkNewKeyFiles())
}

// addHostName puts the host's full name into the API certificate of a node that advertises an IP address.
// That is the default on Debian, where the name resolves to a loopback address on the host itself.
func (s *setupRun) addHostName(name string) {
	_, notIP := netip.ParseAddrPort(cmp.Or(s.Config.Cluster.Advertise, s.Config.Cluster.Listen))
	_, invalid := apitls.ParseHosts(name)
	if name != "" && notIP == nil && invalid == nil && s.Config.TLS.Cert == "" {
		s.Config.API.Name = append(without(s.Config.API.Name, name), name)
	}
}

func without(names []string, name string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(n string) bool { return n == name })
}

// compareWithFile rejects flags and variables that contradict the file, because the server would not get them.
func (s *setupRun) compareWithFile(hostName string) error {
	file, err := settings.FromFile(s.ConfigPath)
	if err == nil {
		err = normalizeSettings(file)
	}
	if err != nil {
		return err
	}
	if slices.Contains(file.API.Name, hostName) && slices.Equal(without(s.Config.API.Name, hostName), without(file.API.Name, hostName)) {
		s.Config.API.Name = file.API.Name // as addHostName has completed it
	}
	for _, setting := range changedSettings(&s.Config, file) {
		return fmt.Errorf("--%s differs from %s in %s, and kmsd setup never changes that file: edit it, or omit the flag",
			setting.Flag, setting.Key, s.ConfigPath)
	}
	return nil
}

func settingValue(c *config.Config, s config.Setting) reflect.Value {
	return reflect.ValueOf(c).Elem().FieldByIndex(s.Index)
}

// changedSettings returns the settings in which c differs from base.
func changedSettings(c, base *config.Config) []config.Setting {
	return slices.DeleteFunc(config.Settings(), func(s config.Setting) bool {
		return fmt.Sprint(settingValue(c, s)) == fmt.Sprint(settingValue(base, s))
	})
}

// normalizeSettings expands "--seal tpm", and makes paths absolute, because the server has another
// working directory.
func normalizeSettings(c *config.Config) (err error) {
	if c.Seal == tpmChoice {
		c.Seal = config.TPMSeal
	}
	for _, s := range config.Settings() {
		value := settingValue(c, s)
		if value.Kind() != reflect.String {
			continue
		}
		placeholder := s.Tag.Get("placeholder")
		path, isKeyFile := strings.CutPrefix(value.String(), config.SealFile+":")
		isPath := s.Key == "data" || placeholder == "FILE" || strings.HasPrefix(placeholder, "DIR")
		if !isPath && !isKeyFile || path == "" || strings.Contains(path, "://") {
			continue
		}
		prefix := strings.TrimSuffix(value.String(), path)
		if path, err = filepath.Abs(path); err != nil {
			return err
		}
		value.SetString(prefix + path)
	}
	return nil
}

// dataRoom returns the bytes that the node can use. For a new node, that is the free space as kmsd doctor
// counts it. An existing node's logs may already fill its volume, and must not be cut short.
func (s *setupRun) dataRoom() uint64 {
	room := volume.MeasureWith(s.std.DiskSpace, machine.ExistingAncestor(s.Config.Data))
	if s.clusterID != "" {
		return room.Size
	}
	return uint64(doctor.Usable(room))
}

// auditSize returns the limit at which a node's audit log, its copies of the other nodes' logs and their
// indexes leave 20 GiB of a volume free, or most of a small volume. It is at most 40 GiB.
func auditSize(volumeBytes uint64, nodes int) string {
	const reserve, least, most = 20 << 10, 64, 40 << 10 // in MiB
	size, logs := int64(volumeBytes>>20), int64(4)
	if nodes == 5 {
		logs = 7
	}
	limit := min(max((size-reserve)/logs, size/4/logs, least), most)
	if limit >= 1<<10 {
		return fmt.Sprintf("%dGiB", limit>>10)
	}
	return fmt.Sprintf("%dMiB", limit)
}

// writeConfig writes the settings that differ from the defaults, unless the file exists.
func (s *setupRun) writeConfig(context.Context) error {
	if machine.Exists(s.ConfigPath) {
		return nil
	}
	defaults, err := settings.FromFile("")
	if err != nil {
		return err
	}
	// These two are always stated. The default of api.custody was network in ebfba1f2.
	defaults.Data = ""
	defaults.API.Custody = ""
	text, err := yaml.MarshalWithOptions(settingsTree(&s.chosen, changedSettings(&s.chosen, defaults), plainValue), yaml.IndentSequence(true))
	if err != nil {
		return err
	}
	if err := s.user.CreateReadable(s.ConfigPath, append([]byte(configHeader), text...)); err != nil {
		return fmt.Errorf("writing the configuration: %w", err)
	}
	s.say("Wrote %s. Other nodes reach this one at %s.", s.ConfigPath, s.Config.Cluster.Advertise)
	return nil
}

func plainValue(value any) any {
	if text, ok := value.(fmt.Stringer); ok {
		return text.String()
	}
	return value
}

// inheritedFlags returns the flags that give another node the same settings. They omit this node's own
// names and addresses, and values that contain credentials.
func inheritedFlags(c, defaults *config.Config) (flags []string) {
	for _, s := range changedSettings(c, defaults) {
		value := settingValue(c, s).Interface()
		text := fmt.Sprint(value)
		if list, ok := value.([]string); ok {
			text = kong.JoinEscaped(list, ',')
		}
		ownAddress := strings.HasSuffix(s.Flag, "-listen") && !strings.HasPrefix(text, ":") && !strings.HasPrefix(text, "0.0.0.0:")
		switch _, isBool := value.(bool); {
		case s.Flag == "name", s.Flag == "site", strings.HasSuffix(s.Flag, "-advertise"), ownAddress, safetext.Redact(text) != text:
		case text == config.TPMSeal:
			flags = append(flags, "--"+s.Flag, tpmChoice)
		case isBool:
			flags = append(flags, "--"+s.Flag+strings.TrimSuffix("="+text, "=true"))
		default:
			flags = append(flags, "--"+s.Flag, safetext.ShellWord(text))
		}
	}
	return flags
}
