package encryptcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/luks"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
)

// Disk is "kmsd disk".
type Disk struct {
	Enroll DiskEnroll `cmd:"" effect:"changes" help:"Add a key slot that a KMS key unlocks to a LUKS2 volume, and test it. Existing passphrases are kept. With --name, create a key file for ZFS or scripts instead." example:"kmsd disk enroll /dev/vdb --key alias/disks"`
	Rekey  DiskRekey  `cmd:"" effect:"changes" help:"Replace a volume's KMS key slot with a new one, optionally under another KMS key. The data is not re-encrypted." example:"kmsd disk rekey /dev/vdb --key alias/disks-2027"`
	Remove DiskRemove `cmd:"" help:"Remove a volume's KMS key slot, after checking that a recovery passphrase opens the volume. KMS is not called." example:"kmsd disk remove /dev/vdb"`
	Key    DiskKey    `cmd:"" effect:"reads" help:"Write the key of a volume or key file to a pipe, as 64 hexadecimal digits without a newline." example:"kmsd disk key /etc/kmsd/tank.key --name tank | zfs load-key tank"`
	Serve  DiskServe  `cmd:"" effect:"reads" help:"Answer one request of systemd-cryptsetup on the socket that is standard input. kmsd-disk.socket runs this command." example:"kmsd disk serve --wait 5m"`
}

// DiskDevice is embedded by the commands that take a volume.
type DiskDevice struct {
	Device string `arg:"" help:"The LUKS2 volume or its detached header: a path, UUID=, PARTUUID=, LABEL= or PARTLABEL=."`
}

func (d *DiskDevice) path() string { return luks.DevicePath(d.Device) }

// DiskCrypttab is embedded by the commands that look up volumes.
type DiskCrypttab struct {
	Crypttab string `default:"/etc/crypttab" placeholder:"FILE" help:"The table of volumes that are opened at boot."`
}

// DiskChange is embedded by the commands that add a key slot.
type DiskChange struct {
	DiskDevice
	DiskPassphrase
	DiskCrypttab
	target.KmsdOrAWS
	cli.Format
}

// DiskResult is what enroll and rekey print with --json, for a volume or a key file.
type DiskResult struct {
	File     string `json:"file,omitempty"`
	UUID     string `json:"uuid,omitempty"`
	Slot     *int   `json:"slot,omitempty"`
	KeyARN   string `json:"keyArn"`
	Existing bool   `json:"existing"`
	Boot     string `json:"boot,omitempty"`
}

// DiskEnroll is "kmsd disk enroll".
type DiskEnroll struct {
	Key  string `required:"" help:"The KMS key: its name, alias, ID or ARN."`
	Name string `help:"Create a key file at the path DEVICE, for something without a LUKS header. The name replaces the UUID in the encryption context."`
	DiskChange
}

// Run enrolls the volume, or creates the key file.
func (c *DiskEnroll) Run(ctx context.Context, std *cli.Streams) error {
	if c.Name == "" {
		return c.change(ctx, std, func(v *luks.Volume) (luks.Result, error) { return v.Enroll(ctx, c.Key) })
	}
	if c.PassphraseFile != "" {
		return &cli.ExitError{Code: cli.ExitUsage, Err: errors.New("a key file has no recovery passphrase: omit --name or --passphrase-file")}
	}
	client, err := c.ConnectAsMachine(ctx, std)
	if err != nil {
		return err
	}
	arn, err := luks.KeyFile{Path: c.Device, Name: c.Name, KMS: client}.Create(ctx, c.Key)
	if err != nil {
		return err
	}
	if c.JSON {
		return std.JSON(DiskResult{File: jsonPath(c.Device), KeyARN: arn})
	}
	return std.Printf("Created %s under %s.\nIt is the only copy of the key: back it up.\n", c.Device, arn)
}

// DiskRekey is "kmsd disk rekey".
type DiskRekey struct {
	Key string `help:"The new KMS key: its name, alias, ID or ARN. Default: the current key."`
	DiskChange
}

// Run replaces the enrollment.
func (c *DiskRekey) Run(ctx context.Context, std *cli.Streams) error {
	return c.change(ctx, std, func(v *luks.Volume) (luks.Result, error) { return v.Rekey(ctx, c.Key) })
}

// change runs enroll or rekey. If the volume is opened at boot, the new key must also come back from
// the unlock service, whose credentials may differ from the caller's.
func (c *DiskChange) change(ctx context.Context, std *cli.Streams, operation func(*luks.Volume) (luks.Result, error)) error {
	client, err := c.ConnectAsMachine(ctx, std)
	if err != nil {
		return err
	}
	volume, err := c.openVolume(std, c.path(), client)
	if err != nil {
		return err
	}
	entry, atBoot, err := luks.BootEntry(c.Crypttab, c.path())
	if err != nil {
		return err
	}
	tested := fmt.Sprintf("It will not open at boot: no line of %s has it with the key file %s.", c.Crypttab, luks.Socket)
	if atBoot {
		volume.Check = entry.CheckBoot
		tested = fmt.Sprintf("The unlock service returns its key, so it will open at boot as %q.", entry.Name)
		if fixes := entry.BootFixes(c.Crypttab); len(fixes) > 0 {
			tested = "The unlock service returns its key, but it is not ready for a boot. " + strings.Join(fixes, " ")
		}
	}
	result, err := operation(volume)
	if err != nil {
		return err
	}
	if c.JSON {
		return std.JSON(DiskResult{UUID: result.UUID, Slot: &result.Slot, KeyARN: result.KeyARN, Existing: result.Existing, Boot: tested})
	}
	state := "is enrolled"
	if result.Existing {
		state = "was already enrolled"
	}
	return std.Printf("Volume %s %s in key slot %d under %s.\n%s\n", result.UUID, state, result.Slot, result.KeyARN, tested)
}

// DiskRemove is "kmsd disk remove".
type DiskRemove struct {
	DiskDevice
	DiskPassphrase
	cli.Confirmation
}

// Run removes the enrollment.
func (c *DiskRemove) Run(ctx context.Context, std *cli.Streams) error {
	if err := c.AskOnTerminal(std, "KMS will no longer unlock "+c.Device+". It will need its passphrase, also at boot."); err != nil {
		return err
	}
	volume, err := c.openVolume(std, c.path(), nil)
	if err != nil {
		return err
	}
	removed, err := volume.Remove(ctx)
	if err != nil {
		return err
	}
	if !removed {
		return std.Printf("%s is not enrolled. Nothing was changed.\n", c.Device)
	}
	return std.Printf("%s is no longer enrolled. Its recovery passphrase opens it.\n", c.Device)
}

func (p *DiskPassphrase) openVolume(std *cli.Streams, path string, kms luks.KMS) (*luks.Volume, error) {
	volume, err := luks.Open(path, kms)
	if err != nil {
		return nil, err
	}
	std.ReserveInputFor(cmp.Or(p.PassphraseFile, standardStream))
	volume.Passphrase = func(ctx context.Context) ([][]byte, error) { return p.read(ctx, std) }
	volume.Warn = func(message string) { std.PrintError(errors.New(message)) }
	return volume, nil
}
