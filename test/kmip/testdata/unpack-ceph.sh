# Unpacks Debian's Ceph into the directory $1, unless it exists. Installing it would start services.
set -euo pipefail
[[ ! -d $1 ]] || exit 0
mkdir -p "$(dirname "$1")"
work=$(mktemp -d "$1.XXXXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"

# With an empty status file, apt lists all dependencies. The C library must be the host's.
touch status
packages=$(apt-get --simulate --no-install-recommends -o Dir::State::status="$PWD/status" -o Dir::Cache::pkgcache= \
	install ceph-mon ceph-osd radosgw | awk '$1 == "Inst" && $2 ~ /^(ceph|radosgw|lib)/ && $2 !~ /^(libc6|libperl|libpython)/ { print $2 }')
apt-get download -qq $packages
for deb in *.deb; do
	dpkg-deb -x "$deb" root
done
mv -T root "$1"
