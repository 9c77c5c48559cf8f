// Package containers holds the tests of the Dockerfile and the Compose file. They have the build tag
// "slow", and need root, Buildah, runc, iproute2, HAProxy, curl and Docker Compose. TestDocker also has the
// tag docker, and needs QEMU. TestKubelet runs the image with the Helm chart. It has the tag kubelet, and
// needs QEMU, Helm, etcd, CoreDNS, the programs of Kubernetes and the repository's history.
//
// Trust: the tests run only programs that they have built or that are installed.
package containers
