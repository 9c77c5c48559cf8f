apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
# The API server calls the kubelet on the guest's loopback, without a credential.
address: 127.0.0.1
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
tlsCertFile: tls.crt
tlsPrivateKeyFile: tls.key
cgroupDriver: cgroupfs
clusterDNS: [10.0.2.15]
clusterDomain: cluster.local
