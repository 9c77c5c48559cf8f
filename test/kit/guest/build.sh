# Builds out/{vmlinuz,initrd,root.img,busybox} in the current directory from the Debian packages in
# the arguments.
set -euo pipefail
umask 022
PATH=$PATH:/usr/sbin:/sbin
mkdir -p debs kernel initrd/{bin,dev,modules,root} root/usr/{bin,sbin,lib,lib64} root/var/lib/dpkg/info out

# With an empty status file, apt lists all dependencies. LLVM and Z3 are large, and only PostgreSQL's
# optional JIT compiler loads them.
touch status
packages=$(apt-get --simulate --no-install-recommends -o Dir::State::status="$PWD/status" -o Dir::Cache::pkgcache= install "$@" |
	awk '$1 == "Inst" && $2 !~ /^(libllvm|libz3)/ { print $2 }')
kernel=$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends: linux-image/ { print $2; exit }')
(cd debs && apt-get download $packages)
apt-get download "$kernel"

for dir in bin sbin lib lib64; do
	ln -s usr/$dir root/$dir
done
for deb in debs/*.deb; do
	dpkg-deb --fsys-tarfile "$deb" |
		tar -x -C root --keep-directory-symlink --exclude=./usr/share/{doc,locale,man,i18n} --exclude=bitcode
	# dpkg in the guest sees the package as installed, so that others can depend on it.
	dpkg-deb --show --showformat='Package: ${Package}\nStatus: install ok installed\nVersion: ${Version}
Architecture: ${Architecture}\nMaintainer: ${Maintainer}\nDescription: ${Package}\n\n' "$deb" >>root/var/lib/dpkg/status
	name=${deb#debs/}
	touch "root/var/lib/dpkg/info/${name%%_*}.list"
done
dpkg-deb -x linux-image-*.deb kernel
cp kernel/boot/vmlinuz-* out/vmlinuz
cp root/bin/busybox out/
[[ " $* " != *" kmod "* ]] || cp -r kernel/lib/modules root/lib/ # the guest must run depmod

# The initramfs loads all modules that the guest needs, in the order of their dependencies.
modules="virtio_ring virtio virtio_pci_legacy_dev virtio_pci_modern_dev virtio_pci virtio_blk virtio-rng
	failover net_failover virtio_net dm-mod dm-crypt ecb xts"
loaded=
for module in $modules; do
	file=$(find kernel -name "$module.ko*")
	if [ -n "$file" ]; then # otherwise it is built in
		cp "$file" initrd/modules/
		loaded="$loaded ${file##*/}"
	fi
done
cp out/busybox initrd/bin/
cat >initrd/init <<END
#!/bin/busybox sh
set -e
busybox mount -t devtmpfs dev /dev
for module in $loaded; do busybox insmod /modules/\$module; done
busybox mount -t ext4 /dev/vda /root
exec busybox switch_root /root /lib/systemd/systemd
END
chmod +x initrd/init
(cd initrd && find . | ../out/busybox cpio -o -H newc >../out/initrd)

cd root
cp usr/share/base-passwd/passwd.master etc/passwd
cp usr/share/base-passwd/group.master etc/group
echo 0123456789abcdef0123456789abcdef >etc/machine-id
echo 127.0.0.1 localhost >etc/hosts
rm -rf var/run
ln -s /run var/run
touch etc/fstab
mkdir -p usr/local/bin etc/systemd/system.conf.d etc/systemd/system/{sysinit,multi-user}.target.wants

# Emulation on a busy host can be slower than any of systemd's timeouts.
cat >etc/systemd/system.conf.d/guest.conf <<END
[Manager]
DefaultTimeoutStartSec=infinity
DefaultDeviceTimeoutSec=infinity
END

# Each generator adds 0.2 s to a boot or reload, and the guest has no use for these.
rm -f lib/systemd/system-generators/systemd-{debug,getty,gpt-auto,hibernate-resume,integritysetup,rc-local,run,system-update,sysv,veritysetup}-generator

cd etc/systemd/system
mkdir systemd-udev-trigger.service.d
cat >systemd-udev-trigger.service.d/guest.conf <<END
[Service]
ExecStart=
ExecStart=udevadm trigger --action=add -s block -s misc -s tpm -s tpmrm
END
for unit in getty.target ldconfig.service modprobe@.service {dev-hugepages,dev-mqueue,sys-kernel-{debug,tracing}}.mount \
	systemd-{hwdb-update,journal-catalog-update,logind,firstboot,modules-load,random-seed,pstore,update-utmp{,-runlevel}}.service; do
	ln -s /dev/null $unit
done
cat >guest-shell.service <<END
[Unit]
DefaultDependencies=no
[Service]
Environment=HISTFILE= HOME=/root TERM=dumb SYSTEMD_PAGER= SYSTEMD_COLORS=0
ExecStart=/bin/bash -c 'stty -echo -onlcr; echo shell is ready; PS1= PS2= exec bash --norc --noediting +H'
StandardInput=tty
TTYPath=/dev/ttyS1
END
cat >guest-network.service <<END
[Unit]
ConditionKernelCommandLine=!guest.offline
Wants=network.target
Before=network.target network-online.target
[Service]
Type=oneshot
ExecStart=/usr/local/bin/network-up
END
ln -s ../guest-shell.service sysinit.target.wants/
ln -s ../guest-network.service /lib/systemd/system/remote-fs.target multi-user.target.wants/
cd ../../..
cat >usr/local/bin/network-up <<END
#!/bin/sh -e
busybox ip address add 10.0.2.15/24 dev eth0
busybox ip link set eth0 up
END
chmod +x usr/local/bin/network-up
cd ..

mke2fs -q -t ext4 -O ^has_journal -d root out/root.img 4G
