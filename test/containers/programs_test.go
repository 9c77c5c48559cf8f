//go:build slow && (docker || kubelet)

package containers_test

import "os/exec"

// addPrograms gives a stand-in this machine's programs with their libraries, and commits it as an image
// without the build's files.
func (b builder) addPrograms(container, image, programs string) {
	const script = `rm -rf "$0"/{src,out}
for program in $(type -P $1); do
	install -D "$program" "$0/usr/bin/${program##*/}"
	for library in $(ldd "$program" | grep -o '/[^ ]*'); do install -D "$library" "$0/usr${library#/usr}"; done
done`
	output(b.t, exec.Command("bash", "-ec", script, b.buildah("mount", container), programs))
	b.buildah("commit", "--squash", "--format", "docker", container, image)
}
