package seed

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire"
	"github.com/kmsd/kmsd/wire/apis"
)

// maxFileSize is the size limit of a seed file, in bytes.
const maxFileSize = 8 << 20

// A File is a seed file that has been checked.
type File struct {
	path string
	// stages are run in order.
	stages [valueStage + 1][]*call
}

// The stages. A policy can name only principals that exist, so they come first.
const (
	userStage = iota
	// roleStage has the roles, which may trust earlier ones, and all identity policies. Only its calls
	// depend on each other.
	roleStage
	keyStage
	aliasStage
	valueStage
)

// A call creates one resource.
type call struct {
	line              int
	api               *apis.Service
	region, operation string
	in                object
	// preset is the new resource's ID and material. A key's material is nil until it is derived.
	preset service.Preset
	spec   awstypes.KeySpec // set for a key
	// prepare, if set, runs before any call is made.
	prepare func(*fsm.View) error
	// exists is set if the API would replace the resource, or refuse with an error that has other causes too.
	exists func(*fsm.View) bool
}

func found[T any](_ T, ok bool) bool { return ok }

type object = map[string]any

// Read reads a seed file. region applies to entries without one. Errors give the line and the cause,
// and never quote a secret.
func Read(path, account, region string) (*File, error) {
	data, err := bounded.ReadFile(path, maxFileSize)
	if err != nil {
		return nil, err
	}
	file, err := parse(data, account, region)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	file.path = path
	return file, nil
}

// parse takes no-break spaces for spaces only if the file is invalid with them, so that values keep them.
func parse(data []byte, account, region string) (*File, error) {
	text := decodeText(data)
	file, err := parseText(text, account, region)
	if err != nil && config.PlainSpaces(text) != text {
		return parseText(config.PlainSpaces(text), account, region)
	}
	return file, err
}

// A reader turns entries into calls.
type reader struct {
	File
	account, region string
	defined         map[name]int    // the line of each definition
	keys            map[name]string // the key ID for each ID and alias
}

// A name identifies something that may be defined only once.
type name struct{ kind, region, name string }

func parseText(text, account, region string) (*File, error) {
	root, err := parseYAML(text)
	if err != nil {
		return nil, err
	}
	r := &reader{account: account, region: region, defined: map[name]int{}, keys: map[name]string{}}
	if root.kind == null {
		return nil, root.errorf("the file is empty")
	}
	top := fieldsOf(root, "a seed file", "keys", "aliases", "secrets", "parameters", "users", "roles")
	if top.has("Keys") || top.has("Aliases") {
		return nil, fmt.Errorf("%w\nTo convert a seed file of local-kms, see docs/reference/seed-files.md#converting-an-emulators-keys", top.err)
	}
	for _, section := range []struct {
		name string
		read func(*node) error
	}{{"keys", r.key}, {"aliases", r.alias}, {"secrets", r.secret}, {"parameters", r.parameter}, {"users", r.user}, {"roles", r.role}} {
		for _, entry := range top.list(section.name) {
			if top.err == nil {
				top.err = section.read(entry)
			}
		}
	}
	return &r.File, top.err
}

// define refuses the second definition of a name.
func (r *reader) define(f *fields, n name) {
	if line, ok := r.defined[n]; ok {
		f.fail(f.node, "this %s is already defined in line %d", n.kind, line)
	}
	r.defined[n] = f.line
}

// add checks a request against the API's constraints, and adds the call. It omits empty members.
func (r *reader) add(f *fields, stage int, c *call, in object) {
	maps.DeleteFunc(in, func(_ string, value any) bool {
		tags, isList := value.([]object)
		return value == "" || isList && len(tags) == 0
	})
	c.line, c.in = f.line, in
	if err := c.check(); err != nil {
		f.fail(f.node, "%s: %s", c.operation, safetext.Shorten(err.Error(), 200)) // it may quote a long value
	}
	r.stages[stage] = append(r.stages[stage], c)
}

// check decodes the request as the server will.
func (c *call) check() error {
	i := slices.IndexFunc(c.api.Operations, func(op wire.Operation) bool { return op.Name == c.operation })
	request := c.api.Operations[i].New()
	if c.api.Protocol == apis.JSON {
		body, err := json.Marshal(c.in)
		return cmp.Or(err, request.Decode(body))
	}
	form := url.Values{}
	for member, value := range c.in {
		form.Set(member, fmt.Sprint(value))
	}
	return request.Decode([]byte(form.Encode()))
}
