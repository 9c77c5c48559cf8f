//go:build slow && kubelet

package containers_test

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/guest"
	"github.com/kmsd/kmsd/test/kit/manual"
)

// previousCommit is the build from which the test upgrades. It is the last with an older cluster version,
// so that there is something to hold.
const previousCommit = "f8cddcc2"

// newKubernetesDisk returns a guest with Kubernetes' programs, and a second disk for the volumes.
func newKubernetesDisk(t *testing.T) *guest.Image {
	disk := guest.NewImage(t, "containerd", "containernetworking-plugins", "iptables", "kmod", "dbus", "openssl")
	for _, name := range []string{
		"etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kube-proxy", "coredns", "kubectl", "helm",
	} {
		program, err := exec.LookPath(name)
		check(t, err)
		disk.Copy(t, program, "/usr/local/bin/"+name)
	}
	copyTree(t, disk, "testdata/kubernetes", "/etc/kubernetes")
	volumes := filepath.Join(t.TempDir(), "volumes.img")
	output(t, exec.Command("/sbin/mke2fs", "-q", "-t", "ext4", "-T", "largefile", volumes, "30G"))
	disk.AddDisk(volumes)
	return disk
}

// newWorkstation returns a directory with the client, the images, and the charts of this checkout
// and of the previous build.
func newWorkstation(t *testing.T) string {
	dir := t.TempDir()
	current := newBuilder(t)
	output(t, exec.Command("install", "-D", filepath.Join(current.build("").root, "kmsd"), dir+"/bin/kmsd"))
	current.export("kmsd", "kmsd:"+version(t), dir+"/current.tar")
	check(t, os.CopyFS(dir+"/deploy/helm", os.DirFS(current.source+"/deploy/helm")))

	previous := newBuilderOf(t, previousSource(t))
	previous.build("")
	previous.export("kmsd", "kmsd:previous", dir+"/previous.tar")
	check(t, os.CopyFS(dir+"/previous/helm", os.DirFS(previous.source+"/deploy/helm")))

	// The process of this image only keeps a pod's namespaces alive.
	pause := current.buildah("from", "scratch")
	current.buildah("config", "--entrypoint", `["/usr/bin/sleep", "infinity"]`, pause)
	skeleton(t, current.buildah("mount", pause))
	current.addPrograms(pause, "pause", "sleep")
	current.export("pause", "pause:1", dir+"/pause.tar")
	return dir
}

func version(t *testing.T) string {
	return strings.TrimSpace(manual.Read(t, "internal/version/VERSION"))
}

// previousSource returns the previous build's files.
func previousSource(t *testing.T) string {
	dir := t.TempDir()
	archive := filepath.Join(t.TempDir(), "source.tar")
	output(t, exec.Command("git", "-C", manual.Path(t, "."), "archive", "--output", archive, previousCommit))
	output(t, exec.Command("tar", "-x", "-C", dir, "-f", archive))
	return dir
}

// export writes an image to a file, under a name in the page's registry.
func (b builder) export(image, name, file string) {
	b.buildah("push", image, "docker-archive:"+file+":registry.example.com/"+name)
}

func copyTree(t *testing.T, disk *guest.Image, from, to string) {
	check(t, fs.WalkDir(os.DirFS(from), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			disk.Copy(t, filepath.Join(from, name), filepath.Join(to, name))
		}
		return err
	}))
}
