//go:build slow

package helm_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

func (p *pod) root() string { return p.dir() + "/root" }

// link leads from the pod's name to its directory, for kubectl exec and kubectl logs.
func (p *pod) link() string { return work + "/pods/" + p.Metadata.Namespace + "." + p.Metadata.Name }

func (p *pod) createSandbox() error {
	var service struct {
		Spec struct {
			ClusterIP                string
			PublishNotReadyAddresses bool
		}
	}
	err := p.api.get(resource(p.Metadata.Namespace, "services", p.Spec.Subdomain), &service)
	p.namedEarly.Store(service.Spec.ClusterIP == "None" && service.Spec.PublishNotReadyAddresses)
	return errors.Join(err, p.createNetwork(), p.createRoot(), p.mountVolumes(), p.writeExec(), os.Symlink(p.id, p.link()))
}

func (p *pod) removeSandbox() {
	_ = os.Remove(p.link())    // the sandbox may be incomplete
	_ = ip("link del " + p.id) // likewise
}

func (p *pod) createNetwork() error {
	return errors.Join(
		ip("netns add "+p.id, "link add "+p.id+" type veth peer name eth0 netns "+p.id, "link set "+p.id+" master pods up"),
		ipWith([]string{"-n", p.id}, "link set lo up", "addr add "+p.ip+"/16 dev eth0", "link set eth0 up"),
	)
}

// createRoot builds the image, which has only /kmsd and which the pod's user cannot write.
func (p *pod) createRoot() error {
	return errors.Join(
		os.MkdirAll(p.root()+"/etc", 0o755),
		os.Link(binary, p.root()+"/kmsd"),
		os.WriteFile(p.root()+"/etc/nsswitch.conf", []byte("hosts: files\n"), 0o644),
		os.Symlink("/dns/hosts", p.root()+"/etc/hosts"),
		mount(dnsDir, p.root()+"/dns", "", unix.MS_BIND),
		mount("proc", p.root()+"/proc", "proc", 0),
	)
}

func mount(source, target, kind string, flags uintptr) error {
	return errors.Join(os.MkdirAll(target, 0o755), unix.Mount(source, target, kind, flags, ""))
}

func (p *pod) mountVolumes() (err error) {
	for _, m := range p.Spec.Containers[0].VolumeMounts {
		v := p.Spec.Volumes[slices.IndexFunc(p.Spec.Volumes, func(v volume) bool { return v.Name == m.Name })]
		target := p.root() + m.MountPath
		err = errors.Join(err, p.mountVolume(v, target), p.applyFSGroup(target, m.ReadOnly))
	}
	return err
}

func (p *pod) mountVolume(v volume, target string) error {
	if v.PersistentVolumeClaim != nil {
		dir := p.claimDir(v)
		if dir == "" {
			return errors.New("the claim was deleted")
		}
		return errors.Join(os.MkdirAll(dir+"/lost+found", 0o700), mount(dir, target, "", unix.MS_BIND))
	}
	err := mount("tmpfs", target, "tmpfs", 0)
	for _, source := range v.Projected.Sources {
		err = errors.Join(err, p.project(source, target))
	}
	if v.Secret != nil {
		var s secret
		err = errors.Join(err, p.api.get(resource(p.Metadata.Namespace, "secrets", v.Secret.SecretName), &s))
		for name, data := range s.Data {
			err = errors.Join(err, os.WriteFile(target+"/"+name, data, fs.FileMode(v.Secret.DefaultMode)))
		}
	}
	return err
}

// claimDir returns the directory behind a claim, or "" if the claim is missing or being deleted.
func (p *pod) claimDir(v volume) string {
	var claim struct{ Metadata metadata }
	err := p.api.get(resource(p.Metadata.Namespace, "persistentvolumeclaims", v.PersistentVolumeClaim.ClaimName), &claim)
	if err != nil || claim.Metadata.DeletionTimestamp != "" {
		return ""
	}
	return work + "/volumes/" + claim.Metadata.UID
}

func (p *pod) project(source projection, dir string) (err error) {
	var files configMap
	files.Data = map[string]string{}
	if s := source.ServiceAccountToken; s != nil {
		files.Data[s.Path], err = p.api.token(p.Metadata.Namespace, p.Spec.ServiceAccountName, s.Audience, &p.Metadata)
	}
	if s := source.ConfigMap; s != nil {
		err = p.api.get(resource(p.Metadata.Namespace, "configmaps", s.Name), &files)
	}
	for _, item := range source.DownwardAPI.Items {
		files.Data[item.Path] = p.Metadata.field(item)
	}
	for name, text := range files.Data {
		err = errors.Join(err, os.WriteFile(dir+"/"+name, []byte(text), 0o600))
	}
	return err
}

// applyFSGroup opens a volume to the pod's group at every mount, as the least careful drivers do.
func (p *pod) applyFSGroup(dir string, readOnly bool) error {
	return filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // a temporary file on a shared volume
			return nil
		}
		if err != nil {
			return err
		}
		mode := info.Mode() | 0o660
		if info.IsDir() {
			mode |= fs.ModeSetgid | 0o110
		}
		if readOnly {
			mode &^= 0o222
		}
		return errors.Join(os.Lchown(path, -1, p.Spec.SecurityContext.FSGroup), os.Chmod(path, mode))
	})
}

// writeExec writes a shell script that runs a command in the container.
func (p *pod) writeExec() error {
	env, err := p.environment()
	user := p.Spec.SecurityContext
	script := fmt.Sprintf("exec env -i '%s' /usr/bin/nsenter --net=/run/netns/%s --root=%s --wd=%[3]s -S %d -G %d \"$@\"\n",
		strings.Join(env, "' '"), p.id, p.root(), user.RunAsUser, user.RunAsGroup)
	return errors.Join(err, os.WriteFile(p.dir()+"/exec", []byte(script), 0o600))
}

func (p *pod) environment() (env []string, err error) {
	env = []string{"PATH=/", "KUBERNETES_SERVICE_HOST=" + hostIP, "KUBERNETES_SERVICE_PORT=" + apiPort}
	for _, source := range p.Spec.Containers[0].EnvFrom {
		var s secret
		err = errors.Join(err, p.api.get(resource(p.Metadata.Namespace, "secrets", source.SecretRef.Name), &s))
		for name, value := range s.Data {
			env = append(env, name+"="+string(value))
		}
	}
	var earlier []string // pairs of $(NAME) and its value
	for _, v := range p.Spec.Containers[0].Env {
		value := strings.NewReplacer(earlier...).Replace(v.Value)
		if v.ValueFrom != nil {
			value = p.Metadata.field(*v.ValueFrom)
		}
		env, earlier = append(env, v.Name+"="+value), append(earlier, "$("+v.Name+")", value)
	}
	return env, err
}
