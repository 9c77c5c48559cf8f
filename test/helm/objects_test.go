//go:build slow

package helm_test

// These are the fields of Kubernetes' objects that the stand-in kubelet uses.

type metadata struct{ Name, Namespace, UID, DeletionTimestamp string }

type podObject struct {
	Metadata metadata
	Spec     struct {
		Hostname, Subdomain, ServiceAccountName string
		TerminationGracePeriodSeconds           int
		SecurityContext                         struct{ RunAsUser, RunAsGroup, FSGroup int }
		Containers                              []container
		Volumes                                 []volume
	}
}

type container struct {
	Command []string
	Env     []struct {
		Name, Value string
		ValueFrom   *fieldSource
	}
	EnvFrom []struct{ SecretRef struct{ Name string } }
	Ports   []struct {
		Name          string
		ContainerPort int
	}
	LivenessProbe, ReadinessProbe probe
	VolumeMounts                  []struct {
		Name, MountPath string
		ReadOnly        bool
	}
}

type fieldSource struct {
	Path     string
	FieldRef struct{ FieldPath string }
}

type probe struct {
	HTTPGet                                         struct{ Path, Port string }
	PeriodSeconds, TimeoutSeconds, FailureThreshold int
}

type volume struct {
	Name                  string
	PersistentVolumeClaim *struct{ ClaimName string }
	Secret                *struct {
		SecretName  string
		DefaultMode uint32
	}
	Projected struct{ Sources []projection }
}

type projection struct {
	ServiceAccountToken *struct{ Audience, Path string }
	ConfigMap           *struct{ Name string }
	DownwardAPI         struct{ Items []fieldSource }
}

type configMap struct {
	Metadata metadata
	Data     map[string]string
}

type secret struct {
	Metadata metadata
	Data     map[string][]byte
}

func (m metadata) field(s fieldSource) string {
	return map[string]string{"metadata.name": m.Name, "metadata.namespace": m.Namespace}[s.FieldRef.FieldPath]
}
