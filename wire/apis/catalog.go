package apis

import (
	"slices"
	"strings"
)

// Served is the catalog of the services that kmsd serves. Messages, documentation and the policy
// ReadOnlyAccess list them in this order.
var Served = NewCatalog(KMS, IAM, STS, CloudTrail, SecretsManager, SSM, KMIP, Kmsd)

// A Catalog is a list of services, indexed for routing. It is immutable, and its lookups do not
// allocate.
type Catalog struct {
	services []*Service
	prefixes map[string]*Service
	targets  map[string]Target
}

// A Target holds what is known about a call from its X-Amz-Target header, before its body is read.
type Target struct {
	MaxBody  int  // wire.Operation.MaxBody
	FastPath bool // the operation is in Service.FastPath
}

// NewCatalog returns the catalog of the given services. It panics if two of them have the same name
// or target prefix.
func NewCatalog(services ...*Service) *Catalog {
	c := &Catalog{prefixes: map[string]*Service{}, targets: map[string]Target{}}
	for _, s := range services {
		if c.Has(s.Name) {
			panic("kmsd: the service " + s.Name + " is described twice")
		}
		c.services = append(c.services, s)
		for _, prefix := range s.TargetPrefixes {
			c.addTargets(prefix, s)
		}
	}
	return c
}

func (c *Catalog) addTargets(prefix string, s *Service) {
	if c.prefixes[prefix] != nil {
		panic("kmsd: the target prefix " + prefix + " is used twice")
	}
	c.prefixes[prefix] = s
	for _, op := range s.Operations {
		c.targets[prefix+"."+op.Name] = Target{MaxBody: op.MaxBody, FastPath: slices.Contains(s.FastPath, op.Name)}
	}
}

// Services returns the services in the catalog's order.
func (c *Catalog) Services() []*Service { return slices.Clone(c.services) }

// undescribed has the default of every property.
var undescribed = &Service{}

// Describe returns the service with the given name. For any other name it returns an empty
// description, never nil.
func (c *Catalog) Describe(name string) *Service {
	for _, s := range c.services {
		if s.Name == name {
			return s
		}
	}
	return undescribed
}

// Has reports whether the catalog has a service with the given name.
func (c *Catalog) Has(name string) bool { return c.Describe(name) != undescribed }

// SplitTarget returns the service and the operation that a value of X-Amz-Target names. The service
// is nil if the prefix is unknown. The operation is not checked.
func (c *Catalog) SplitTarget(target string) (s *Service, operation string) {
	dot := strings.LastIndexByte(target, '.')
	if dot < 0 {
		return nil, ""
	}
	return c.prefixes[target[:dot]], target[dot+1:]
}

// Target looks up a value of X-Amz-Target. It returns the zero Target for an unknown operation.
func (c *Catalog) Target(target string) Target { return c.targets[target] }

// QueryService returns the query service with the given API version, or nil.
func (c *Catalog) QueryService(version string) *Service {
	for _, s := range c.services {
		if s.Protocol == Query && s.Version == version {
			return s
		}
	}
	return nil
}

// Qualified returns the names that list selects from each service, with the service's prefix:
// "kms:Decrypt".
func (c *Catalog) Qualified(list func(*Service) []string) (names []string) {
	for _, s := range c.services {
		for _, name := range list(s) {
			names = append(names, s.Name+":"+name)
		}
	}
	return names
}

// Actions returns the actions that AWS has for the catalog's services.
func (c *Catalog) Actions() []string {
	return c.Qualified(func(s *Service) []string {
		names := slices.Clone(s.OtherActions)
		for _, op := range s.Operations {
			if !slices.Contains(s.NotActions, op.Name) {
				names = append(names, op.Name)
			}
		}
		return names
	})
}
