package migratecmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// kvSource is a path in a mount of Vault's KV secrets engine.
type kvSource struct {
	*vaultClient
	mount, path string // the mount ends in a slash
	accessor    string // tells apart the mounts of two servers that had one address, such as a tunnel's
	versioned   bool
	currentOnly bool
	exact       bool // path is only a secret
}

// openKV refuses other engines, in which a read can create a credential.
func openKV(ctx context.Context, c *vaultClient, path string) (*kvSource, error) {
	var mount struct {
		Path, Type, Accessor string
		Options              struct{ Version string }
	}
	path = strings.Trim(path, "/")
	mountInfo := "sys/internal/ui/mounts/" + path
	if err := c.get(ctx, mountInfo, "", &mount); err != nil {
		return nil, err
	}
	c.readablePath = mountInfo
	rest, inside := strings.CutPrefix(path+"/", mount.Path)
	switch {
	case mount.Type != "kv" && mount.Type != "generic":
		return nil, fmt.Errorf("its type is %q", mount.Type)
	case !inside:
		return nil, fmt.Errorf("the path must begin with %q: put a namespace into VAULT_NAMESPACE", mount.Path)
	}
	return &kvSource{vaultClient: c, mount: mount.Path, path: strings.TrimSuffix(rest, "/"), accessor: mount.Accessor, versioned: mount.Options.Version == "2"}, nil
}

func (s *kvSource) String() string {
	namespace := strings.Trim(s.header.Get("X-Vault-Namespace"), "/")
	return s.address + "/" + strings.TrimPrefix(namespace+"/"+s.mount, "/")
}

func (s *kvSource) argumentsFor(e *entry) string {
	return safetext.NewCommand("--exact", s.mount+e.Source).String()
}

// metadataPath is where a folder is listed, and where a secret exists even if its versions are deleted.
func (s *kvSource) metadataPath(name string) string {
	if s.versioned {
		return s.mount + "metadata/" + name
	}
	return s.mount + name
}

// list tries the path as a secret and as a folder, because it can be both. A policy often allows only one.
func (s *kvSource) list(ctx context.Context) ([]*entry, error) {
	if s.exact {
		return []*entry{{Kind: kindSecret, Source: s.path}}, s.get(ctx, s.metadataPath(s.path), "", &struct{}{})
	}
	if s.path == "" {
		return s.listFolder(ctx, "")
	}
	entries, asFolder := s.listFolder(ctx, s.path+"/")
	secret := &entry{Kind: kindSecret, Source: s.path}
	switch asSecret := s.get(ctx, s.metadataPath(s.path), "", &struct{}{}); {
	case errors.Is(asSecret, errVaultNotFound):
		return entries, asFolder
	case errors.Is(asSecret, errVaultDenied):
		if secret.Status, secret.Reason = statusSkipped, "the token cannot see whether this is a secret"; len(entries) == 0 {
			return nil, asSecret
		}
	case errors.Is(asFolder, errVaultDenied):
		return []*entry{secret, {Kind: kindSecret, Source: s.path + "/", Status: statusSkipped, Reason: "the token cannot see whether this is a folder"}}, nil
	}
	return append(entries, secret), asFolder
}

// listKeys asks for further pages until no new name arrives. OpenBao cuts a list at a policy's
// pagination_limit without saying so, and Vault repeats the list. An error comes with the names so far.
func (s *kvSource) listKeys(ctx context.Context, folder string) (keys []string, err error) {
	query := listQuery
	for {
		var page struct{ Keys []string }
		if err := s.get(ctx, s.metadataPath(folder), query, &page); err != nil && !errors.Is(err, errVaultNotFound) {
			return keys, err
		}
		known := len(keys)
		keys = append(keys, page.Keys...)
		slices.Sort(keys)
		keys = slices.Compact(keys)
		if len(keys) == known {
			return keys, nil
		}
		query = listQuery + "&after=" + url.QueryEscape(page.Keys[len(page.Keys)-1])
	}
}

// listFolder also returns the subfolders that it cannot list, as refused.
func (s *kvSource) listFolder(ctx context.Context, folder string) (entries []*entry, err error) {
	keys, err := s.listKeys(ctx, folder)
	if len(keys) > 0 && errors.Is(err, errVaultDenied) {
		const reason = `the folder may have more names: allow the parameter "after" in the token's policy`
		entries = append(entries, &entry{Kind: kindSecret, Source: folder + "*", Status: statusRefused, Reason: reason})
	} else if err != nil {
		return nil, err
	}
	for _, key := range keys {
		found := []*entry{{Kind: kindSecret, Source: folder + key}}
		if strings.HasSuffix(key, "/") {
			switch inside, err := s.listFolder(ctx, folder+key); {
			case err == nil:
				found = inside
			case affectsAll(err) || ctx.Err() != nil:
				return nil, err
			default:
				found[0].fail(statusRefused, fmt.Errorf("listing the folder: %w", err))
			}
		}
		entries = append(entries, found...)
	}
	return entries, nil
}

func (*kvSource) needsList(kind string) bool { return kind == kindSecret }

func (s *kvSource) locationOf(name string) string { return s.String() + name + " " + s.accessor }

// locator takes names as the target spells them.
func (s *kvSource) locator(_ context.Context, listed []*entry) (func(kind, name string) string, error) {
	path := targetName(kindSecret, "", s.path)
	var unlisted []string // folders
	for _, e := range listed {
		if folder := strings.TrimSuffix(e.Source, "*"); folder == "" || strings.HasSuffix(folder, "/") {
			unlisted = append(unlisted, targetName(kindSecret, "", folder))
		}
	}
	return func(_, name string) string {
		isBelow := !s.exact && (path == "" || strings.HasPrefix(name, path+"/"))
		if name == path || (isBelow && !hasPrefixIn(unlisted, name)) {
			return s.locationOf(name)
		}
		return ""
	}, nil
}

// read returns nil if the latest version is deleted. An older value must not become current.
func (s *kvSource) read(ctx context.Context, e *entry) (it *item, err error) {
	it = &item{location: s.locationOf(e.Source), revision: unversioned}
	if s.versioned {
		err = s.readVersions(ctx, it, e.Source)
	} else {
		var value json.RawMessage
		if err = s.get(ctx, s.mount+e.Source, "", &value); err == nil {
			err = addValue(it, kmsclient.NewToken(), value)
		}
	}
	switch n := len(it.versions); {
	case errors.Is(err, errVaultNotFound):
		return nil, nil
	case errors.Is(err, errTooLarge):
		return nil, errors.New("the value has more than 64 KiB")
	case n > 1:
		it.versions[n-2].labels = []string{labelPrevious}
		fallthrough
	case n > 0:
		it.versions[n-1].labels, it.versions[n-1].current = []string{labelCurrent}, true
	}
	if s.versioned {
		it.revision = it.current().id
	}
	return it, err
}

var htmlEscapes = strings.NewReplacer(`\\`, `\\`, `\u003c`, "<", `\u003e`, ">", `\u0026`, "&")

// addValue undoes Vault's escaping of <, > and &, which can make a value six times as long.
func addValue(it *item, id string, raw json.RawMessage) error {
	value := htmlEscapes.Replace(string(raw))
	if len(value) > maxValue {
		return errTooLarge
	}
	it.versions = append(it.versions, version{id: id, typ: secretString, value: value})
	return nil
}

func (s *kvSource) readVersions(ctx context.Context, it *item, name string) error {
	var metadata struct {
		Custom   map[string]string `json:"custom_metadata"`
		Versions map[int]struct {
			Created   time.Time `json:"created_time"`
			Deletion  string    `json:"deletion_time"`
			Destroyed bool
		}
	}
	if err := s.get(ctx, s.metadataPath(name), "", &metadata); err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(metadata.Custom)) {
		it.tags = append(it.tags, tag{key, metadata.Custom[key]})
	}
	numbers := slices.Sorted(maps.Keys(metadata.Versions))
	if s.currentOnly && len(numbers) > 1 {
		numbers = numbers[len(numbers)-1:]
	}
	if surplus := len(numbers) - maxVersions; surplus > 0 {
		numbers = numbers[surplus:]
		it.omit("versions before %d (more than %d versions)", numbers[0], maxVersions)
	}
	for i, number := range numbers {
		var out struct{ Data json.RawMessage }
		v, old := metadata.Versions[number], i < len(numbers)-1
		err := s.get(ctx, s.mount+"data/"+name, fmt.Sprint("version=", number), &out)
		if err == nil {
			err = addValue(it, fmt.Sprintf("vault-version-%d-%s", number, v.Created.UTC().Format("20060102T150405Z")), out.Data)
		}
		switch {
		case errors.Is(err, errVaultNotFound) && !v.Destroyed && v.Deletion == "":
			return fmt.Errorf("version %d is not deleted, but was not found", number)
		case old && errors.Is(err, errVaultNotFound):
			it.omit("version %d (deleted)", number)
		case old && errors.Is(err, errTooLarge):
			it.omit("version %d (more than 64 KiB)", number)
		case err != nil:
			return err
		case v.Deletion != "":
			it.omit("the scheduled deletion of version %d", number)
		}
	}
	return nil
}
